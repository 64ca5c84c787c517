/**
 * Says on a terminal what a command waits for. Other outputs, and a terminal with a JSON log, get nothing.
 *
 *     kvorum: waiting for 127.0.0.1:2379 to respond to Put
 *
 * The line stays, because logs and child processes write to the same terminal, and would tear one that is redrawn.
 *
 * The client channel of the commands reports every request here.
 */
import { realClock } from '../../runtime/real-clock.js';
import { escapeLine } from './escape.js';
import { clearProgress, showsProgress } from './progress.js';

/** Below the two seconds after which many steps give up, so that a series of such steps is not silent. */
const REPORT_DELAY_MS = 1_500;
/** Retries and concurrent requests wait for the same thing, which is reported once in this time. */
const REPEAT_INTERVAL_MS = 30_000;

const reportedAtMs = new Map<string, number>();

/** Starts a wait, and returns the function that ends it. `subject` completes "waiting for". */
export function beginWait(subject: string, delayMs = REPORT_DELAY_MS): () => void {
  if (!showsProgress()) return () => {};
  const timer = realClock.setTimeout(() => report(subject), delayMs).unref();
  return () => timer.close();
}

/** Settles as `result` does. `subject` completes "waiting for". */
export function reportWait<Result>(subject: string, result: Promise<Result>): Promise<Result> {
  return result.finally(beginWait(subject));
}

function report(subject: string): void {
  const nowMs = realClock.nowMs();
  if (nowMs - (reportedAtMs.get(subject) ?? Number.NEGATIVE_INFINITY) < REPEAT_INTERVAL_MS) return;
  reportedAtMs.set(subject, nowMs);
  clearProgress();
  process.stderr.write(`kvorum: waiting for ${escapeLine(subject)}\n`);
}
