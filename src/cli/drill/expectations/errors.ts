/** The failed requests after an incident, whichever activity they belong to. */
import { secondOf } from '../activity.js';
import { type Finding, report } from '../findings.js';
import type { Evidence } from './expectation.js';

/** Requests have stopped failing after this time without a failure. It exceeds the pause of a backoff's first retries. */
export const ERROR_FREE_MS = 4_000;
/** More than one failure in 20 ms means that the program retries without a backoff. */
const STORM_FAILURES_PER_SECOND = 50;

/**
 * Reports requests that have kept failing since `sinceMs`. If others succeed, the program may be retrying them, which
 * only a probe can show. `isUnprobed` is true if they have failed until the timeout, and there is no probe.
 */
export function checkFailingRequests(evidence: Evidence, sinceMs: number, isUnprobed = false): Finding[] {
  const { activity, beganMs, nowMs } = evidence;
  const { lastFailure, allRequests, seconds } = activity;
  const isFailing = lastFailure.arrivedMs > sinceMs && nowMs - lastFailure.seenMs < ERROR_FREE_MS;
  const { successes, failures, lastError } = allRequests;
  // The incident is not the cause of failures that began before it.
  const hasFailedBefore = [...seconds].some(([number, { failed }]) => failed > 0 && number < secondOf(beganMs));
  const doAllFail = isFailing && successes.lastMs < sinceMs && failures.listIntervalsMs(sinceMs).length > 0;
  if (doAllFail && !hasFailedBefore) return report('problem', `every request failed (${lastError})`);
  const text = `some requests keep failing or timing out (${lastFailure.text})`;
  if (isUnprobed) return report('doubt', `${text}; add --probe to find out if the program retries them`);
  return isFailing ? report('warning', text) : [];
}

/**
 * Reports a retry storm, in which at least 40% of the requests fail. A storm that has ended must have lasted three
 * seconds, which tells it from the burst of errors when many calls end at once.
 */
export function checkStorm({ activity: { seconds }, beganMs, nowMs }: Evidence): Finding[] {
  const isStormy = (number: number): boolean => {
    const { failed = 0, succeeded = 0 } = seconds.get(number) ?? {};
    // A retry may include steps that succeed, such as the creation of a watcher that is then canceled.
    return failed >= STORM_FAILURES_PER_SECOND && 1.5 * failed >= succeeded;
  };
  const storm = [...seconds].filter(([number]) => isStormy(number) && isStormy(number - 1) && isStormy(number + 1));
  const [, worst] = storm.sort(([, a], [, b]) => b.failed - a.failed)[0] ?? [];
  const lastFull = secondOf(nowMs) - 1;
  const isOngoing = isStormy(lastFull) && !isStormy(secondOf(beganMs) - 1);
  const shown = isOngoing ? seconds.get(lastFull) : worst;
  if (shown === undefined) return [];
  const text = `a retry storm: ${shown.failed} requests failed in one second (${shown.lastError})`;
  return isOngoing ? report('problem', text) : report('warning', text);
}
