/**
 * Decides when the pool starts another cluster. This module is pure.
 *
 * A start costs as much as dozens of small tests, so a caller rather waits for a cluster that is about to return. A
 * cluster that its test keeps for longer is overdue: the test may be slow, or may itself wait for the caller.
 *
 * A fixed limit would deadlock tests that wait for each other. A cluster for every caller would slow small tests,
 * because each new thread has to optimize its code again.
 */

/** How long a caller waits for a loan to end, at least. */
const PATIENCE_MS_MIN = 100;
/** The patience as a share of the time that a start takes, which is longer under Kubernetes and on a busy machine. */
const PATIENCE_SHARE = 0.25;

/** A cluster that is starting, or that a test has. */
export interface BusyCluster {
  /** The time since its test got it; 0 while it starts. */
  readonly lentMs: number;
  /** How long its start took. */
  readonly startMs: number;
}

/**
 * Returns whether a caller should start a cluster instead of waiting for one of `busy`, which have the caller's options.
 *
 * Small tests share one cluster, also next to one that a suite keeps. With slow tests, the pool grows by one cluster for
 * each overdue one, and so doubles until no caller waits.
 */
export function shouldGrow(busy: readonly BusyCluster[]): boolean {
  const overdue = busy.filter(isOverdue).length;
  return busy.length - overdue < Math.max(1, overdue);
}

function isOverdue({ lentMs, startMs }: BusyCluster): boolean {
  return lentMs >= Math.max(PATIENCE_MS_MIN, startMs * PATIENCE_SHARE);
}
