/**
 * Who watches what on each member, and how far behind; and the leases with what hangs on them.
 */
import { compareBytes, equalBytes, isOpenEnded } from '../base/bytes.js';
import type { EtcdClient } from '../client/client.js';
import { parseRange } from '../client/ranges.js';
import type { Supervised } from '../host/cluster/supervised.js';
import type { WatcherView } from '../transport/control.js';
import { limitOf, PageBudget } from './page-budget.js';
import type { Asked } from './queries.js';
import { answerOf } from './state.js';
import { leaseHex, named, parseLeaseId } from './texts.js';

/** Of all members that answer, those that are furthest behind first. */
export async function listWatchers(seats: readonly Supervised[], asked: Asked<'watchers'>): Promise<object> {
  const { from = 0 } = asked;
  const end = from + limitOf(asked.limit);
  const answers = await Promise.all(
    seats.map(async seat => {
      const views = (await answerOf(seat, control => control.watchers(end + 1))) ?? [];
      return views.map(view => ({ seat, view }));
    }),
  );
  const all = answers.flat().sort((left, right) => right.view.behind - left.view.behind);
  const budget = new PageBudget();
  const watchers: object[] = [];
  for (const { seat, view } of all.slice(from, end)) {
    const watcher = watcherOf(seat, view);
    if (!budget.take(watcher)) break;
    watchers.push(watcher);
  }
  const next = from + watchers.length;
  return { watchers, ...(next < all.length ? { next } : {}) };
}

function watcherOf({ name, handle }: Supervised, view: WatcherView): object {
  const { streamId, startRevision, revision, behind } = view;
  const peer = handle.port.peerOf(streamId);
  const client = peer === undefined ? 'this process' : `${peer.address}:${peer.port}`;
  return { client, member: name, ...rangeOf(view), startRevision, revision, behind };
}

/** A key, a prefix, or from where to where. */
function rangeOf({ key, rangeEnd }: WatcherView): object {
  if (rangeEnd.length === 0) return named('key', key);
  // An empty prefix is watched from the first possible key on.
  const prefix = key.length === 1 && key[0] === 0 ? key.subarray(1) : key;
  if (equalBytes(parseRange({ prefix }).rangeEnd, rangeEnd)) return named('prefix', prefix);
  return { ...named('from', key), ...(isOpenEnded(rangeEnd) ? {} : named('to', rangeEnd)) };
}

/** Returns a page of the leases, by id. `keysFrom` applies to the lease `from`. */
export async function listLeases(client: EtcdClient, asked: Asked<'leases'>): Promise<object> {
  const from = asked.from === undefined ? 0n : BigInt(`0x${asked.from}`);
  const unsigned = (await client.leases()).map(id => BigInt.asUintN(64, id));
  const ids = unsigned.filter(id => id >= from).sort((a, b) => (a < b ? -1 : 1));
  const limit = limitOf(asked.limit);
  const budget = new PageBudget();
  const leases: object[] = [];
  for (const id of ids) {
    if (leases.length === limit) return { leases, next: leaseHex(id) };
    const lease = await readLease(client, leaseHex(id), id === from ? (asked.keysFrom ?? 0) : 0, asked.keyLimit);
    if (lease === undefined) continue;
    if (!budget.take(lease)) return { leases, next: leaseHex(id) };
    leases.push(lease);
  }
  return { leases };
}

/** Returns a lease with as many of its keys as fit in a page; undefined if it has expired. */
async function readLease(client: EtcdClient, id: string, keysFrom: number, keyLimit = Infinity) {
  const lease = await client.leaseTimeToLive(parseLeaseId(id), { keys: true });
  if (lease === undefined) return undefined;
  const { ttlSeconds: ttl, grantedTtlSeconds: grantedTtl, keyBytes } = lease;
  // Sorted, so that positions do not depend on the member that responds.
  const wanted = keyBytes.toSorted(compareBytes).slice(keysFrom, keysFrom + Math.max(1, keyLimit));
  const keys = new PageBudget().takeFrom(wanted.map(key => Buffer.from(key).toString()));
  const end = keysFrom + keys.length;
  const isComplete = keys.length === keyBytes.length;
  const rest = { keyCount: keyBytes.length, ...(end < keyBytes.length ? { nextKeys: end } : {}) };
  return { id, ttl, grantedTtl, keys, ...(isComplete ? {} : rest) };
}
