/** The drill's own reads and writes, which are not part of the program's activity. */
import { escapeBytes } from '../../base/escape.js';
import { type EtcdClient, EtcdError } from '../../client/client.js';
import type { Host } from '../../host/cluster/host.js';
import { readRevision } from '../../host/cluster/revision.js';
import { realClock } from '../../runtime/real-clock.js';
import type { Activity } from './activity.js';

/** The age of the backup. The program must not reach its old revision again before it can notice the restore. */
const BACKUP_AGE_REVISIONS = 1_000;
const FILLER_KEY = 'kvorum-incident/backup';

/** Reads the revision and the program's leases into `activity`. Returns false if an election has prevented that. */
export async function sampleStore(client: EtcdClient, activity: Activity): Promise<boolean> {
  const atMs = realClock.nowMs();
  const readLease = async (id: bigint) => {
    const lease = await client.leaseTimeToLive(id, { keys: true });
    return lease
      ? [{ id, ttlMs: 1_000 * lease.grantedTtlSeconds, keys: lease.keyBytes.map(key => escapeBytes(key)) }]
      : [];
  };
  try {
    const revision = await readRevision(client);
    const leases = (await client.leases()).filter(id => activity.leases.has(id));
    activity.onSample({ atMs, revision, leases: (await Promise.all(leases.map(readLease))).flat() });
    return true;
  } catch (error) {
    if (error instanceof EtcdError) return false;
    throw error;
  }
}

/** Raises the revision, as the other clients of a production cluster do after a backup. */
export async function ageBackup(client: EtcdClient, requests: Host['requests']): Promise<void> {
  const keys = new Array<string>(BACKUP_AGE_REVISIONS - 1).fill(FILLER_KEY);
  // A repeated put only makes the backup older.
  await requests.writeInBatches(keys, key => client.put(key, ''));
  await requests.writeInBatches([FILLER_KEY], key => client.delete(key));
}
