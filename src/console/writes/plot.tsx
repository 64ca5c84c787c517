/** A live chart of the last two minutes, annotated with actions. */
import { useEffect, useRef } from 'preact/hooks';
import type uPlot from 'uplot';
import type { WriteSample } from '../../lab/responses.js';
import { writes } from '../lab/store.js';
import type { Series } from './chart.js';

const WINDOW_SECONDS = 120;
const HEIGHT = 170;

interface PlotProps {
  readonly title: string;
  readonly series: readonly Series[];
  /** Latency ranges from a millisecond to a second during an election. Only a logarithmic scale shows both. */
  readonly isLogarithmic?: boolean;
}

export function Plot({ title, series, isLogarithmic = false }: PlotProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const data = toColumns(writes.value.slice(-WINDOW_SECONDS), series);
  const latest = useRef(data);
  latest.current = data;

  useEffect(() => {
    const element = box.current as HTMLDivElement;
    let isDisposed = false;
    let observer: ResizeObserver | undefined;
    // uPlot is a third of the console's code, so it is loaded with the first chart.
    void import('./chart.js').then(({ draw }) => {
      if (isDisposed) return;
      const size = () => ({ width: element.clientWidth, height: HEIGHT });
      plot.current = draw(element, size(), series, isLogarithmic, latest.current);
      observer = new ResizeObserver(() => plot.current?.setSize(size()));
      observer.observe(element);
    });
    return () => {
      isDisposed = true;
      observer?.disconnect();
      plot.current?.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data));

  return (
    <figure class="plot">
      <figcaption>
        <h2>{title}</h2>
      </figcaption>
      <div ref={box} role="img" aria-label={`${title}, the last two minutes`} />
    </figure>
  );
}

/** Returns uPlot's columns: seconds relative to the latest sample, followed by one column per series. */
function toColumns(rows: readonly WriteSample[], series: readonly Series[]): uPlot.AlignedData {
  const now = rows.at(-1)?.at ?? 0;
  return [rows.map(({ at }) => (at - now) / 1000), ...series.map(([name]) => rows.map(row => row[name]))];
}
