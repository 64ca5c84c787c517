/** `kvorum exec --running`: gives a command the variables of a cluster that runs in another process. */
import { invalidOption } from '../../base/start-error.js';
import type { FlagTable } from '../args/flag.js';
import type { FlagTexts } from '../args/parse.js';
import { parseLabUrl } from '../connect/lab-client.js';
import { listEndpoints, requireRunningCluster } from '../connect/running-cluster.js';
import { environmentFor } from './environment.js';

export const RUNNING_FLAG = {
  running: { kind: 'boolean', help: 'use the running cluster of this folder or of --data-dir, and leave it running' },
} as const satisfies FlagTable;

/** Returns the environment for the cluster that the flags of the command line select. Rejects with StartError. */
export async function findRunningEnvironment(flags: FlagTexts): Promise<NodeJS.ProcessEnv> {
  const unusable = [...flags.keys()].find(name => name !== 'running' && name !== 'data-dir');
  if (unusable !== undefined) {
    throw invalidOption(`--running starts no cluster, so it cannot use --${unusable}; remove one of the two flags`);
  }
  const cluster = await requireRunningCluster(flags.get('data-dir'), undefined, 'exec without --running');
  const { tls, dataDir, labUrl, kubernetes } = cluster;
  const endpoints = listEndpoints(cluster);
  return environmentFor({ endpoints, tls, dataDir, labUrl: labUrl && toProgramUrl(labUrl), kubernetes });
}

/** Converts the console's URL, which has the token in its fragment, to the form of KVORUM_LAB. */
function toProgramUrl(consoleUrl: string): string {
  const { url, token } = parseLabUrl(consoleUrl);
  return `http://lab:${token}@${new URL(url).host}`;
}
