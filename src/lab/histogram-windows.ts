/** Computes statistics for about the last second from cumulative histograms. */

import { realClock } from '../runtime/real-clock.js';
import type { HistogramValue } from '../transport/metric-cells.js';

/** Minimum length of a window. A shorter one has too few samples. */
const WINDOW_MS_MIN = 900;

const NO_SAMPLES: HistogramValue = { bounds: [], counts: [], sum: 0 };

export interface WindowStats {
  readonly count: number;
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

interface Sample {
  readonly value: HistogramValue | undefined;
  readonly atMs: number;
  readonly stats: WindowStats | undefined;
}

export class HistogramWindows {
  readonly #samples = new Map<string, Sample>();

  /** Returns statistics for the samples since the last window, or the previous result if there are no new samples. */
  since(name: string, value: HistogramValue): WindowStats | undefined {
    const atMs = realClock.nowMs();
    const previous = this.#samples.get(name);
    if (previous !== undefined && atMs - previous.atMs < WINDOW_MS_MIN) return previous.stats;
    const stats = computeStats([subtractHistogram(value, previous?.value)]) ?? previous?.stats;
    this.#samples.set(name, { value, atMs, stats });
    return stats;
  }
}

/** Returns the samples that were added since `previous`. Without any, the result has no counts. */
export function subtractHistogram(value: HistogramValue, previous: HistogramValue | undefined): HistogramValue {
  if (previous === undefined) return value;
  // An idle cluster is sampled every second, and should cost little.
  if (value.counts.every((count, at) => count === previous.counts[at])) return NO_SAMPLES;
  const counts = value.counts.map((count, at) => count - (previous.counts[at] ?? 0));
  // A member restart resets its histograms, which shows as a decreased count.
  return counts.some(count => count < 0) ? value : { bounds: value.bounds, counts, sum: value.sum - previous.sum };
}

/** Returns the statistics of histograms with the same bounds, or undefined if they have no samples. */
export function computeStats(histograms: readonly HistogramValue[]): WindowStats | undefined {
  const total = (values: readonly number[]): number => values.reduce((all, each) => all + each, 0);
  const { bounds = [], counts: first = [] } = histograms.find(({ counts }) => counts.length > 0) ?? {};
  const counts = first.map((_, at) => total(histograms.map(histogram => histogram.counts[at] ?? 0)));
  const count = total(counts);
  if (count === 0) return undefined;
  const ms = (seconds: number): number => Math.round(seconds * 1e6) / 1e3;
  return {
    count,
    meanMs: ms(total(histograms.map(({ sum }) => sum)) / count),
    p50Ms: ms(quantile(bounds, counts, count * 0.5)),
    p99Ms: ms(quantile(bounds, counts, count * 0.99)),
  };
}

/** Estimates the value at `rank` by linear interpolation within its bucket. */
function quantile(bounds: readonly number[], counts: readonly number[], rank: number): number {
  let below = 0;
  for (const [at, count] of counts.entries()) {
    if (below + count >= rank && count > 0) {
      const [from, to] = [bounds[at - 1] ?? 0, bounds[at] ?? (bounds.at(-1) as number)];
      return from + ((to - from) * (rank - below)) / count;
    }
    below += count;
  }
  return bounds.at(-1) ?? 0;
}
