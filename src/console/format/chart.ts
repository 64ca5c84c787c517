/** The geometry of a time chart. Positions are percentages of its width and height, from the top left. */
import { METRICS_SAMPLES_MAX } from '../../lab/queries.js';

/** A time in milliseconds since 1970, and the value at that time. Null interrupts the line. */
export type Point = readonly [at: number, value: number | null];

export interface TimeRange {
  readonly from: number;
  readonly to: number;
}

export type ScaleKind = 'linear' | 'bytes' | 'logarithmic';

interface Scale {
  /** The values with a grid line, from the bottom to the top. */
  readonly ticks: readonly number[];
  toY(value: number): number;
}

/** A line is interrupted where samples are further apart, as while the server was stopped. */
const GAP_MS = 3_000;
const DECADE_TICKS_MAX = 4;

export const toX = (at: number, { from, to }: TimeRange): number => (100 * (at - from)) / (to - from);

interface Sample {
  readonly at: number;
}

/** Appends samples, which replace those of the same or a later time, and keeps the last ten minutes. */
export function appendSamples<Item extends Sample>(known: readonly Item[], added: readonly Item[]): Item[] {
  const from = added[0]?.at ?? Number.POSITIVE_INFINITY;
  return [...known.filter(({ at }) => at < from), ...added].slice(-METRICS_SAMPLES_MAX);
}

/** Inserts the lab's history. The page may know earlier samples from before a restart, and later ones from events. */
export function insertSamples<Item extends Sample>(known: readonly Item[], history: readonly Item[]): Item[] {
  const to = history.at(-1)?.at ?? Number.POSITIVE_INFINITY;
  return appendSamples(known, [...history, ...known.filter(({ at }) => at > to)]);
}

/** Returns a scale with round ticks that covers `values`. A linear scale starts at 0, and its ticks are integers. */
export function createScale(kind: ScaleKind, values: readonly number[]): Scale {
  if (kind === 'logarithmic') return createLogarithmicScale(values.filter(value => value > 0));
  const max = Math.max(1, ...values);
  const step = kind === 'bytes' ? 2 ** Math.ceil(Math.log2(Math.max(1, max / 3))) : roundUp(max / 3);
  const count = Math.ceil(max / step);
  return {
    ticks: Array.from({ length: count + 1 }, (_, at) => at * step),
    toY: value => 100 - (100 * value) / (count * step),
  };
}

/** Returns the least of 1, 2, 5, 10, 20, … that is not below `value`. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return power * ([1, 2, 5].find(factor => power * factor >= value) ?? 10);
}

function createLogarithmicScale(values: readonly number[]): Scale {
  const exponents = values.length === 0 ? [0] : values.map(Math.log10);
  const low = Math.floor(Math.min(...exponents));
  const decades = Math.max(1, Math.ceil(Math.max(...exponents)) - low);
  const step = Math.ceil(decades / (DECADE_TICKS_MAX - 1));
  const count = Math.ceil(decades / step);
  return {
    ticks: Array.from({ length: count + 1 }, (_, at) => 10 ** (low + at * step)),
    toY: value => 100 - (100 * Math.max(0, Math.log10(value) - low)) / (count * step),
  };
}

/** Returns the SVG path of a line. With round caps, a point without neighbors shows as a dot. */
export function formatPath(points: readonly Point[], range: TimeRange, scale: Scale): string {
  const commands = points.map(([at, value], index) => {
    if (value === null) return '';
    const [previousAt = 0, previous = null] = points[index - 1] ?? [];
    const position = `${toX(at, range).toFixed(2)} ${scale.toY(value).toFixed(1)}`;
    return previous === null || at - previousAt > GAP_MS ? `M${position}h0` : `L${position}`;
  });
  return commands.join('');
}

/** Returns the value of the point that is nearest to `time`, or null in a gap. */
export function findValue(points: readonly Point[], time: number): number | null {
  const distance = ([at]: Point): number => Math.abs(at - time);
  const [nearest] = points.filter(point => distance(point) < GAP_MS / 2).sort((a, b) => distance(a) - distance(b));
  return nearest?.[1] ?? null;
}
