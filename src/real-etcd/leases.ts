/** Reads and renews the leases of a real etcd, for a reset and for `advance`. */

import type { EtcdClient, LeaseTimeToLive } from '../client/client.js';
import { hasEtcdMessage } from '../client/errors.js';
import { readStream } from '../client/server-stream.js';
import { forEachConcurrently } from '../runtime/concurrency.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';
import { encode } from '../wire/schema.js';

/** Returns those of `ids` that exist, with their times. */
export async function readLeases(client: EtcdClient, ids: Iterable<bigint>): Promise<Map<bigint, LeaseTimeToLive>> {
  const leases = new Map<bigint, LeaseTimeToLive>();
  await forEachConcurrently(ids, async id => {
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
