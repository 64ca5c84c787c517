/** A lock has one holder at a time, as long as each keeps to the time of its lease. */
import { Broken, type History, textOf } from '../history.js';

export function judgeLocks({ held }: History): void {
  // Who hears of the lock after the time of its lease has never held it.
  const sorted = held.filter(({ fromMs, untilMs }) => fromMs <= untilMs).sort((a, b) => a.fromMs - b.fromMs);
  for (const [at, next] of sorted.entries()) {
    const before = sorted[at - 1];
    if (before !== undefined && next.fromMs < before.untilMs) {
      throw new Broken('locks', `two hold one lock: ${textOf([before, next])}`);
    }
  }
}
