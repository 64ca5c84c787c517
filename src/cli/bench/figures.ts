/**
 * The results of a comparison, and their ratios. A ratio is the quotient of the two values that are printed beside it:
 * each side's median, or the values of the median pair.
 */
import { estimateMedian, MIN_PAIRS } from './confidence.js';
import type { Outcome } from './measure.js';
import { findMedian, type Spread, spreadOf } from './method.js';
import { median } from './numbers.js';

/** A higher rate (`/s`) is better. For every other unit, a lower value is. */
export type Unit = '/s' | 'ms' | 'µs' | 'ms/s' | 'MiB' | 'KiB';

/** One value of one side. */
export interface Reading {
  readonly row: string;
  readonly unit: Unit;
  readonly value: number;
}

/** A row of a comparison. */
export interface Figure {
  readonly row: string;
  readonly unit: Unit;
  /** The values by pair and side. */
  readonly pairs: readonly (readonly number[])[];
  /** For a rate, the p99 latencies by pair and side. */
  readonly p99Ms?: readonly (readonly number[])[];
  /** The sides that did not sustain the offered rate. Their values are neither shown nor compared. */
  readonly overloaded?: readonly number[];
  /** Compares the pair with the median ratio, as the JSON report's `ratios` do, instead of each side's median. */
  readonly usesMedianPair?: boolean;
}

interface Comparison {
  /** Each side's median, or the values of the median pair, rounded as it is printed. */
  readonly values: readonly number[];
  /** Each side's median p99, if the figure has latencies. */
  readonly p99Ms: readonly number[] | undefined;
  /** The first value divided by the second. NaN if they have no meaningful ratio. */
  readonly ratio: number;
  /** The median of the per-pair ratios, and its confidence interval. */
  readonly spread: Spread;
  /** The side with the better value. Undefined unless there are enough pairs, and the ratio and interval favor it. */
  readonly ahead: number | undefined;
}

/** The figures by which requests, iterations and steps are compared. */
export const STATISTICS = [
  { statistic: 'throughput', unit: '/s', read: ({ perSecond }: Timed) => perSecond },
  { statistic: 'p50', unit: 'ms', read: ({ latencyMs }: Timed) => latencyMs.p50 },
  { statistic: 'p99', unit: 'ms', read: ({ latencyMs }: Timed) => latencyMs.p99 },
] as const;

type Timed = Pick<Outcome, 'perSecond' | 'latencyMs'>;

/** Returns the first side's throughput, divided by that of the second side if there is one. */
export function ratioOf([one, other]: readonly Outcome[]): number {
  return (one as Outcome).perSecond / (other?.perSecond ?? 1);
}

/**
 * Returns the figures of a row for each side, from its measurements by pair and side. They are those of the pair with the
 * median throughput or ratio, except that each latency is the side's median: the tail of one measurement varies too much.
 */
export function combinePairs(pairs: readonly (readonly Outcome[])[]): Outcome[] {
  return findMedian(pairs, ratioOf).map((outcome, side) => {
    const latencyMs = { ...outcome.latencyMs };
    for (const name of Object.keys(latencyMs) as (keyof typeof latencyMs)[])
      latencyMs[name] = median(pairs.map(pair => pair[side]!.latencyMs[name]));
    return { ...outcome, latencyMs };
  });
}

/** Converts readings, by pair and side, to figures. A row with an unknown value (NaN) is left out. */
export function toFigures(pairs: readonly (readonly (readonly Reading[])[])[]): Figure[] {
  const figures = (pairs[0]?.[0] ?? []).map(({ row, unit }, at) => ({
    row,
    unit,
    pairs: pairs.map(sides => sides.map(readings => readings[at]!.value)),
  }));
  return figures.filter(figure => figure.pairs.flat().every(Number.isFinite));
}

export function toThroughput(cell: { readonly row: string; readonly pairs: readonly (readonly Outcome[])[] }): Figure {
  const collect = (value: (outcome: Outcome) => number) => cell.pairs.map(pair => pair.map(value));
  const [pairs, p99Ms] = [collect(({ perSecond }) => perSecond), collect(({ latencyMs }) => latencyMs.p99)];
  return { row: cell.row, unit: '/s', pairs, p99Ms };
}

export function compareSides(figure: Figure): Comparison {
  const { unit, pairs, usesMedianPair } = figure;
  const compared = usesMedianPair ? compareMedianPair(figure) : compareMedians(figure);
  const { ratio, spread } = compared;
  const favored = findFavoredSide(unit, ratio);
  const isDecided =
    pairs.length >= MIN_PAIRS && [spread.min, spread.max].every(end => findFavoredSide(unit, end) === favored);
  return { ...compared, p99Ms: figure.p99Ms && findMedians(figure.p99Ms), ahead: isDecided ? favored : undefined };
}

function findMedians(pairs: Figure['pairs']): number[] {
  return [0, 1].map(side => round(median(pairs.map(pair => pair[side]!))));
}

function compareMedians(figure: Figure): Omit<Comparison, 'p99Ms' | 'ahead'> {
  const values = findMedians(figure.pairs);
  const ratio = figure.overloaded === undefined ? divide(values) : Number.NaN;
  return { values, ratio, spread: estimateMedian(listPairRatios(figure)) };
}

function compareMedianPair({ pairs }: Figure): Omit<Comparison, 'p99Ms' | 'ahead'> {
  const ratios = pairs.map(([first = 0, second = 0]) => first / second);
  const at = findMedian([...ratios.keys()], each => ratios[each]!);
  return { values: pairs[at]!.map(round), ratio: ratios[at]!, spread: spreadOf(ratios) };
}

function listPairRatios({ pairs, overloaded }: Figure): number[] {
  return pairs.map(pair => (overloaded === undefined ? divide(pair.map(round)) : Number.NaN));
}

/** Judges a ratio as it is printed, so 1.004 favors neither side. */
function findFavoredSide(unit: Unit, ratio: number): number | undefined {
  if (Number.isNaN(ratio) || formatRatio(ratio) === '1.00') return undefined;
  const isFirstHigher = ratio > 1;
  return isFirstHigher === (unit === '/s') ? 0 : 1;
}

/** Formats a value with three significant digits, or as an integer from 100 on. */
export function formatValue(value: number): string {
  const isSmall = value !== 0 && Math.abs(round(value)) < 100;
  return round(value).toLocaleString('en-US', isSmall ? { minimumSignificantDigits: 3 } : {});
}

/** Formats a ratio with two decimals, or with two significant digits below 0.1. */
export function formatRatio(ratio: number): string {
  if (!Number.isFinite(ratio)) return '-';
  return ratio > 0 && ratio < 0.1 ? ratio.toPrecision(2) : ratio.toFixed(2);
}

function round(value: number): number {
  return Math.abs(value) < 100 ? Number(value.toPrecision(3)) : Math.round(value);
}

/** A growth of memory can be negative. */
function divide([first = 0, second = 0]: readonly number[]): number {
  return first >= 0 && second > 0 ? first / second : Number.NaN;
}
