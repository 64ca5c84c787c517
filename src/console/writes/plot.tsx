/** A live chart of the last two minutes, annotated with actions. */
import { useEffect, useRef } from 'preact/hooks';
import type uPlot from 'uplot';
import type { WriteSample } from '../../lab/responses.js';
import { writes } from '../lab/store.js';
import { draw, type Series } from './chart.js';

const WINDOW_SECONDS = 120;
const HEIGHT = 170;
/** The lines are interrupted where samples are further apart, as while the server was stopped. */
const GAP_MS = 3_000;

interface PlotProps {
  readonly title: string;
  readonly series: readonly Series[];
  /** Latency ranges from a millisecond to a second during an election. Only a logarithmic scale shows both. */
  readonly isLogarithmic?: boolean;
}

export function Plot({ title, series, isLogarithmic = false }: PlotProps) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const data = toColumns(writes.value, series);

  useEffect(() => {
    const element = box.current as HTMLDivElement;
    const size = () => ({ width: element.clientWidth, height: HEIGHT });
    plot.current = draw(element, size(), series, isLogarithmic, data);
    const observer = new ResizeObserver(() => plot.current?.setSize(size()));
    observer.observe(element);
    return () => {
      observer.disconnect();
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
function toColumns(samples: readonly WriteSample[], series: readonly Series[]): uPlot.AlignedData {
  const now = samples.at(-1)?.at ?? 0;
  const rows = samples
    .filter(({ at }) => now - at < WINDOW_SECONDS * 1000)
    .flatMap((sample, index, all) => {
      const { at } = sample;
      const hasGap = at - (all[index - 1]?.at ?? at) > GAP_MS;
      return [...(hasGap ? [{ at: at - 1, sample: undefined }] : []), { at, sample }];
    });
  const columns = series.map(([read]) => rows.map(({ sample }) => (sample === undefined ? null : read(sample))));
  return [rows.map(({ at }) => (at - now) / 1000), ...columns];
}
