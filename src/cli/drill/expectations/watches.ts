/** Compares a program's activity after an incident with its baseline. Pure. */
import { escapeBytes } from '../../base/escape.js';
import type { IncidentName } from '../../base/incidents.js';
import { formatRange } from '../../base/trace-record.js';
import { covers, overlaps } from '../../host/intercept/matcher.js';
import { type Activity, type LeasedKey, NEVER, secondOf, type WatchedRange, type Watcher } from './activity.js';
import { areShortLived, type Baseline, type ExpectedWatch, SERIES_LENGTH_MIN } from './baseline.js';

export interface Evidence {
  readonly name: IncidentName;
  readonly baseline: Baseline;
  readonly activity: Activity;
  /** The start and the end of the incident. */
  readonly beganMs: number;
  readonly endedMs: number;
  /** The store's revision before the incident, or that of the restored backup. */
  readonly revision: number;
  readonly nowMs: number;
  readonly timeoutMs: number;
}

export interface Finding {
  /**
   * If it remains until the timeout, a `problem` makes the verdict `failed`, and an `unknown` makes it `not-applicable`.
   * A `warning` is only reported.
   */
  readonly level: 'problem' | 'unknown' | 'warning';
  readonly text: string;
}

/** A member creates a watcher at a compacted revision, and cancels it shortly afterwards. */
const WATCHER_AGE_MS_MIN = 300;
const STORM_FAILURES_PER_SECOND = 50;
/** The time in which a program must replace a watcher that the drill has canceled to make it use its token. */
const REWATCH_MS = 10_000;
/** The key of a participant in a lock or election ends with its lease. */
const QUEUE_KEY = /\/[0-9a-f]{12,16}$/;

const problem = (text: string): Finding[] => [{ level: 'problem', text }];
const unknown = (text: string): Finding[] => [{ level: 'unknown', text }];
const warning = (text: string): Finding[] => [{ level: 'warning', text }];

/** Returns what keeps the program from counting as recovered at this moment, and the warnings. */
export function listFindings(evidence: Evidence): Finding[] {
  return [checkTokens, checkKeys, checkWatches, checkPolling, checkStorm].flatMap(check => check(evidence));
}

function checkTokens({ name, activity: { succeededMs, tokenRejectedMs }, beganMs }: Evidence): Finding[] {
  const loginMs = succeededMs.get('Authenticate') ?? NEVER;
  const rejected = [...tokenRejectedMs].filter(([, atMs]) => atMs >= beganMs);
  const stuck = rejected.find(([method, atMs]) => atMs > Math.max(loginMs, succeededMs.get(method) ?? NEVER));
  if (stuck !== undefined) return problem(`${stuck[0]} failed with an invalid token, and no login followed`);
  const isUnused = name === 'expire-tokens' && rejected.length === 0 && loginMs < beganMs;
  return isUnused ? unknown('the program did not use its token again') : [];
}

function checkKeys({ baseline, activity, beganMs, endedMs, timeoutMs }: Evidence): Finding[] {
  const added = new Set([...activity.keys.values()].filter(({ sinceMs }) => sinceMs >= beganMs));
  for (const { name } of baseline.keys) added.delete(activity.keys.get(name) as LeasedKey);
  return baseline.keys.flatMap(({ name, regrants }) => {
    const isAlive = (key: LeasedKey): boolean => {
      const renewals = activity.leases.get(key.lease) ?? (regrants && key.regrants);
      return renewals !== undefined && renewals.lastMs >= endedMs;
    };
    const same = activity.keys.get(name);
    if (same !== undefined && isAlive(same)) return [];
    if (takeFirst(added, key => isAlive(key) && isRenamed(name, key.name))) return [];
    // A lock that the program takes and releases in turn need not be held at this moment.
    const released = activity.releasedKeys.filter(key => key.sinceMs >= endedMs && isSameSeries(name, key.name));
    if (released.length >= SERIES_LENGTH_MIN) return [];
    const failure = same === undefined ? `${name} was not registered again` : `the lease of ${name} was not renewed`;
    return problem(`${failure} within ${timeoutMs / 1_000} s`);
  });
}

