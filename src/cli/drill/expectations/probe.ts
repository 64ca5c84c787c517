/** The service works again when the user's probe succeeds many times in a row. */
import { plural } from '../../../base/prose.js';
import { type Finding, report } from '../findings.js';
import { type Evidence, pendingOrProblem } from './expectation.js';

export interface ProbeState {
  /** Number of finished runs, and of those that have failed. */
  readonly runs: number;
  readonly failures: number;
  /** Number of successes since the last failure. */
  readonly successes: number;
  /** Number of those successes during which the cluster has finished a request. */
  readonly successesWithRequest: number;
  /** The start of the first run after the last failure. */
  readonly streakStartMs: number | undefined;
  /** The end of the last run; undefined during a run. */
  readonly idleSinceMs: number | undefined;
  /** How the last failure ended, such as `exited with code 1`. */
  readonly failure: string | undefined;
  /** The output of the last failure. */
  readonly lastLines: readonly string[];
}

/** More than one round of requests to the largest cluster, which has seven members. */
const SUCCESSES_MIN = 10;

/** Returns whether the probe has failed, and has not succeeded often enough since. */
export function hasProbeFailed({ successes, failure }: ProbeState): boolean {
  return failure !== undefined && successes < SUCCESSES_MIN;
}

/** Returns whether the probe has enough successes only if those count that have not reached the cluster. */
export function succeedsWithoutRequests({ successes, successesWithRequest }: ProbeState): boolean {
  return successes >= SUCCESSES_MIN && successesWithRequest < SUCCESSES_MIN;
}

export function describeProbe(probe: ProbeState): string {
  const { runs, failures, failure } = probe;
  if (runs === 0) return '--probe has not finished';
  const count = `--probe succeeded in ${runs - failures} of ${plural(runs, 'run')}`;
  if (!hasProbeFailed(probe)) return count;
  return `${count}${runs > failures ? `, but not ${SUCCESSES_MIN} times in a row` : ''}: it ${failure}`;
}

export function proveProbe(probe: ProbeState | undefined, evidence: Evidence): Finding[] {
  if (probe === undefined || probe.successes >= SUCCESSES_MIN) return [];
  const { successes, streakStartMs } = probe;
  const text = describeProbe(probe);
  // A run proves nothing before it ends, but the timeout does not cut it short.
  const hasBegun = successes > 0 || evidence.nowMs - evidence.endedMs >= evidence.timeoutMs;
  if (!hasBegun || streakStartMs === undefined) return report('problem', text);
  return pendingOrProblem(text, streakStartMs, Number.POSITIVE_INFINITY, evidence);
}
