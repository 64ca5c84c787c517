/** The service works again when the user's probe succeeds many times in a row. */
import { type Evidence, type Finding, pendingOrProblem, problem } from './expectation.js';

export interface ProbeState {
  /** Number of successes since the last failure. */
  readonly successes: number;
  /** The start of the first run after the last failure. */
  readonly streakStartMs: number | undefined;
  /** The end of the last run; undefined during a run. */
  readonly idleSinceMs: number | undefined;
  /** How the last failure ended, such as `exited with code 1`. */
  readonly failure: string | undefined;
}

const SUCCESSES_MIN = 10;

/** Returns undefined unless the probe has failed, and has not succeeded often enough since. */
export function describeProbeFailure({ successes, failure }: ProbeState): string | undefined {
  if (failure === undefined || successes >= SUCCESSES_MIN) return undefined;
  return `--probe did not succeed ${SUCCESSES_MIN} times in a row: it ${failure}`;
}

export function proveProbe(probe: ProbeState, evidence: Evidence): Finding[] {
  const { successes, streakStartMs } = probe;
  if (successes >= SUCCESSES_MIN) return [];
  const text = describeProbeFailure(probe) ?? '--probe has not finished';
  // A run proves nothing before it ends, but the timeout does not cut it short.
  const hasBegun = successes > 0 || evidence.nowMs - evidence.endedMs >= evidence.timeoutMs;
  if (!hasBegun || streakStartMs === undefined) return problem(text);
  return pendingOrProblem(text, streakStartMs, Number.POSITIVE_INFINITY, evidence);
}
