/** The revision of a cluster's store, for kvorum's own operations. */
import type { EtcdClient } from '../../client/client.js';

/** Returns the store's revision, by a linearizable read. */
export async function readRevision(client: EtcdClient): Promise<number> {
  return (await client.getAll('\0', { countOnly: true })).revision;
}