function checkWatches(evidence: Evidence): Finding[] {
  const { name, baseline, activity, beganMs, endedMs, nowMs, timeoutMs } = evidence;
  const added = new Set([...activity.ranges.values()].filter(({ sinceMs }) => sinceMs >= beganMs));
  return baseline.watches.flatMap(expected => {
    const { range } = expected.watched;
    const key = escapeBytes(range.key);
    // A lock watches the keys of its queue only for as long as they exist.
    const isQueueKey = range.rangeEnd.length === 0 && QUEUE_KEY.test(key);
    if (isQueueKey && baseline.keys.some(own => isRenamed(key, own.name) && !activity.keys.has(own.name))) return [];
    const works = (watched: WatchedRange): boolean =>
      countWorking({ ...expected, watched }, evidence) >= expected.count;
    if (works(expected.watched)) return name === 'expire-tokens' ? [] : checkContinuity(expected, evidence);
    if (takeFirst(added, other => isRenamed(key, escapeBytes(other.range.key)) && works(other))) return [];
    const series = [...added].filter(other => isSameSeries(key, escapeBytes(other.range.key)));
    const successors = series.flatMap(({ watchers }) => watchers);
    if (continuesInTurn(successors, evidence)) return [];
    const text = `${describeWatch(expected)} ${explainLoss(expected, evidence)}`;
    // `compact-watches` reports a program that ignores a cancellation.
    const isOtherBug = name === 'expire-tokens' && !activity.tokenRejectedMs.has('Watch');
    return isOtherBug && nowMs - endedMs >= Math.min(REWATCH_MS, timeoutMs) ? warning(text) : problem(text);
  });
}

/** Returns whether a watcher is on a member with a quorum, at a revision that exists, and was not interrupted. */
function isSound({ state, member, isInFuture }: Watcher, { activity }: Evidence): boolean {
  return (state === 'open' || state === 'closed') && isInFuture === false && member !== activity.isolatedMember;
}

function continuesInTurn(watchers: readonly Watcher[], evidence: Evidence): boolean {
  return areShortLived(watchers.filter(each => each.createdMs >= evidence.endedMs && isSound(each, evidence)));
}

function isShortNow({ watched, isShort }: ExpectedWatch, evidence: Evidence): boolean {
  return isShort || continuesInTurn(watched.watchers, evidence);
}

function countWorking(expected: ExpectedWatch, evidence: Evidence): number {
  const isShort = isShortNow(expected, evidence);
  const works = ({ state, createdMs }: Watcher): boolean =>
    state === 'open' ? evidence.nowMs - createdMs >= WATCHER_AGE_MS_MIN : isShort && createdMs >= evidence.endedMs;
  return expected.watched.watchers.filter(watcher => isSound(watcher, evidence) && works(watcher)).length;
}

function explainLoss({ watched: { watchers } }: ExpectedWatch, { name, activity, beganMs }: Evidence): string {
  const open = watchers.filter(({ state }) => state === 'open');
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
  const isSilent = name === 'silent-connections' && last.createdMs < beganMs;
  return isSilent ? 'did not move to a new connection' : 'ended, and was not created again';
}

/** A new watcher must start where the old ones have stopped, unless the program reads the range again. */
function checkContinuity(expected: ExpectedWatch, evidence: Evidence): Finding[] {
  const { name, beganMs, revision } = evidence;
  const { watchers } = expected.watched;
  const sound = watchers.filter(watcher => isSound(watcher, evidence));
  const survivors = sound.filter(({ state, createdMs }) => state === 'open' && createdMs < beganMs).length;
  const successors = sound
    .filter(({ createdMs }) => createdMs >= beganMs)
    .slice(0, Math.max(0, expected.count - survivors));
  const skips = (successor: Watcher): boolean => {
    if (name === 'restore-backup') return successor.isFromNow || successor.firstRevision > revision + 1;
    const earlier = watchers.slice(0, watchers.indexOf(successor));
    const seen = earlier.reduce((max, { deliveredRevision }) => Math.max(max, deliveredRevision), revision);
    return successor.firstRevision > seen + 1;
  };
  const skipping = successors.find(skips);
  const isSuspect = skipping !== undefined || successors.some(({ isFromNow }) => isFromNow);
  if (!isSuspect || hasReadAgain(expected.watched, evidence)) return [];
  const alwaysSkips = isShortNow(expected, evidence) && watchers.every(({ isFromNow }) => isFromNow);
  if (skipping === undefined || alwaysSkips) {
    return warning(`${describeWatch(expected)} restarts without a revision or a read, so it can miss events`);
  }
  return problem(
    `${describeWatch(expected)} skipped to revision ${skipping.firstRevision} without reading the range again`,
  );
}

