/** A watch works again when a sound watcher continues it without a gap. */
import { covers, overlaps } from '../../../base/key-ranges.js';
import type { Activity, LeasedKey, WatchedRange, Watcher } from '../activity.js';
import { type Finding, report } from '../findings.js';
import { parentOf } from '../names.js';
import {
  type Evidence,
  type Expectation,
  findReplacements,
  followsSiblings,
  isLasting,
  type Observation,
  pendingOrProblem,
  STEADY_MS,
  substitute,
  TURNS_MIN,
} from './expectation.js';

interface ExpectedWatch {
  readonly watched: WatchedRange;
  /** Number of watchers on the range. */
  readonly count: number;
  /** Whether the program closes and opens watchers on the range in turn. */
  readonly isShort: boolean;
  /** Whether the range is one of several that the program watches in turn. */
  readonly isJob: boolean;
  /** In the queue of a lock or election: the key of the candidate that waits with this watch. */
  readonly waiter: LeasedKey | undefined;
}

/** A member creates a watcher at a compacted revision, and cancels it shortly afterwards. */
const WATCHER_AGE_MS_MIN = 300;
/** The time in which a new watcher has that age, and has been compared with the store's revision. */
const WATCHER_CONFIRMATION_MS = 2_000;
/** The time for a program to replace a watcher that the drill has canceled. It allows a few retries with backoff. */
const REWATCH_MS = 10_000;

export function expectWatches(observation: Observation): Expectation[] {
  const { activity } = observation;
  const ranges = [...activity.ranges.values()];
  const ended = listEndedRanges(activity);
  // None of the ranges that the program watches briefly and in turn is lasting, so the last stands for all.
  const lastJob = ranges.findLast(watched => !isLasting(watched, observation) && followsSiblings(watched, ended));
  return ranges
    .filter(watched => isLasting(watched, observation) || watched === lastJob)
    .flatMap((watched): Expectation[] => {
      const watchers = watched.watchers.filter(({ isInFuture }) => isInFuture !== true);
      const isShort = watched === lastJob || continuesInTurn(watchers, observation);
      const current = isShort ? watchers.slice(-1) : watchers.filter(isOpen);
      if (current.length === 0) return [];
      const isJob = followsSiblings(watched, ended);
      const expected = { watched, count: current.length, isShort, isJob, waiter: findWaiter(watched, activity) };
      const members = current.map(({ member }) => member);
      return [{ kind: 'watch', name: watched.name, members, prove: evidence => proveWatch(expected, evidence) }];
    });
}

/** Returns the ranges whose watchers the program has closed. */
export function listEndedRanges({ ranges }: Activity): WatchedRange[] {
  return [...ranges.values()].filter(({ watchers }) => watchers.every(({ state }) => state === 'closed'));
}

/** Returns whether a range is the key of a candidate for a lock or election. */
export function isInQueue({ name }: WatchedRange, { queues }: Activity): boolean {
  return queues.has(parentOf(name)) && /\/[\da-f]+$/.test(name);
}

/** A candidate watches the key before its own. With some clients, it watches its own key too. */
function findWaiter(watched: WatchedRange, activity: Activity): LeasedKey | undefined {
  if (!isInQueue(watched, activity)) return undefined;
  const queue = [...activity.keys.values()]
    .filter(({ name }) => parentOf(name) === parentOf(watched.name))
    .sort((a, b) => a.sinceMs - b.sinceMs || (a.lease.attachedMs ?? 0) - (b.lease.attachedMs ?? 0));
  return queue[queue.findIndex(({ name }) => name === watched.name) + 1] ?? queue.at(-1);
}

function proveWatch(expected: ExpectedWatch, evidence: Evidence): Finding[] {
  const { plan, activity, endedMs, nowMs, timeoutMs } = evidence;
  const { watched } = expected;
  if (works(expected, evidence)) return plan.expiresTokens ? [] : checkContinuity(expected, evidence);
  const replaced = (isInQueue(watched, activity) ? explainEndOfWait : claimReplacement)(expected, evidence);
  if (replaced.length > 0) return replaced;
  const text = `${describeWatch(watched)} ${explainLoss(expected, evidence)}`;
  // `compact-watches` reports a program that ignores a cancellation.
  const isOtherBug = plan.expiresTokens && !activity.tokenRejectedMs.has('Watch');
  if (isOtherBug && nowMs - endedMs >= Math.min(REWATCH_MS, timeoutMs)) return report('doubt', text);
  const last = watched.watchers.at(-1) as Watcher;
  const mayWork = isOpen(last) && !isStuck(last, evidence);
  return mayWork ? pendingOrProblem(text, last.createdMs, WATCHER_CONFIRMATION_MS, evidence) : report('problem', text);
}

