/**
 * The one shape of a program's watches, leases, recurring requests and login: what the drill has seen before the
 * incident, and a function that looks for the proof that it works afterward. All modules in this folder are pure.
 */
import type { Activity, Named } from '../activity.js';
import { areSiblings, differInIds } from '../names.js';
import type { ActivityKind, Plan } from '../plans.js';

export interface Expectation {
  readonly kind: ActivityKind;
  /** The name in the report's list of tested activity. */
  readonly name: string;
  /** The members that have served it before the incident. */
  readonly members: readonly string[];
  /** Returns the evidence that is still missing, and the remarks on the evidence that exists. */
  prove(evidence: Evidence): Finding[];
}

/** The moment at which a baseline is taken. */
export interface Observation {
  readonly activity: Activity;
  /** The program's first successful request, or the first success of the probe. */
  readonly startMs: number;
  readonly nowMs: number;
  readonly timeoutMs: number;
}

/** An incident that has happened. */
export interface CausedIncident {
  readonly plan: Plan;
  readonly activity: Activity;
  readonly beganMs: number;
  readonly endedMs: number;
  /** The store's revision before the incident, or that of the restored backup. */
  readonly revision: number;
  readonly timeoutMs: number;
}

export interface Evidence extends CausedIncident {
  readonly nowMs: number;
  /** Frequent activity must have succeeded since this time: first the incident's end, then the confirmation's. */
  readonly sinceMs: number;
  /** The ranges, keys, leases and series that already stand for an expectation. Each can stand for only one. */
  readonly claimed: Set<object>;
  /** Whether the lease of a candidate for a lock or election has ended, so another one may do the work now. */
  readonly mayHaveNewHolder: boolean;
  /** Returns whether the program has new watches or keys that replace none, as it does during its start. */
  isStillStarting(): boolean;
}

export interface Finding {
  /**
   * - `problem`: makes the verdict `failed` if it remains until the timeout.
   * - `unknown`: makes it `not-applicable` then.
   * - `pending`: the recovery has begun, and its confirmation may outlast the timeout.
   * - `canceled`: a warning about a watch that has not survived the drill's own cancellation.
   * - `warning` and `substitution`: are only reported.
   */
  readonly level: 'problem' | 'unknown' | 'pending' | 'canceled' | 'warning' | 'substitution';
  readonly text: string;
}

/** A program is steady after this time without a new watch or key. */
export const STEADY_MS = 2_000;
/** The wait for a program that has no watch or leased key yet, or that keeps using new ones. */
export const START_MS_MAX = 8_000;
/** A program may replace a watcher or a key once, as after its start. From this number on, it uses them in turn. */
export const TURNS_MIN = 2;
const FREQUENT_INTERVAL_MS_MAX = 2_500;

export const problem = (text: string): Finding[] => [{ level: 'problem', text }];
export const unknown = (text: string): Finding[] => [{ level: 'unknown', text }];
export const warning = (text: string): Finding[] => [{ level: 'warning', text }];
export const substitution = (text: string): Finding[] => [{ level: 'substitution', text }];

/** Returns a problem, unless the recovery has begun within the timeout, and less than `neededMs` ago. */
export function pendingOrProblem(text: string, begunMs: number, neededMs: number, evidence: Evidence): Finding[] {
  const { beganMs, endedMs, timeoutMs, nowMs } = evidence;
  const isPending = begunMs >= beganMs && begunMs <= endedMs + timeoutMs && nowMs - begunMs < neededMs;
  return [{ level: isPending ? 'pending' : 'problem', text }];
}

export function isLasting({ sinceMs }: Pick<Named, 'sinceMs'>, { nowMs }: Observation): boolean {
  return nowMs - sinceMs >= STEADY_MS;
}

/** Returns the time since which an activity with this interval must have succeeded. */
export function requiredSinceMs(intervalMs: number, { sinceMs, endedMs }: Evidence): number {
  return intervalMs <= FREQUENT_INTERVAL_MS_MAX ? sinceMs : endedMs;
}

/** Returns whether the program has begun `item` after siblings that it has ended, as it does with jobs. */
export function followsSiblings(item: Named, ended: readonly Named[]): boolean {
  return (
    ended.filter(({ name, sinceMs }) => sinceMs < item.sinceMs && areSiblings(item.name, name)).length >= TURNS_MIN
  );
}

/**
 * Returns the test for a replacement of `lost`. A replacement is new, and its name differs only in ids. The next job, or
 * the work of another replica, may also have a sibling's name, unless that continues a numbered series of its own.
 */
export function matchReplacement(lost: Named, isJob: boolean, evidence: Evidence): (other: Named) => boolean {
  const { beganMs, claimed, mayHaveNewHolder } = evidence;
  const countIds = (name: string): number => name.split('/').filter(segment => /\d/.test(segment)).length;
  const isSibling = (name: string): boolean => areSiblings(lost.name, name) && countIds(lost.name) === countIds(name);
  return other =>
    other.sinceMs >= beganMs &&
    !claimed.has(other) &&
    (differInIds(lost.name, other.name) || ((isJob || mayHaveNewHolder) && isSibling(other.name)));
}
