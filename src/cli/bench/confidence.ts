/**
 * The distribution-free confidence interval of a median. Each measurement is below the true median with probability
 * 1/2, so the interval between two order statistics misses it with a probability that follows from the binomial
 * distribution. Unlike the range from the minimum to the maximum, this interval narrows with more measurements.
 */
import type { Spread } from './method.js';
import { median } from './numbers.js';

/** Extreme values are dropped only while the confidence stays at this level. */
const MIN_CONFIDENCE = 0.95;
/** The fewest pairs whose range has that confidence: all six favor the same one of two equal sides in 1 run of 32. */
export const MIN_PAIRS = 6;

/** Returns how many of `size` sorted values the interval drops at each end. */
export function countDropped(size: number): number {
  // 2 ** -size underflows for large sizes.
  let logProbability = -size * Math.LN2;
  let missesBelow = Math.exp(logProbability);
  for (let dropped = 0; dropped < size; dropped++) {
    logProbability += Math.log((size - dropped) / (dropped + 1));
    missesBelow += Math.exp(logProbability);
    if (1 - 2 * missesBelow < MIN_CONFIDENCE) return dropped;
  }
  return 0;
}

/** Returns the median and its confidence interval. All are NaN if a value is. */
export function estimateMedian(values: readonly number[]): Spread {
  if (values.some(Number.isNaN)) return { median: Number.NaN, min: Number.NaN, max: Number.NaN };
  const sorted = values.toSorted((left, right) => left - right);
  const dropped = countDropped(sorted.length);
  return { median: median(sorted), min: sorted[dropped]!, max: sorted.at(-1 - dropped)! };
}
