/** Imports the output of etcd's restore before `kvorum-etcd` starts on it. */

import { StartError } from '../../base/start-error.js';
import { clusterWithAllMembers, importCluster } from '../../host/cluster/initial-data.js';
import type { EtcdIdentity } from '../../host/data/etcd-wal.js';
import { resolveOptions } from '../../host/resolve-options.js';
import { announceServer } from '../connect/announcement.js';
import { reportWait } from '../terminal/waiting.js';
import { logFatal, openEtcdLog } from './serve.js';
import type { Settings } from './settings.js';

/** Returns false, with the exit code set, if the import fails. One of several processes imports only its own member. */
export async function importBeforeStart({ options, peers }: Settings, restored: EtcdIdentity): Promise<boolean> {
  announceServer(options.dataDir);
  try {
    const resolved = resolveOptions(options);
    const { token, dataDir = '' } = resolved;
    const { clusterId, members } = restored;
    const cluster =
      peers === undefined || members.length === 1
        ? clusterWithAllMembers(restored, resolved)
        : { clusterId, token, members, standsFor: peers.name };
    const log = openEtcdLog(options);
    const importing = importCluster(dataDir, cluster, resolved.settings, log.logger);
    await reportWait(`the import of etcd's files in ${dataDir}`, importing).finally(() => log.close());
    return true;
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    logFatal('failed to start etcd', error, options);
    return false;
  }
}
