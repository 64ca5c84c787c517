/** Reads and renews the leases of a real etcd, for a reset and for `advance`. */
import type { EtcdClient, LeaseTimeToLive } from '../client/client.js';
import { hasEtcdMessage } from '../client/errors.js';
import { readStream } from '../client/server-stream.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';
import { encode } from '../wire/schema.js';

/** Bounds the calls in flight, which etcd would otherwise reject as too many requests. */
const CONCURRENT_CALLS = 256;

/** Calls `call` for each item, with a bounded number of calls in flight. */
export async function callForEach<Item>(items: Iterable<Item>, call: (item: Item) => Promise<unknown>): Promise<void> {
  const queue = [...items];
  const remaining = queue.values();
  const work = async (): Promise<void> => {
    for (const item of remaining) await call(item);
  };
  await Promise.all(queue.slice(0, CONCURRENT_CALLS).map(work));
}

/** Returns those of `ids` that exist, with their times. */
export async function readLeases(client: EtcdClient, ids: Iterable<bigint>): Promise<Map<bigint, LeaseTimeToLive>> {
  const leases = new Map<bigint, LeaseTimeToLive>();
  await callForEach(ids, async id => {
    const lease = await client.leaseTimeToLive(id);
    if (lease !== undefined) leases.set(id, lease);
  });
  return leases;
}

/** Gives a lease its full TTL, if it exists. */
export async function renewLease({ channel }: EtcdClient, id: bigint): Promise<void> {
  const request = encode('etcdserverpb.LeaseKeepAliveRequest', { ID: id });
  for await (const _response of readStream(channel, Method.LeaseKeepAlive, request)) return;
}

/** Revokes a lease, if it exists. */
export async function revokeLease(client: EtcdClient, id: bigint): Promise<void> {
  await client.leaseRevoke(id).catch(error => {
    if (!hasEtcdMessage(error, EtcdErrorCode.LeaseNotFound)) throw error;
  });
}
