/**
 * The one shape of a program's watches, leases, recurring requests and login: what the drill has seen before the
 * incident, and a function that looks for the proof that it works afterward. All modules in this folder are pure.
 */
import type { Activity, Named } from '../activity.js';
import { type Finding, report } from '../findings.js';
import { areSiblings, differOnlyInIds, mayDifferInIds, toPattern } from '../names.js';
import type { ActivityKind, Plan } from '../plans.js';

export interface Expectation {
  readonly kind: ActivityKind;
  /** The name in the report's list of tested activity. */
  readonly name: string;
  /** The members that have served it before the incident. */
  readonly members: readonly string[];
  /** For requests that go to several members in turn: the time in which they reach every member. */
  readonly rotationMs?: number | undefined;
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
  readonly memberCount: number;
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

/** A program is steady after this time without a new watch or key. It exceeds the usual first retry, after 1 s. */
export const STEADY_MS = 2_000;
/** The wait for a program that has no watch or leased key yet, or that keeps using new ones. A JVM needs seconds. */
export const START_MS_MAX = 8_000;
/** A program may replace a watcher or a key once, as after its start. From this number on, it uses them in turn. */
export const TURNS_MIN = 2;
/** Waiting for one more success of an activity up to this interval about doubles the confirmation, at most. */
const FREQUENT_INTERVAL_MS_MAX = 2_500;

/** Returns a problem, unless the recovery has begun within the timeout, and less than `neededMs` ago. */
export function pendingOrProblem(text: string, begunMs: number, neededMs: number, evidence: Evidence): Finding[] {
  const { beganMs, endedMs, timeoutMs, nowMs } = evidence;
  const isPending = begunMs >= beganMs && begunMs <= endedMs + timeoutMs && nowMs - begunMs < neededMs;
  return report(isPending ? 'pending' : 'problem', text);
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
 * Yields the `candidates` that can replace `lost`, beginning with those whose names differ only in ids. The others are
 * guesses, without which a correct program would fail:
 *
 * - A name that the program has generated for its own key can look like a word.
 * - The next job, or the work of another replica, may have a sibling's name, unless that is of another numbered series.
 */
export function* findReplacements<Item extends Named>(
  lost: Named,
  candidates: readonly Item[],
  isJob: boolean,
  { activity, beganMs, claimed, mayHaveNewHolder }: Evidence,
): Generator<Item> {
  const countIds = (name: string): number => name.split('/').filter(segment => /\d/.test(segment)).length;
  const isPossible = ({ name }: Named): boolean =>
    toPattern(lost.name) === toPattern(name) ||
    (activity.hasWritten(name) && mayDifferInIds(lost.name, name)) ||
    ((isJob || mayHaveNewHolder) && areSiblings(lost.name, name) && countIds(lost.name) === countIds(name));
  const unclaimed = candidates.filter(other => other.sinceMs >= beganMs && !claimed.has(other));
  // Lazy, because comparing each of a program's lost keys with all new ones would stall the drill's cluster.
  const others: Item[] = [];
  for (const other of unclaimed) {
    if (differOnlyInIds(lost.name, other.name)) yield other;
    else others.push(other);
  }
  for (const other of others) if (isPossible(other)) yield other;
}

/** Reports a replacement with `text`, and as a guess unless the names differ only in ids. */
export function substitute(lost: string, name: string, text: string): Finding[] {
  const advice = 'keep the name, or vary only a number or a UUID in it';
  const guess = `the drill can only guess that ${name} replaces ${lost}; ${advice}`;
  return [...report('substitution', text), ...report('doubt', differOnlyInIds(lost, name) ? undefined : guess)];
}
