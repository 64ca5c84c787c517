/** The cluster that an import writes to: a running one, or the stopped one of --data-dir. */
import { resolve } from 'node:path';
import { StartError } from '../../base/start-error.js';
import type { EtcdClient } from '../../client/client.js';
import { prepareServer } from '../connect/prepare-server.js';
import { type ConnectionValues, findTarget } from '../connect/running-cluster.js';
import { connectTo } from '../connect/server.js';

export interface Destination {
  /** The directory or the endpoints, for messages. */
  readonly name: string;
  /** Undefined for etcd, and for a cluster whose directory is unknown. */
  readonly dataDir: string | undefined;
  /** Calls `use` with a client, and then closes that client. Rejects with StartError. */
  withClient(use: (client: EtcdClient) => Promise<void>): Promise<void>;
}

/** Finds the cluster that the flags select, and may prompt for a password. Rejects with StartError. */
export async function findDestination(given: ConnectionValues): Promise<Destination> {
  try {
    const target = await findTarget(given, process.env);
    return {
      name: target.cluster?.dataDir ?? target.server.endpoints.join(','),
      dataDir: target.dataDir,
      withClient: async use => {
        using client = connectTo(await prepareServer(target));
        await use(client);
      },
    };
  } catch (error) {
    const dataDir = given['data-dir'];
    const isNotRunning = error instanceof StartError && error.code === 'KVORUM_CLUSTER_NOT_RUNNING';
    if (dataDir === undefined || !isNotRunning) throw error;
    const { findStoppedCluster, runOffline } = await import('./stopped-cluster.js');
    const options = findStoppedCluster(dataDir);
    if (options === undefined) throw error;
    return { name: resolve(dataDir), dataDir, withClient: use => runOffline(options, use) };
  }
}
