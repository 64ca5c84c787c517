/** Lists the watchers of each member with their lag, and the leases with their attached keys. */
import { compareBytes, equalBytes, isOpenEnded } from '../base/bytes.js';
import { formatLeaseId, parseLeaseId } from '../base/lease-id.js';
import type { EtcdClient } from '../client/client.js';
import { parseRange } from '../client/kv/ranges.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { formatPeerAddress } from '../host/grpc/call.js';
import type { WatcherView } from '../transport/control.js';
import { Scalar } from '../transport/metric-cells.js';
import { encodeField } from './encoding.js';
import { clampLimit, PageBudget } from './page-budget.js';
import type { QueryParams } from './queries.js';
import type { Lease, LeasePage, WatchedRange, Watcher, WatcherPage } from './responses.js';
import { queryMember } from './state.js';

/** Returns a page of the watchers of all responding members, ordered by decreasing lag. */
export async function listWatchers(
  members: readonly MemberSupervisor[],
  params: QueryParams<'watchers'>,
): Promise<WatcherPage> {
  const { from = 0 } = params;
  const end = from + clampLimit(params.limit);
  const perMember = await Promise.all(
    members.map(async member => {
      const views = (await queryMember(member, control => control.watchers(end + 1))) ?? [];
      // The gauge is published once per tick, so it is used only for a truncated list.
      const published = views.length > end ? member.handle.metrics.get(Scalar.watchers) : 0;
      return { count: Math.max(views.length, published), found: views.map(view => ({ member, view })) };
    }),
  );
  const all = perMember.flatMap(({ found }) => found).sort((left, right) => right.view.behind - left.view.behind);
  const budget = new PageBudget();
  const watchers: Watcher[] = [];
  for (const { member, view } of all.slice(from, end)) {
    const watcher = describeWatcher(member, view);
    if (!budget.take(watcher)) break;
    watchers.push(watcher);
  }
  const next = from + watchers.length;
  const count = perMember.reduce((sum, each) => sum + each.count, 0);
  return { watchers, ...(next < all.length ? { count, next } : {}) };
}

function describeWatcher({ name, handle }: MemberSupervisor, view: WatcherView): Watcher {
  const { streamId, startRevision, revision, behind } = view;
  const peer = handle.port.peerOf(streamId);
  const client = peer === undefined ? 'this process' : formatPeerAddress(peer);
  return { client, proxy: peer?.proxy?.name, member: name, ...describeRange(view), startRevision, revision, behind };
}

/** Describes the watched range as a key, a prefix, or a start and an end. */
function describeRange({ key, rangeEnd }: WatcherView): WatchedRange {
  if (rangeEnd.length === 0) return encodeField('key', key);
  // A watch on the empty prefix starts at the lowest possible key.
  const prefix = key.length === 1 && key[0] === 0 ? key.subarray(1) : key;
  if (equalBytes(parseRange({ prefix }).rangeEnd, rangeEnd)) return encodeField('prefix', prefix);
  return { ...encodeField('from', key), ...(isOpenEnded(rangeEnd) ? {} : encodeField('to', rangeEnd)) };
}

/** Returns a page of the leases, by id. `keysFrom` applies to the lease `from`. */
export async function listLeases(client: EtcdClient, params: QueryParams<'leases'>): Promise<LeasePage> {
  const from = params.from === undefined ? 0n : BigInt(`0x${params.from}`);
  const unsigned = (await client.leases()).map(id => BigInt.asUintN(64, id));
  const ids = unsigned.filter(id => id >= from).sort((a, b) => (a < b ? -1 : 1));
  const limit = clampLimit(params.limit);
  const budget = new PageBudget();
  const leases: Lease[] = [];
  for (const id of ids) {
    if (leases.length === limit) return { leases, count: unsigned.length, next: formatLeaseId(id) };
    const lease = await readLease(client, formatLeaseId(id), id === from ? (params.keysFrom ?? 0) : 0, params.keyLimit);
    if (lease === undefined) continue;
    if (!budget.take(lease)) return { leases, count: unsigned.length, next: formatLeaseId(id) };
    leases.push(lease);
  }
  return { leases };
}

/** Returns a lease with as many of its keys as fit in a page; undefined if it has expired. */
async function readLease(
  client: EtcdClient,
  id: string,
  keysFrom: number,
  keyLimit = Infinity,
): Promise<Lease | undefined> {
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
