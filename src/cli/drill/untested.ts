/** Lists the activity about which a trial says nothing, each with the user's next step. Pure. */
import type { Activity, Named } from './activity.js';
import { type Baseline, listLockLeases } from './baseline.js';
import { followsSiblings, STEADY_MS } from './expectations/expectation.js';
import { isInQueue } from './expectations/watches.js';
import { formatNames } from './lines.js';
import { parentOf, toPattern } from './names.js';

/** Returns the watches and leased keys that are of a new kind since the baseline, and that replace no others. */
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

export function describeLateActivity(names: readonly string[]): string[] {
  return describe(
    names,
    list => `${list}, which appeared after the baseline; use a --probe that succeeds only after the whole start`,
  );
}

/** Returns the limits that hold whatever the verdict. */
export function listUntested(baseline: Baseline, activity: Activity, hasProbe: boolean): string[] {
  const { isolatedMember, reads, hasReadData, ranges } = activity;
  const queues = [...ranges.values()].filter(each => isInQueue(each, activity));
  const locks = new Set([
    ...listLockLeases(activity).map(({ lock = '' }) => lock),
    ...queues.map(({ name }) => toPattern(parentOf(name)).slice(0, -1)),
  ]);
  const lockStep = `${hasProbe ? 'make sure that the probe' : 'run two replicas with a --probe that'} fails if two hold it`;
  const elsewhere = baseline.expectations
    .filter(({ members }) => isolatedMember !== undefined && members.length > 0 && !members.includes(isolatedMember))
    .map(({ name }) => name);
  const noData =
    'the handling of data, because the program read only empty ranges; load keys with --setup or --initial-keys';
  return [
    ...describe(baseline.ignoredKeys, list => `${list}, because no renewal was due in time; raise --timeout`),
    ...describe(baseline.rareRequests, list => `${list}, which recurred too rarely; raise --timeout`),
    ...describe(
      elsewhere,
      list =>
        `the isolation of the members that served ${list}; test it with kvorum lab incident isolate-member --member NAME`,
    ),
    ...describe([...locks], list => `the mutual exclusion of the lock or election ${list}; ${lockStep}`),
    ...(reads.size > 0 && !hasReadData ? [noData] : []),
  ];
}

function describe(names: readonly string[], format: (list: string) => string): string[] {
  return names.length === 0 ? [] : [format(formatNames(names))];
}
