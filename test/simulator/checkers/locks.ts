/** Checks that a lock has one holder at a time, provided that each holder respects its lease's deadline. */
import { formatValue, type History, Violation } from '../history.js';

export function checkLocks({ held }: History): void {
  // A client that is granted the lock after its lease's deadline never held it.
  const sorted = held.filter(({ fromMs, untilMs }) => fromMs <= untilMs).sort((a, b) => a.fromMs - b.fromMs);
  for (const [at, next] of sorted.entries()) {
    const before = sorted[at - 1];
    if (before !== undefined && next.fromMs < before.untilMs) {
      throw new Violation('locks', `two clients hold the lock: ${formatValue([before, next])}`);
    }
  }
}
