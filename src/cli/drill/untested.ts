/** Lists the activity about which a trial says nothing, each with the user's next step. Pure. */
import { formatRange } from '../../base/trace-record.js';
import type { Activity, Named } from './activity.js';
import { type Baseline, listLockLeases } from './baseline.js';
import { followsSiblings, STEADY_MS } from './expectations/expectation.js';
import { isInQueue } from './expectations/watches.js';
import { formatNames } from './lines.js';
import { parentOf, toPattern } from './names.js';
import type { Gap } from './outcome.js';

export const CACHED_PROBE_GAP: Gap = {
  subject: "the program's requests behind ",
  names: ['--probe'],
  explanation: ', because the probe succeeded in runs that caused no request; use one that no cache can answer',
};

/**
 * Returns the watches and leased keys that are of a new kind since the baseline, and that replace no others. They show
 * that the start may not have been over, which the next of a program's jobs does not.
 */
export function listLateActivity(baseline: Baseline, activity: Activity, claimed: ReadonlySet<object>): string[] {
  const select = (current: readonly Named[], all: readonly Named[]): string[] => {
    const isEarly = ({ sinceMs }: Named): boolean => baseline.atMs - sinceMs >= STEADY_MS;
    const known = new Set(all.filter(isEarly).map(({ name }) => toPattern(name)));
    return current
      .filter(each => !claimed.has(each) && !known.has(toPattern(each.name)) && !followsSiblings(each, baseline.ended))
      .map(({ name }) => name);
  };
  const ranges = [...activity.ranges.values()].filter(watched => !isInQueue(watched, activity));
  const lasting = ranges.filter(({ watchers }) =>
    watchers.some(({ state, isInFuture }) => state !== 'closed' && !isInFuture),
  );
  const keys = [...activity.keys.values()];
  return [
    ...select(lasting, ranges).map(name => `the watch on ${name}`),
    ...select(keys, [...keys, ...activity.deletedKeys]).map(name => `the key ${name}`),
  ];
}

export function toLateGaps(names: readonly string[], hasProbe: boolean): Gap[] {
  const advice = hasProbe
    ? 'if that is part of the start, make the probe succeed only afterward'
    : 'use a --probe that succeeds only after the whole start';
  return createGap('', names, `, which appeared after the baseline; ${advice}`);
}

/** Returns the limits that hold whatever the verdict. */
export function listGaps(baseline: Baseline, activity: Activity, hasProbe: boolean): Gap[] {
  const { isolatedMember, reads, hasReadData, ranges, queues } = activity;
  const { ignoredKeys, slowKeys, rareRequests } = baseline;
  const toLock = (name: string): string => name.replace(/\/#?$/, '');
  const queuedLocks = [...ranges.values()].filter(each => isInQueue(each, activity)).map(({ name }) => parentOf(name));
  const locks = [...listLockLeases(activity).map(({ lock = '' }) => lock), ...queuedLocks.map(toPattern)].map(toLock);
  const elsewhere = baseline.expectations
    .filter(({ members }) => isolatedMember !== undefined && members.length > 0 && !members.includes(isolatedMember))
    .map(({ name }) => name);
  // No user can load keys into the queue of a lock.
  const emptyRanges = hasReadData ? [] : [...reads.values()].map(({ range }) => formatRange(range));
  const useProbe = hasProbe ? 'make sure that the probe' : 'use a --probe that';
  return [
    ...createGap(
      '',
      slowKeys,
      ', because no renewal was due in time; if the program renews the lease, raise --timeout',
    ),
    ...createGap(
      '',
      ignoredKeys.filter(name => !slowKeys.includes(name)),
      `, because the program did not renew the lease; if it needs the key, ${useProbe} fails without it`,
    ),
    ...createGap('', rareRequests, ', which recurred too rarely; raise --timeout'),
    ...createGap(
      'the isolation of the members that served ',
      elsewhere,
      '; test it with kvorum lab incident isolate-member --member NAME',
    ),
    ...createGap(
      'the mutual exclusion of the lock or election ',
      locks,
      `; run two replicas, and ${useProbe} fails if both hold it`,
    ),
    ...createGap(
      'the handling of data in ',
      emptyRanges.filter(name => !queues.has(parentOf(name))),
      ', because the program read only empty ranges; put keys there with --setup or --initial-keys',
    ),
  ];
}

/** Returns one sentence for each kind of gap. The trials of a drill repeat a gap, often with other ids in its names. */
export function describeGaps(gaps: readonly Gap[]): string[] {
  const kinds = new Map(gaps.map(({ subject, explanation }) => [explanation, subject]));
  return [...kinds].map(([explanation, subject]) => {
    const all = gaps.flatMap(gap => (gap.explanation === explanation ? gap.names : []));
    const names = new Map(all.map(name => [toPattern(name), name]));
    return subject + formatNames([...names.values()]) + explanation;
  });
}

function createGap(subject: string, names: readonly string[], explanation: string): Gap[] {
  return names.length === 0 ? [] : [{ subject, names, explanation }];
}
