/** Lists the leases with their remaining TTL and attached keys. */
import { compareBytes } from '../base/bytes.js';
import type { KeyRanges } from '../base/key-ranges.js';
import { formatLeaseId, parseLeaseId } from '../base/lease-id.js';
import type { EtcdClient } from '../client/client.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { encodeField } from './encoding.js';
import { clampLimit, PageBudget } from './page-budget.js';
import type { QueryParams } from './queries.js';
import type { Lease, LeasePage } from './responses.js';
import { requireResponse } from './state.js';

/** Concurrent reads share one confirmation of the leader. A page that fills up early wastes at most this many. */
const CONCURRENT_READS = 100;

/** Returns a page of the leases whose keys all lie within `readable`, by id. `keysFrom` applies to the lease `from`. */
export async function listLeases(
  client: EtcdClient,
  readable: KeyRanges,
  member: MemberSupervisor,
  params: QueryParams<'leases'>,
): Promise<LeasePage> {
  const from = params.from === undefined ? 0n : BigInt(`0x${params.from}`);
  // etcd's own list fails if the user may not read the keys of one lease.
  const listed = await requireResponse(member, control => control.leases(readable.spans));
  const unsigned = listed.map(id => BigInt.asUintN(64, id));
  const ids = unsigned.filter(id => id >= from).sort((a, b) => (a < b ? -1 : 1));
  const limit = clampLimit(params.limit);
  const budget = new PageBudget();
  const leases: Lease[] = [];
  const read = (id: bigint) =>
    readLease(client, formatLeaseId(id), id === from ? (params.keysFrom ?? 0) : 0, params.keyLimit);
  let batch: (Lease | undefined)[] = [];
  for (const [at, id] of ids.entries()) {
    if (leases.length === limit) return { leases, count: unsigned.length, next: formatLeaseId(id) };
    if (batch.length === 0) {
      batch = await Promise.all(ids.slice(at, at + Math.min(limit - leases.length, CONCURRENT_READS)).map(read));
    }
    const lease = batch.shift();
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
  const names = new PageBudget().takeFrom(wanted.map(key => encodeField('key', key)));
  const keys = names.flatMap(({ key }) => key ?? []);
  const keys64 = names.flatMap(({ key64 }) => key64 ?? []);
  const end = keysFrom + names.length;
  const isComplete = names.length === keyBytes.length;
  const rest = { keyCount: keyBytes.length, ...(end < keyBytes.length ? { nextKeys: end } : {}) };
  return { id, ttl, grantedTtl, keys, ...(keys64.length > 0 && { keys64 }), ...(isComplete ? {} : rest) };
}
