/** The clusters that a user may have meant when a command finds none in its data directory, as in a subfolder. */

import { dirname, join } from 'node:path';
import { OPTIONS } from '../../host/config/schema.js';
import { isSamePath, shellQuote, toRealPath } from '../../host/data/files.js';
import { readRunningRecord } from '../../host/data/running-record.js';
import { findWorkingDirectory } from '../../runtime/base-directory.js';
import { type AnnouncedServer, listAnnouncedServers } from './announcement.js';

type NearbyCluster = Pick<AnnouncedServer, 'pid' | 'folder' | 'dataDir'>;

/** Returns the running clusters of this folder and of those above it, nearest first. */
export function listNearbyClusters(): NearbyCluster[] {
  const here = findWorkingDirectory();
  if (here === undefined) return [];
  const servers = listAnnouncedServers();
  const clusters: NearbyCluster[] = [];
  for (let folder = toRealPath(here); ; folder = dirname(folder)) {
    clusters.push(...servers.filter(server => isSamePath(server.folder, folder)));
    // `exec` and programs make no announcement.
    const dataDir = join(folder, OPTIONS.dataDir.commandDefault);
    const pid = findRecordedPid(dataDir);
    if (pid !== undefined && !clusters.some(cluster => cluster.pid === pid)) clusters.push({ pid, folder, dataDir });
    if (dirname(folder) === folder) return clusters;
  }
}

/** Says how to select the nearest cluster that does not use `missingDir`. Returns undefined if there is none. */
export function describeNearbyCluster(missingDir: string): string | undefined {
  const nearby = listNearbyClusters().find(({ dataDir }) => dataDir === undefined || !isSamePath(dataDir, missingDir));
  if (nearby === undefined) return undefined;
  return nearby.dataDir === undefined
    ? `use --data-dir with the directory that process ${nearby.pid} has printed for its ephemeral cluster`
    : `use --data-dir ${shellQuote(nearby.dataDir)} for the cluster of process ${nearby.pid}`;
}

function findRecordedPid(dataDir: string): number | undefined {
  try {
    return readRunningRecord(dataDir)?.pid;
  } catch {
    // The cluster belongs to another user.
    return undefined;
  }
}
