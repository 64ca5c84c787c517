/** A live chart. Its legend has the latest values, or those at the time to which the user points in any chart. */
import { signal } from '@preact/signals';
import { useRef } from 'preact/hooks';
import type { Mark } from '../../lab/responses.js';
import {
  createScale,
  findValue,
  formatPath,
  type Point,
  type ScaleKind,
  type TimeRange,
  toX,
} from '../format/chart.js';
import { formatTime } from '../format/numbers.js';

export interface Series {
  readonly label: string;
  readonly points: readonly Point[];
  /** The position in the palette. By default, the position in the chart. A limit is a dashed line. */
  readonly color?: number | 'limit';
}

export interface Chart {
  readonly title: string;
  /** The unit, or a total over the chart's time. */
  readonly note: string;
  readonly series: readonly Series[];
  readonly format: (value: number) => string;
  /** @default 'linear' */
  readonly scale?: ScaleKind;
  /** The text of a chart without any value. */
  readonly empty?: string;
  /** Whether the chart spans all columns, and labels the actions. The others draw them as lines only. */
  readonly isWide?: boolean;
}

/** The pointer's position in a chart, as a fraction of its width. */
const pointer = signal<number | null>(null);

const PALETTE_SIZE = 7;
const MARK_ROWS = 3;
const MARK_ROW_PIXELS = 17;
/** An upper estimate, with which labels are placed without measuring them. */
const CHARACTER_PIXELS = 7.5;

interface PlotProps extends Chart {
  readonly range: TimeRange;
  /** The actions and leader changes within the range. */
  readonly marks: readonly Mark[];
}

export function Plot({ range, marks, ...chart }: PlotProps) {
  const { title, note, series, format, scale: kind = 'linear', empty = 'No samples yet', isWide = false } = chart;
  const area = useRef<HTMLDivElement>(null);
  const values = series.flatMap(({ points }) => points.flatMap(([, value]) => value ?? []));
  const scale = createScale(kind, values);
  const shownAt = range.from + (pointer.value ?? 1) * (range.to - range.from);
  const colorOf = ({ color }: Series, at: number) => color ?? at % PALETTE_SIZE;
  const point = ({ clientX, currentTarget }: PointerEvent): void => {
    const { left, width } = (currentTarget as HTMLElement).getBoundingClientRect();
    pointer.value = Math.min(1, Math.max(0, (clientX - left) / width));
  };
  return (
    <figure class={isWide ? 'plot span' : 'plot'} aria-label={title}>
      <figcaption>
        <h2>{title}</h2>
        <span>{note}</span>
      </figcaption>
      <div ref={area} class="area" onPointerMove={point} onPointerLeave={() => (pointer.value = null)}>
        {values.length === 0 ? (
          <p>{empty}</p>
        ) : (
          scale.ticks.map(tick => (
            <span key={tick} class="tick" aria-hidden="true" style={{ top: `${scale.toY(tick)}%` }}>
              <span>{tick === 0 ? 0 : format(tick).replace('.0 ', ' ')}</span>
            </span>
          ))
        )}
        <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
          <path class="marks" d={marks.map(({ at }) => `M${toX(at, range)} 0V100`).join('')} />
          {series.map((line, at) => (
            <path key={line.label} data-color={colorOf(line, at)} d={formatPath(line.points, range, scale)} />
          ))}
          {pointer.value !== null && <path class="pointer" d={`M${100 * pointer.value} 0V100`} />}
        </svg>
        {isWide && <MarkLabels visible={marks} range={range} width={area.current?.clientWidth ?? 0} />}
      </div>
      <p class="times">
        <span>{formatTime(range.from)}</span>
        {pointer.value !== null && <b>values at {formatTime(shownAt)}</b>}
        <span>{formatTime(range.to)}</span>
      </p>
      <ul class="values">
        {values.length > 0 &&
          series.map((line, at) => {
            const value = findValue(line.points, shownAt);
            return (
              <li key={line.label} data-color={colorOf(line, at)}>
                {line.label} <b>{value === null ? '–' : format(value)}</b>
              </li>
            );
          })}
      </ul>
    </figure>
  );
}

/** Labels the events in rows above the chart. One that fits no row is only in the list below the chart. */
function MarkLabels({ visible, range, width }: { visible: readonly Mark[]; range: TimeRange; width: number }) {
  const rowEnds = new Array<number>(MARK_ROWS).fill(0);
  const labels = visible.flatMap(({ at, text }) => {
    const labelWidth = text.length * CHARACTER_PIXELS;
    const percent = toX(at, range);
    const x = (percent * width) / 100;
    // Near the right edge, the label ends at its line.
    const isBefore = x + labelWidth > width;
    const from = isBefore ? x - labelWidth : x;
    const row = rowEnds.findIndex(end => end <= from);
    if (row === -1) return [];
    rowEnds[row] = from + labelWidth;
    const side = isBefore ? { right: `${100 - percent}%` } : { left: `${percent}%` };
    return (
      <span
        key={`${at} ${text}`}
        class="mark-label"
        data-before={isBefore}
        style={{ ...side, top: `${-(row + 1) * MARK_ROW_PIXELS}px` }}
      >
        {text}
      </span>
    );
  });
  return <>{labels}</>;
}
