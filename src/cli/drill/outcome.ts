/** The results of trials, and whether a drill passes with them. Pure. */
import type { IncidentName } from '../../base/incidents.js';
import type { IncidentResult } from '../../host/cluster/incidents/types.js';

export const VERDICTS = ['recovered', 'failed', 'exited', 'not-applicable', 'inconclusive'] as const;

/** The part of an outcome that follows from the findings of a trial. */
export interface Judgment {
  readonly verdict: (typeof VERDICTS)[number];
  /** Whether the verdict rests on a guess, on missing evidence, or on a cluster that was starved of CPU. */
  readonly isInconclusive: boolean;
  /** The reasons for any verdict but `recovered`, beginning with the cause. */
  readonly reasons: readonly string[];
  readonly warnings: readonly string[];
  /** The watches, keys, leases and requests for which the drill has accepted others. */
  readonly substitutions: readonly string[];
}

/** Activity about which a verdict says nothing. Its sentence is `subject`, the names, and `explanation`. */
export interface Gap {
  readonly subject: string;
  readonly names: readonly string[];
  readonly explanation: string;
}

export interface Outcome extends Judgment {
  /** With `recovered`: the time from the end of the incident. */
  readonly recoveryMs?: number;
  readonly gaps: readonly Gap[];
  /** Replaces the usual remedy of the incident. */
  readonly remedy?: string;
  /** The last lines of a check or a probe that has failed. */
  readonly checkOutput?: readonly string[];
  readonly probeOutput?: readonly string[];
}

export interface TrialResult extends Outcome {
  readonly name: IncidentName;
  /** Undefined if the incident was skipped, or the program exited during it. */
  readonly affected: IncidentResult | undefined;
  /** The activity on which the verdict rests. */
  readonly watches: readonly string[];
  readonly keys: readonly string[];
  readonly leases: readonly string[];
  readonly recurringRequests: readonly string[];
  readonly ignoredKeys: readonly string[];
  /** The program's last requests and lines of output. */
  readonly requests: readonly string[];
  readonly output: readonly string[];
}

/** The flags that decide the exit code. */
export interface Policy {
  readonly isStrict: boolean;
  readonly allowedFailures: readonly IncidentName[];
}

export function hasFailedOrExited({ verdict }: Outcome): boolean {
  return verdict === 'failed' || verdict === 'exited';
}

/** Returns whether an outcome fails a drill that does not allow it. */
export function countsAsFailure(outcome: Outcome, isStrict: boolean): boolean {
  return isStrict ? hasFailedOrExited(outcome) || outcome.isInconclusive : outcome.verdict === 'failed';
}

export function listFailures(results: readonly TrialResult[], { isStrict, allowedFailures }: Policy): TrialResult[] {
  return results.filter(each => countsAsFailure(each, isStrict) && !allowedFailures.includes(each.name));
}

/** Returns the allowed failures that would pass even a strict drill. */
export function listUnneededAllowances(results: readonly TrialResult[], { allowedFailures }: Policy): IncidentName[] {
  return [...new Set(allowedFailures)].filter(name => {
    const trials = results.filter(each => each.name === name);
    return trials.length > 0 && !trials.some(each => countsAsFailure(each, true));
  });
}

export function hasTested(results: readonly TrialResult[]): boolean {
  return results.some(({ verdict }) => verdict !== 'not-applicable' && verdict !== 'inconclusive');
}

export function hasPassed(results: readonly TrialResult[], policy: Policy): boolean {
  return listFailures(results, policy).length === 0 && (hasTested(results) || !policy.isStrict);
}
