/** Inspects a data directory whose cluster may not run. It needs parts of the server, so it is loaded on demand. */
import { hasRemoteMembers } from '../../host/data/description.js';
import { readDescriptionFile } from '../../host/data/description-file.js';
import { shellQuote } from '../../host/data/files.js';
import { DirectoryLock } from '../../host/data/lock.js';

/** Whether a directory has, or is about to have, a whole cluster, and not one member of several processes. */
export function hasCluster(dataDir: string): boolean {
  const file = readDescriptionFile(dataDir);
  if ('description' in file) return !hasRemoteMembers(file.description);
  return !('isMissing' in file && file.isMissing) || DirectoryLock.findHolder(dataDir) !== undefined;
}

/** Returns why no cluster responds in `dataDir`, with the remedy. `isDefault` says that `start` uses it without a flag. */
export async function describeMissingCluster(
  dataDir: string,
  isDefault: boolean,
  addressFlag: string,
): Promise<string> {
  const holder = DirectoryLock.findHolder(dataDir);
  if (holder !== undefined) {
    const cause = `the directory ${dataDir} is locked by ${holder.description}, which has recorded no addresses`;
    return `${cause}; retry, or use ${addressFlag}`;
  }
  const start = `kvorum start${isDefault ? '' : ` --data-dir ${shellQuote(dataDir)}`}`;
  if (hasCluster(dataDir))
    return `the cluster in ${dataDir} is not running; start it with ${start}, or use ${addressFlag}`;
  const { describeNearbyCluster } = await import('./nearby-clusters.js');
  const nearby = describeNearbyCluster(dataDir);
  const remedy =
    nearby === undefined
      ? `start one with ${start}, or use --data-dir or ${addressFlag}`
      : `${nearby}, or start one with ${start}`;
  return `no cluster is running in ${dataDir}; ${remedy}`;
}
