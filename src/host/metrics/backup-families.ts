/** The metrics of scheduled backups. Every member reports those of all clusters in its process. */
import { allBackupCounts } from './backup-counts.js';
import { type Family, scalarFamily } from './text.js';

export const BACKUP_FAMILIES: readonly Family[] = [
  scalarFamily('counter', 'kvorum_backups_total', 'The total number of scheduled backups, by result.', sink => {
    for (const [cluster, { saved, failed }] of allBackupCounts()) {
      sink.series(
        [
          ['cluster', cluster],
          ['result', 'saved'],
        ],
        saved,
      );
      sink.series(
        [
          ['cluster', cluster],
          ['result', 'failed'],
        ],
        failed,
      );
    }
  }),
  scalarFamily(
    'gauge',
    'kvorum_backup_last_saved_timestamp_seconds',
    'The unix time of the last scheduled backup. 0 if none.',
    sink => {
      for (const [cluster, { lastSavedSeconds }] of allBackupCounts())
        sink.series([['cluster', cluster]], lastSavedSeconds);
    },
  ),
  scalarFamily('gauge', 'kvorum_backup_last_bytes', 'Size of the last scheduled backup in bytes.', sink => {
    for (const [cluster, { lastBytes }] of allBackupCounts()) sink.series([['cluster', cluster]], lastBytes);
  }),
];
