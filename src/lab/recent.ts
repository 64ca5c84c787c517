/**
 * What was observed in the last second, out of histograms that only ever grow.
 */

import { realClock } from '../runtime/real-clock.js';
import type { HistogramValue } from '../transport/metric-cells.js';

/** A shorter while holds too little to say anything. */
const whileMs = 900;

export interface Observed {
  readonly count: number;
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

interface Seen {
  readonly value: HistogramValue | undefined;
  readonly atMs: number;
  readonly observed: Observed | undefined;
}

export class Recent {
  readonly #seen = new Map<string, Seen>();

  /** What came into the histogram of this name since the last look; when nothing did, the same as then. */
  since(name: string, value: HistogramValue): Observed | undefined {
    const atMs = realClock.nowMs();
    const before = this.#seen.get(name);
    if (before !== undefined && atMs - before.atMs < whileMs) return before.observed;
    const observed = observedIn(value, before?.value) ?? before?.observed;
    this.#seen.set(name, { value, atMs, observed });
    return observed;
  }
}

function observedIn({ bounds, counts, sum }: HistogramValue, before: HistogramValue | undefined): Observed | undefined {
  // One that begins anew, as its member did, has less than before.
  const isSame = before !== undefined && counts.every((count, at) => count >= (before.counts[at] ?? 0));
  const fresh = counts.map((count, at) => count - (isSame ? (before.counts[at] ?? 0) : 0));
  const count = fresh.reduce((all, each) => all + each, 0);
  if (count === 0) return undefined;
  const ms = (seconds: number): number => Math.round(seconds * 1e6) / 1e3;
  return {
    count,
    meanMs: ms((sum - (isSame ? before.sum : 0)) / count),
    p50Ms: ms(quantile(bounds, fresh, count * 0.5)),
    p99Ms: ms(quantile(bounds, fresh, count * 0.99)),
  };
}

/** Where the value of this rank lies: inside its bucket all are taken to lie evenly. */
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