/** A candidate needs no watch after it has left the queue, or has learned that the key before its own is gone. */
function explainEndOfWait({ watched, waiter }: ExpectedWatch, evidence: Evidence): Finding[] {
  const { keys, ranges } = evidence.activity;
  const queue = [...ranges.values()].filter(({ name }) => keys.has(name) && parentOf(name) === parentOf(watched.name));
  // The candidate may wait for another key now.
  if (queue.some(({ watchers }) => watchers.slice(-1).some(each => isOpen(each) && isStuck(each, evidence)))) return [];
  const explain = (cause: string) =>
    report('substitution', `${describeWatch(watched)} ended, because its candidate ${cause}`);
  if (waiter === undefined || keys.get(waiter.name) !== waiter) return explain('left the queue');
  const last = watched.watchers.at(-1) as Watcher;
  if (keys.has(watched.name) || isOpen(last)) return [];
  const hasLearned = hasCompleted(last, evidence) || hasReadAgain(watched, evidence);
  return hasLearned ? explain('moved up in the queue') : [];
}

function claimReplacement(expected: ExpectedWatch, evidence: Evidence): Finding[] {
  const { watched, isJob } = expected;
  const last = watched.watchers.at(-1) as Watcher;
  // The program has not given up a watcher that is still open.
  if (isOpen(last)) return [];
  // A watcher that the program has closed after its event may be that of its first job.
  const mayBeJob = isJob || hasCompleted(last, evidence);
  const find = (test: (other: WatchedRange) => boolean) =>
    findReplacements(watched, [...evidence.activity.ranges.values()].filter(test), mayBeJob, evidence);
  const [lasting] = find(other => works({ ...expected, watched: other }, evidence));
  // A single short watch can be a failed attempt to return. Several show that the program does its jobs again.
  const replacements = lasting
    ? [lasting]
    : [...find(other => listTurns(other.watchers, evidence).length > 0)].slice(0, TURNS_MIN);
  if (!lasting && replacements.length < TURNS_MIN) return [];
  for (const each of replacements) evidence.claimed.add(each);
  const successor = replacements.at(-1) as WatchedRange;
  return substitute(
    watched.name,
    successor.name,
    `${describeWatch(watched)} was replaced by ${describeWatch(successor)}`,
  );
}

function isOpen({ state }: Watcher): boolean {
  return state === 'open';
}

function isStuck({ member, isInFuture }: Watcher, { activity }: Evidence): boolean {
  return isInFuture === true || member === activity.isolatedMember;
}

/** Returns whether a watcher is on a member with a quorum, at a revision that exists, and was not interrupted. */
function isSound(watcher: Watcher, evidence: Evidence): boolean {
  const { state, isInFuture } = watcher;
  return (state === 'open' || state === 'closed') && isInFuture !== undefined && !isStuck(watcher, evidence);
}

/** Returns whether the program has closed a watcher after a delivery since the incident. */
function hasCompleted(watcher: Watcher, evidence: Evidence): boolean {
  return watcher.state === 'closed' && isSound(watcher, evidence) && watcher.deliveredRevision > evidence.revision;
}

/** Returns whether the program still closes and opens watchers in turn, so that none may be open at the moment. */
function continuesInTurn(all: readonly Watcher[], { startMs, nowMs }: Observation): boolean {
  const watchers = all.filter(({ createdMs }) => createdMs >= startMs);
  if (watchers.filter(({ state }) => state === 'closed').length < TURNS_MIN) return false;
  const [previous, last] = watchers.slice(-2) as [Watcher, Watcher];
  return (
    watchers.some(isOpen) || nowMs - last.createdMs < Math.max(STEADY_MS, 2 * (last.createdMs - previous.createdMs))
  );
}

