/**
 * Decides whether a cluster has kept up with a fixed rate. Pure.
 *
 * The throughput cannot tell, because its duration includes the wait for the last response: a constant latency of 1% of
 * the duration looks like a rate that is 1% too low. The backlog can. It is the number of requests that are due and not
 * yet acknowledged, and it stays level at any constant latency. Batches make it rise and fall, so a cluster has kept up
 * if both of these hold:
 *
 * - In the last quarter of the phase, the backlog returns to the median of the first half.
 * - The wait for the last response is at most twice the latency of the highest backlog before the last quarter.
 *
 * Both have a tolerance of 1% of the rate. The backlog is sampled every 100 ms, from the first response on.
 */
import type { PhaseResult } from '../../load/driver.js';
import { MIN_RATE_FRACTION } from './method.js';
import { median } from './numbers.js';

/** Fewer intervals of the timeline cannot show a trend. */
const MIN_SAMPLES = 4;

/** Returns true if the timeline shows that the backlog did not grow by more than the tolerance of the rate. */
export function isBacklogSteady(
  rate: number,
  result: Pick<PhaseResult, 'timeline' | 'seconds' | 'started' | 'unsent' | 'requests'>,
): boolean {
  const { timeline, seconds, started, unsent, requests } = result;
  const scheduled = started + unsent;
  const duePerInterval = (rate * timeline.intervalMs) / 1_000;
  const backlogs: number[] = [];
  let acknowledged = 0;
  for (let at = 0; at < Math.floor(scheduled / duePerInterval); at++) {
    acknowledged += timeline.succeeded[at] ?? 0;
    // Until the first response, every backlog grows.
    if (acknowledged > 0) backlogs.push((at + 1) * duePerInterval - acknowledged);
  }
  if (backlogs.length < MIN_SAMPLES || requests < scheduled * MIN_RATE_FRACTION) return false;
  const half = Math.floor(backlogs.length / 2);
  const lastQuarter = Math.floor(backlogs.length * 0.75);
  // The middle of the first half is half of the phase before the last quarter.
  const tolerance = half * duePerInterval * (1 - MIN_RATE_FRACTION);
  const lowestLate = backlogs.slice(lastQuarter).reduce((lowest, each) => Math.min(lowest, each));
  const highestEarly = backlogs.slice(0, lastQuarter).reduce((highest, each) => Math.max(highest, each));
  // The wait for the last response, as the requests that would have become due in it.
  const finalWait = seconds * rate - scheduled;
  return lowestLate <= median(backlogs.slice(0, half)) + tolerance && finalWait <= 2 * highestEarly + tolerance;
}
