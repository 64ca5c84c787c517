/**
 * Starts a stopped cluster for the time of an import, as after `kvorum exec` has warned of a changed file and ended. It
 * needs the server, so it is loaded on demand.
 */
import type { EtcdClient } from '../../client/client.js';
import { Cluster } from '../../host/cluster/cluster.js';
import { peekDescription } from '../../host/data/description.js';
import { DirectoryLock } from '../../host/data/lock.js';
import { type ResolvedOptions, resolveOptions } from '../../host/resolve-options.js';
import { reportWait } from '../terminal/waiting.js';

/**
 * Returns the options that start the cluster of `dataDir`; undefined if the directory is locked, has no cluster, or has
 * a member of `kvorum-etcd`. Throws StartError.
 */
export function findStoppedCluster(dataDir: string): ResolvedOptions | undefined {
  const description = peekDescription(dataDir);
  if (description === undefined || description.standsFor !== undefined) return undefined;
  if (DirectoryLock.findHolder(dataDir) !== undefined) return undefined;
  return resolveOptions({
    dataDir,
    members: description.members.length,
    token: description.token,
    // The cluster's own quota is unknown. A lower one could raise an alarm that outlasts the import.
    quotaBackendBytes: -1,
    logLevel: 'error',
    keepProcessAlive: true,
  });
}

/** Runs the cluster while `use` does, for no other client. Rejects with StartError. */
export async function runOffline(options: ResolvedOptions, use: (client: EtcdClient) => Promise<void>): Promise<void> {
  const starting = Cluster.start(options, { isOffline: true });
  await using cluster = await reportWait(`the cluster in ${options.dataDir} to start`, starting);
  await use(cluster.host.client());
}
