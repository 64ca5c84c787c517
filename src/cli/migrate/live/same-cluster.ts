/**
 * Finds out whether two clients reach the same cluster. Equal ids do not prove it: an id derives from the peer URLs and
 * the token, so all servers with default flags have the same one.
 */
import { randomBytes } from 'node:crypto';
import type { EtcdClient } from '../../../client/client.js';
import { hasEtcdMessage } from '../../../client/errors.js';
import { EtcdErrorCode } from '../../../wire/errors.js';

/** The lease expires after this time if the command is killed. */
const PROBE_TTL_SECONDS = 30;

/**
 * Grants a lease at the target, and returns whether a revocation at the source removes it. That changes no key and no
 * revision. Unlike a lookup, a revocation goes through the log, so a lagging member cannot miss the lease.
 */
export async function isSameCluster(source: EtcdClient, target: EtcdClient): Promise<boolean> {
  // Random, because a server derives its lease ids from the time and its member id, which the source may share.
  const id = (randomBytes(8).readBigUInt64BE() >> 1n) | 1n;
  await target.leaseGrant({ id, ttlSeconds: PROBE_TTL_SECONDS });
  // The source may also report a missing lease because the client has retried a successful revocation.
  return (await tryRevoke(source, id)) || !(await tryRevoke(target, id));
}

/** Returns false if the lease does not exist. */
async function tryRevoke(client: EtcdClient, id: bigint): Promise<boolean> {
  try {
    await client.leaseRevoke(id);
    return true;
  } catch (error) {
    if (hasEtcdMessage(error, EtcdErrorCode.LeaseNotFound)) return false;
    throw error;
  }
}