/** A read of a part counts only for a program that did not read the whole range before the incident either. */
function hasReadAgain({ range }: WatchedRange, { activity, beganMs }: Evidence): boolean {
  const partial = [...activity.reads.values()].filter(read => overlaps(read.range, range));
  const whole = partial.filter(read => covers(read.range, range));
  return (whole.some(({ firstMs }) => firstMs < beganMs) ? whole : partial).some(({ lastMs }) => lastMs >= beganMs);
}

/** The drill does not know when a poll is due, so it blames a program only for requests that keep failing. */
function checkPolling({ baseline, activity, endedMs }: Evidence): Finding[] {
  const { watches, keys, isPolling } = baseline;
  if (watches.length + keys.length > 0 || !isPolling || activity.lastSuccessMs >= endedMs) return [];
  const failing = [...activity.seconds].filter(([number, { failed }]) => number > secondOf(endedMs) && failed > 0);
  if (failing.length >= 2) return problem(`every request failed (${failing.at(-1)?.[1].lastError})`);
  return unknown('no request of the program arrived afterwards; it may hang, so test it with --check');
}

/** A storm lasts more than a second, which tells it from the burst of errors when many calls end at once. */
function checkStorm({ activity: { seconds }, beganMs, nowMs }: Evidence): Finding[] {
  const isStormy = (number: number): boolean => {
    const { failed = 0, succeeded = 0 } = seconds.get(number) ?? {};
    // A retry may include steps that succeed, such as the creation of a watcher that is then canceled.
    return failed >= STORM_FAILURES_PER_SECOND && 1.5 * failed >= succeeded;
  };
  const storm = [...seconds].filter(([number]) => isStormy(number) && isStormy(number - 1) && isStormy(number + 1));
  const [, worst] = storm.sort(([, a], [, b]) => b.failed - a.failed)[0] ?? [];
  const lastFull = secondOf(nowMs) - 1;
  const isOngoing = isStormy(lastFull) && !isStormy(secondOf(beganMs) - 1);
  const shown = isOngoing ? seconds.get(lastFull) : worst;
  if (shown === undefined) return [];
  const text = `a retry storm: ${shown.failed} requests failed in one second (${shown.lastError})`;
  return isOngoing ? problem(text) : warning(text);
}

function describeWatch({ watched }: ExpectedWatch): string {
  return `the watch on ${formatRange(watched.range).replace(/\/\*$/, '/')}`;
}

/** Returns whether two keys differ only in their last segment, or in segments that look like ids. */
function isRenamed(before: string, after: string): boolean {
  const [old, now] = [before, after].map(key => key.split('/')) as [string[], string[]];
  const isSame = (segment: string, at: number): boolean => segment === now[at] || /\d/.test(segment + now[at]);
  return old.length === now.length && old.slice(0, -1).every(isSame);
}

/** Like {@link isRenamed}, but a last segment that differs must look like an id too. */
function isSameSeries(before: string, after: string): boolean {
  return before === after || (/\d[^/]*\/?$/.test(before) && isRenamed(before, after));
}

/** Removes the first item that matches, and returns whether there was one. */
function takeFirst<Item>(items: Set<Item>, matches: (item: Item) => boolean): boolean {
  for (const item of items) if (matches(item)) return items.delete(item);
  return false;
}
