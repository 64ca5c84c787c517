/** Groups the open watches and the leases by client. Pure. */
import type { TopClient } from '../../base/top-sample.js';
import type { RequestKey } from '../../base/trace-record.js';
import type { Origin } from '../intercept/registry.js';
import { findKeyId, findPrefixId, formatClient, formatKeyId } from './groups.js';

/** The client of a lease that no client of this process has granted or renewed, as after a restart. */
const UNKNOWN_CLIENT = 'unknown';

/** An open watch. `keys` has its key or range. */
export interface OpenWatch {
  readonly origin: Origin;
  readonly keys: readonly [RequestKey];
}

/** The watches and leases at one time, by client. */
export interface ClientCounts {
  readonly watches: ReadonlyMap<string, readonly RequestKey[]>;
  /** Undefined if the leases are unknown. */
  readonly leases: ReadonlyMap<string, readonly unknown[]> | undefined;
}

/** `leaseOwners` has an item for each lease. */
export function countByClient(
  watches: readonly OpenWatch[],
  leaseOwners: readonly (Origin | undefined)[] | undefined,
): ClientCounts {
  return {
    watches: groupBy(
      watches,
      ({ origin }) => formatClient(origin),
      ({ keys }) => keys[0],
    ),
    leases:
      leaseOwners &&
      groupBy(
        leaseOwners,
        owner => (owner ? formatClient(owner) : UNKNOWN_CLIENT),
        owner => owner,
      ),
  };
}

/** Returns the `count` clients that have the most watches and leases `now`, and the number of all. */
export function summarizeClients(before: ClientCounts, now: ClientCounts, count: number, depth: number | undefined) {
  const sizeOf = (groups: ClientCounts['leases'], client: string): number => groups?.get(client)?.length ?? 0;
  const sum = (client: string): number => sizeOf(now.watches, client) + sizeOf(now.leases, client);
  const all = [...new Set([...now.watches.keys(), ...(now.leases?.keys() ?? [])])];
  const clients = all
    .sort((left, right) => sum(right) - sum(left))
    .slice(0, count)
    .map(
      (client): TopClient => ({
        client,
        watches: sizeOf(now.watches, client),
        watchesChange: sizeOf(now.watches, client) - sizeOf(before.watches, client),
        leases: now.leases ? sizeOf(now.leases, client) : null,
        leasesChange: now.leases && before.leases ? sizeOf(now.leases, client) - sizeOf(before.leases, client) : null,
        mostWatched: findMostWatched(now.watches.get(client) ?? [], depth),
      }),
    );
  return { clients, clientCount: all.length };
}

/** Returns the most frequent prefix, or without a depth its key or range if all of its watches have the same. */
function findMostWatched(ranges: readonly RequestKey[], depth: number | undefined): string | null {
  const [most] = [...groupBy(ranges, range => findPrefixId(range, depth), findKeyId)].sort(
    ([, left], [, right]) => right.length - left.length,
  );
  if (most === undefined) return null;
  const [prefix, ids] = most;
  return formatKeyId(depth === undefined && ids.every(id => id === ids[0]) ? (ids[0] as string) : prefix);
}

function groupBy<Item, Value>(
  items: readonly Item[],
  findGroup: (item: Item) => string,
  toValue: (item: Item) => Value,
): Map<string, Value[]> {
  const groups = new Map<string, Value[]>();
  for (const item of items) {
    const group = findGroup(item);
    const values = groups.get(group);
    if (values === undefined) groups.set(group, [toValue(item)]);
    else values.push(toValue(item));
  }
  return groups;
}
