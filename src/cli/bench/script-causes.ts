/**
 * Finds the reasons for slow iterations that are in the script, or in what it asks of the cluster. Pure. Each function
 * returns undefined for a measurement without a script.
 *
 * docs/benchmark-method.md lists the thresholds.
 */
import type { Cause } from './cause-kinds.js';
import type { Outcome } from './measure.js';
import { count, milliseconds, percent } from './numbers.js';
import { sumCallMs } from './script-outcome.js';

const CONTENDED_FRACTION = 0.5;
/** A method is slow by itself if its median is this many times that of every other method. */
const SLOW_METHOD_FACTOR = 5;

/** Returns a wait outside the calls of `client` that explains half of a latency of `latencyMs`. */
export function findOtherWait({ script, requests }: Outcome, latencyMs: number): Cause | undefined {
  const callMs = sumCallMs(script?.methods ?? []) / requests;
  // The calls of another client library are not timed.
  if (script === undefined || callMs === 0) return undefined;
  const otherMs = script.meanDurationMs - callMs;
  if (!(otherMs > latencyMs / 2)) return undefined;
  const share = `${milliseconds(otherMs)} of its ${milliseconds(script.meanDurationMs)}`;
  return {
    kind: 'script',
    evidence: `the script: an iteration spent ${share} outside the calls of client`,
    nextStep: 'check what else the iteration awaits, such as a timer or a watch, or raise --max-p99',
  };
}

/** Returns a series of fast calls that together take more than `latencyMs`. */
export function findManyCalls({ script, requests }: Outcome, latencyMs: number): Cause | undefined {
  if (script === undefined || script.meanDurationMs <= latencyMs) return undefined;
  const timed = script.methods.filter(method => method.latencyMs !== undefined);
  const highestMs = Math.max(...timed.map(method => method.latencyMs!.p99));
  if (sumCallMs(timed) / requests <= latencyMs || highestMs > latencyMs / 2) return undefined;
  const calls = count(timed.reduce((sum, method) => sum + method.calls, 0) / requests);
  return {
    kind: 'script',
    evidence: `the script: ${calls} calls per iteration, although no method had a p99 above ${milliseconds(highestMs)}`,
    nextStep: 'combine the calls in a transaction, make them concurrently, or raise --max-p99',
  };
}

/** Returns failed comparisons that are so frequent that the script must have repeated its transactions. */
export function findContention({ script, requests, started }: Outcome): Cause | undefined {
  // kvorum counts them for every client. On etcd, only those of `client` are known.
  const { calls = 0, failedComparisons = 0 } =
    script?.failedComparisons === undefined || script.work === undefined
      ? (script?.methods.find(({ method }) => method === 'Txn') ?? {})
      : { calls: (script.work.methods.Txn ?? 0) * started, failedComparisons: script.failedComparisons };
  if (failedComparisons <= requests || failedComparisons < calls * CONTENDED_FRACTION) return undefined;
  return {
    kind: 'contention',
    evidence: `contention: the comparison failed in ${percent(failedComparisons / calls)} of the transactions`,
    nextStep: 'repeat the run with --running, and find the hot key with kvorum top --by key',
  };
}

/** Returns the one method that is much slower than the others, if its median is above half of `latencyMs`. */
export function findSlowMethod({ script }: Outcome, latencyMs: number): Cause | undefined {
  const [slowest, next] = (script?.methods ?? [])
    .flatMap(({ method, latencyMs }) => (latencyMs === undefined ? [] : { method, ms: latencyMs.p50 }))
    .sort((left, right) => right.ms - left.ms);
  if (slowest === undefined || next === undefined) return undefined;
  if (slowest.ms <= latencyMs / 2 || slowest.ms < next.ms * SLOW_METHOD_FACTOR) return undefined;
  const others = `that of the other methods at most ${milliseconds(next.ms)}`;
  return {
    kind: 'method',
    evidence: `a slow method: the median of ${slowest.method} was ${milliseconds(slowest.ms)}, and ${others}`,
    nextStep: 'repeat the run with --running, and find the keys of that method with kvorum top',
  };
}
