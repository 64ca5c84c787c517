/** Imports the output of etcd's restore before `kvorum-etcd` starts on it. */

import { clusterWithAllMembers, importCluster } from '../../host/cluster/initial-data.js';
import type { EtcdIdentity } from '../../host/data/etcd-wal.js';
import { resolveOptions } from '../../host/resolve-options.js';
import { announceServer } from '../connect/announcement.js';
import { reportWait } from '../terminal/waiting.js';
import { openEtcdLog } from './serve.js';
import type { Settings } from './settings.js';

/** One of several processes imports only its own member. Rejects with StartError. */
export async function importBeforeStart({ options, peers }: Settings, restored: EtcdIdentity): Promise<void> {
  announceServer(options.dataDir);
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
}
