import { StartError } from '../../base/start-error.js';
import { readVariable } from '../args/parse.js';
import { type LabAddress, parseLabUrl } from './lab-client.js';
import { requireRunningCluster } from './running-cluster.js';

/**
 * Returns the lab that `dataDir`, KVORUM_LAB or the default directory selects, in that order. Rejects with StartError,
 * whose message names `addressSetting` as the way to choose another lab.
 */
export async function findLab(dataDir: string | undefined, addressSetting: string): Promise<LabAddress> {
  const variable = readVariable(process.env, 'KVORUM_LAB');
  if (dataDir === undefined && variable !== undefined) return parseLabUrl(variable);
  const cluster = await requireRunningCluster(dataDir, 0, addressSetting);
  if (cluster.labUrl !== undefined) return parseLabUrl(cluster.labUrl);
  const remedy = 'restart it with --lab, or with the option lab: true of startCluster';
  throw new StartError('KVORUM_COMMAND_FAILED', `the cluster in ${cluster.dataDir} has no lab; ${remedy}`);
}