/** Returns the sound watchers that the program has opened and closed after the incident. */
function listTurns(watchers: readonly Watcher[], evidence: Evidence): Watcher[] {
  return watchers.filter(each => each.createdMs >= evidence.endedMs && !isOpen(each) && isSound(each, evidence));
}

/** A program that ends a watcher at its first event has short watchers only while there are events. */
function isShortNow({ watched, isShort }: ExpectedWatch, evidence: Evidence): boolean {
  return isShort || listTurns(watched.watchers, evidence).length >= TURNS_MIN;
}

function works(expected: ExpectedWatch, evidence: Evidence): boolean {
  const { watchers } = expected.watched;
  const isOldEnough = ({ createdMs }: Watcher): boolean => evidence.nowMs - createdMs >= WATCHER_AGE_MS_MIN;
  const open = watchers.filter(each => isOpen(each) && isOldEnough(each) && isSound(each, evidence));
  const closed = isShortNow(expected, evidence) ? listTurns(watchers, evidence) : [];
  return open.length + closed.length >= expected.count;
}

function explainLoss({ watched: { watchers } }: ExpectedWatch, { plan, activity, beganMs }: Evidence): string {
  const open = watchers.filter(isOpen);
  const [last, beforeLast] = watchers.slice(-2).reverse() as [Watcher, Watcher?];
  const future = [...open, last].find(({ isInFuture }) => isInFuture === true);
  if (future !== undefined) return `resumed at revision ${future.firstRevision}, which the store had not reached`;
  if ([...open, last].some(({ member }) => member === activity.isolatedMember)) {
    return `did not move from the isolated member ${activity.isolatedMember}`;
  }
  if (open.length > 0 && beforeLast?.state !== 'canceled') return 'has fewer watchers than before';
  if (beforeLast?.state === 'canceled' && beforeLast.createdMs >= beganMs)
    return 'was canceled again when it was retried';
  if (last.state === 'canceled') return 'was canceled, and not created again';
  return (last.createdMs < beganMs && plan.lostWatch) || 'ended, and was not created again';
}

/** A new watcher must start where the old ones have stopped, unless the program reads the range again. */
function checkContinuity(expected: ExpectedWatch, evidence: Evidence): Finding[] {
  const { plan, beganMs, revision } = evidence;
  const { watchers } = expected.watched;
  const sound = watchers.filter(watcher => isSound(watcher, evidence));
  const survivors = sound.filter(({ state, createdMs }) => state === 'open' && createdMs < beganMs).length;
  const successors = sound
    .filter(({ createdMs }) => createdMs >= beganMs)
    .slice(0, Math.max(0, expected.count - survivors));
  const skips = (successor: Watcher): boolean => {
    if (plan.restoresBackup) return successor.isFromNow || successor.firstRevision > revision + 1;
    const earlier = watchers.slice(0, watchers.indexOf(successor));
    const seen = earlier.reduce((max, { deliveredRevision }) => Math.max(max, deliveredRevision), revision);
    return successor.firstRevision > seen + 1;
  };
  const skipping = successors.find(skips);
  const isSuspect = skipping !== undefined || successors.some(({ isFromNow }) => isFromNow);
  if (!isSuspect || hasReadAgain(expected.watched, evidence)) return [];
  // A program that never watches the time between its short watchers has lost nothing to the incident.
  const alwaysSkips = isShortNow(expected, evidence) && watchers.every(({ isFromNow }) => isFromNow);
  if (skipping === undefined || alwaysSkips) {
    return report(
      'warning',
      `${describeWatch(expected.watched)} restarts without a revision or a read, so it can miss events`,
    );
  }
  return report(
    'problem',
    `${describeWatch(expected.watched)} skipped to revision ${skipping.firstRevision} without reading the range again`,
  );
}

/** A read of a part counts only for a program that did not read the whole range before the incident either. */
function hasReadAgain({ range }: WatchedRange, { activity, beganMs }: Evidence): boolean {
  const partial = [...activity.reads.values()].filter(read => overlaps(read.range, range));
  const whole = partial.filter(read => covers(read.range, range));
  return (whole.some(({ firstMs }) => firstMs < beganMs) ? whole : partial).some(({ lastMs }) => lastMs >= beganMs);
}

function describeWatch({ name }: WatchedRange): string {
  return `the watch on ${name.replace(/\/\*$/, '/')}`;
}
