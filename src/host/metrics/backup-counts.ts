/** The results of the scheduled backups of each open cluster. Counting loads no other file of the metrics. */

/** The scheduled backups of one cluster. */
export interface BackupCounts {
  saved: number;
  failed: number;
  /** Unix seconds; 0 before the first backup. */
  lastSavedSeconds: number;
  lastBytes: number;
}

const schedules = new Set<readonly [clusterId: string, counts: BackupCounts]>();

/** Returns the counts of a cluster, which are reported until `stopped` is aborted. Clusters with one id share them. */
export function registerBackupCounts(clusterId: string, stopped: AbortSignal): BackupCounts {
  const counts = allBackupCounts().get(clusterId) ?? { saved: 0, failed: 0, lastSavedSeconds: 0, lastBytes: 0 };
  const schedule = [clusterId, counts] as const;
  schedules.add(schedule);
  stopped.addEventListener('abort', () => schedules.delete(schedule));
  return counts;
}

/** The counts of all clusters, by cluster id. */
export function allBackupCounts(): ReadonlyMap<string, BackupCounts> {
  return new Map(schedules);
}
