/** The results of trials, and whether a drill passes with them. Pure. */
import type { IncidentName } from '../../base/incidents.js';
import type { IncidentResult } from '../../host/cluster/incidents/types.js';

export const VERDICTS = ['recovered', 'failed', 'exited', 'not-applicable'] as const;

export interface Outcome {
  readonly verdict: (typeof VERDICTS)[number];
  /** Whether the program may have a bug that this incident is meant to find, although the drill has seen none. */
  readonly isInconclusive: boolean;
  /** With `recovered`: the time from the end of the incident. */
  readonly recoveryMs?: number;
  /** The reasons for any other verdict. */
  readonly reasons: readonly string[];
  readonly warnings: readonly string[];
  /** The watches, keys, leases and requests for which the drill has accepted others. */
  readonly substitutions: readonly string[];
  /** The activity about which the verdict says nothing, each with the next step. */
  readonly untested: readonly string[];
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

export function createOutcome(verdict: Outcome['verdict'], reasons: readonly string[]): Outcome {
  return { verdict, isInconclusive: false, reasons, warnings: [], substitutions: [], untested: [] };
}

export function notApplicable(reason: string): Outcome {
  return createOutcome('not-applicable', [reason]);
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
  return results.some(({ verdict }) => verdict !== 'not-applicable');
}

export function hasPassed(results: readonly TrialResult[], policy: Policy): boolean {
  return listFailures(results, policy).length === 0 && (hasTested(results) || !policy.isStrict);
}
