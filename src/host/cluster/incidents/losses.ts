/** The incidents in which the cluster loses leases, history or data. */
import { randomUUID } from 'node:crypto';
import { plural } from '../../../base/prose.js';
import { StartError } from '../../../base/start-error.js';
import { type EtcdClient, type EtcdError, GrpcCode } from '../../../client/client.js';
import { EtcdErrorCode, etcdError } from '../../../wire/errors.js';
import { readRevision } from '../revision.js';
import { checkNotHealed, countWatches, type Effects, type IncidentContext, impossible } from './context.js';
import { formatWatches, restart } from './outages.js';

/** The TTL of the leases that incidents grant. */
const TTL_SECONDS = 60;

/** An expiry is a revocation that the leader proposes. As in etcd, a client learns of it at its next renewal. */
export async function loseLeases({ client, controls }: IncidentContext): Promise<Effects> {
  const ids = await client.leases();
  await controls.requests.writeInBatches(ids, id => ensureRevoked(client, id));
  await controls.requests.catchUp();
  return { leases: ids.length, summary: `expired ${plural(ids.length, 'lease')}` };
}

/**
 * A watch resumes one revision after the last that it has seen, and fails only if the compaction is above that. The
 * store therefore needs two more revisions, which a put and a delete provide while no client is served.
 */
export function compactWatches({ client, controls, interceptor }: IncidentContext): Promise<Effects> {
  return interceptor.whileSuspended(async () => {
    const streams = interceptor.streams.filter(({ watcherCount }) => watcherCount !== undefined);
    const watches = countWatches(streams);
    for (const stream of streams) stream.disconnect();
    const key = `kvorum-incident/${randomUUID()}`;
    const revision = await controls.requests.withLeader(async () => {
      const deletedAt = await putAndDelete(client, key);
      // A compaction retains the deletions of its own revision.
      interceptor.skipRevision(deletedAt);
      await client.compact(deletedAt);
      return deletedAt;
    });
    await controls.requests.catchUp();
    return { watches, summary: `disconnected ${formatWatches(watches)}, and compacted at revision ${revision}` };
  });
}

/** The restore of a checkpoint cancels watches, so it happens after the restart, before any client is served again. */
export async function restoreBackup(context: IncidentContext): Promise<Effects> {
  const { client, checkpoints, resources } = context;
  const checkpoint = await checkpoints.findBackup(context.checkpoint);
  checkNotHealed('restore-backup', context.healed);
  if (checkpoint === undefined && !resources.directory.isEphemeral) {
    const remedy = 'create one first, with cluster.checkpoint() or kvorum lab checkpoint';
    throw impossible(`restore-backup discards data, so a cluster with a data directory needs a checkpoint; ${remedy}`);
  }
  return await restart(context, async restarted => {
    const [from, leasesBefore] = await Promise.all([readRevision(client), client.leases()]);
    await (checkpoint?.restore() ?? restoreInitialKeys(context));
    const to = await readRevision(client);
    const remaining = new Set(await client.leases());
    const leases = leasesBefore.filter(id => !remaining.has(id)).length;
    const summary = `went back from revision ${from} to ${to}, lost ${plural(leases, 'lease')}, and ${restarted.summary}`;
    return { ...restarted, leases, lostRevisions: from - to, summary };
  });
}

/** Returns the revision of the deletion. A lease removes the key if that step fails. */
async function putAndDelete(client: EtcdClient, key: string): Promise<number> {
  const { id: lease } = await client.leaseGrant({ ttlSeconds: TTL_SECONDS }).catch((error: EtcdError) => {
    if (error.message !== etcdError(EtcdErrorCode.NoSpace).message) throw error;
    throw new StartError('KVORUM_NO_SPACE', 'compact-watches must write, but the store is full; free space first');
  });
  await client.put(key, '', { lease });
  const { revision } = await client.delete(key);
  await client.leaseRevoke(lease);
  return revision;
}

/** Only keys have a history. The users therefore stay, and the leases are derived from the restored keys. */
async function restoreInitialKeys({ client, controls, checkpoints, initialRevision }: IncidentContext): Promise<void> {
  const checkpoint = await checkpoints.create({ backdateTo: initialRevision });
  await checkpoint.restore().finally(() => checkpoint.release());
  const { requests } = controls;
  const { missing, unused } = await requests.withLeader(() => compareLeasesWithKeys(client));
  await requests.writeInBatches(missing, id => ensureGranted(client, id));
  await requests.writeInBatches(unused, id => ensureRevoked(client, id));
}

/** Returns the leases that keys refer to but that do not exist, and the leases without keys. */
async function compareLeasesWithKeys(client: EtcdClient): Promise<{ missing: bigint[]; unused: bigint[] }> {
  const attached = new Set<bigint>();
  for await (const { lease } of client.stream({ prefix: '' })) if (lease) attached.add(lease);
  const existing = new Set(await client.leases());
  return {
    missing: [...attached].filter(id => !existing.has(id)),
    unused: [...existing].filter(id => !attached.has(id)),
  };
}

async function ensureGranted(client: EtcdClient, id: bigint): Promise<void> {
  await client.leaseGrant({ id, ttlSeconds: TTL_SECONDS }).catch((error: EtcdError) => {
    if (error.message !== etcdError(EtcdErrorCode.LeaseExist).message) throw error;
  });
}

async function ensureRevoked(client: EtcdClient, id: bigint): Promise<void> {
  await client.leaseRevoke(id).catch((error: EtcdError) => {
    if (error.code !== GrpcCode.NotFound) throw error;
  });
}
