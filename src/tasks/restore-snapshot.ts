/**
 * Restores a snapshot file into the stores of a new cluster: every member's log and state, as if each had just received
 * a snapshot from a leader.
 *
 *     m1: state from the file, then its log -> m2, m3 …: a copy of that state, separate logs
 *
 *   log    starts after index N, term 1, with the N members as voters: the bootstrap entries are already in the state
 *   state  the file's records, leases, users, roles and alarms; the new members; applied to index N
 *
 * Because the log starts after the applied index, a member whose state is lost fails instead of starting empty. The
 * directory is temporary until the caller renames it, so a crash here leaves nothing that could be mistaken for a
 * cluster, and the state's commits need not wait for the disk. Memory use is bounded by one commit.
 */
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { RaftLog } from '../member/log/raft-log.js';
import { type BootstrapLog, bootstrapLog } from '../member/membership/bootstrap.js';
import { Members } from '../member/membership/members.js';
import { copyState } from '../member/store/copy-state.js';
import { type Disk, dataFileIn } from '../member/store/disk.js';
import { lmdbDisk, lmdbDiskUnsynced } from '../member/store/lmdb-disk.js';
import { mapSizeFor } from '../member/store/sizes.js';
import { FORMAT_VERSION, type Stamp } from '../member/store/stamp.js';
import { stateDirectory } from '../member/store/state-directory.js';
import { StateStore } from '../member/store/state-store.js';
import { syncDataAsync, syncDirectory, syncFile } from '../runtime/file-sync.js';
import { Database } from '../snapshot/bbolt/database.js';
import { SnapshotError } from '../snapshot/buckets.js';
import { SnapshotFile } from '../snapshot/file.js';
import { type ImportResult, importFromEtcd } from '../snapshot/from-etcd.js';
import type { RestoredSnapshot, RestoreProgress, RestoreTask, TaskOutcome } from '../transport/tasks.js';
import { QUOTA_BYTES_DEFAULT } from '../wire/quota.js';
import { describeProblem } from './problems.js';

const COMMIT_BYTES_MAX = 8 << 20;
const COMMIT_OPERATIONS_MAX = 50_000;
const PROGRESS_INTERVAL_BYTES = 4 << 20;

/** Everything is durable when this resolves. An invalid file and disk errors are returned as a `problem`. */
export async function restoreSnapshot(task: RestoreTask): Promise<TaskOutcome<RestoredSnapshot>> {
  let file: SnapshotFile | undefined;
  try {
    file = SnapshotFile.open(task.path);
    // The message is etcd's.
    if (!file.hasDigest && !task.skipHashCheck)
      throw new SnapshotError('snapshot missing hash but --skip-hash-check=false');
    // Rejects any other kind of file at once, however large it is.
    Database.open(file);
    const imported = await restoreMembers(file, task).catch(error => {
      // A wrong digest explains whatever else has failed.
      if (!task.skipHashCheck) file?.verifyDigest();
      throw error;
    });
    return { value: { records: imported.records, revision: imported.revision, bytes: file.length } };
  } catch (error) {
    return { failure: describeProblem(error, task.path) };
  } finally {
    file?.close();
    task.port.close();
  }
}

async function restoreMembers(file: SnapshotFile, task: RestoreTask): Promise<ImportResult> {
  const bootstrap = bootstrapLog(task.members);
  const sizes = { mapSizeBytes: mapSizeBytes(file, task), disk: diskOf(task) };
  let first: { directory: string; imported: ImportResult } | undefined;
  for (const { id, directory } of task.stores) {
    const stamp = { clusterId: task.clusterId, memberId: id, formatVersion: FORMAT_VERSION };
    const log = RaftLog.open({ disk: diskOf(task), directory, stamp });
    try {
      log.bootstrap(bootstrap.entries, bootstrap.hardState, bootstrap.confState);
      const stateGeneration = log.stateGeneration + 1;
      const state = stateDirectory(directory, stateGeneration);
      if (first === undefined)
        first = { directory: state, imported: await createState(file, task, bootstrap, state, stamp) };
      else copyState({ from: first.directory, to: state, stamp, ...sizes });
      const index = bootstrap.entries.length;
      const metadata = { index, term: bootstrap.hardState.term, confState: bootstrap.confState };
      log.installSnapshot(metadata, stateGeneration, bootstrap.hardState);
    } finally {
      await log.close();
    }
  }
  return (first as { imported: ImportResult }).imported;
}

async function createState(
  file: SnapshotFile,
  task: RestoreTask,
  bootstrap: BootstrapLog,
  directory: string,
  stamp: Stamp,
): Promise<ImportResult> {
  const store = StateStore.open({ disk: lmdbDiskUnsynced, directory, stamp, mapSizeBytes: mapSizeBytes(file, task) });
  let imported: ImportResult;
  try {
    imported = await importInto(store, dataFileIn(directory), file, task);
    const members = new Members(store, 0);
    for (const { data } of bootstrap.entries) members.applyConfChange(data);
    store.setApplied(bootstrap.entries.length, bootstrap.hardState.term);
    store.commit();
  } finally {
    await store.close();
  }
  if (task.durable) {
    syncFile(dataFileIn(directory));
    syncDirectory(directory);
    syncDirectory(dirname(directory));
  }
  return imported;
}

/** Imports the file. If the task is durable, each commit is synced to `dataPath` while the next one is prepared. */
async function importInto(
  store: StateStore,
  dataPath: string,
  file: SnapshotFile,
  { bumpRevision, durable, port }: RestoreTask,
): Promise<ImportResult> {
  let doneBytes = 0;
  let reportedBytes = 0;
  const progress = (bytes: number): void => {
    doneBytes += bytes;
    if (doneBytes - reportedBytes < PROGRESS_INTERVAL_BYTES) return;
    reportedBytes = doneBytes;
    port.postMessage({ doneBytes, totalBytes: file.length } satisfies RestoreProgress);
  };
  const steps = importFromEtcd(Database.open(file), store, { keepAlarms: true, bumpRevision, progress });
  const data = await open(dataPath, 'r+');
  let syncing: Promise<void> | undefined;
  try {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (store.pendingBytes < COMMIT_BYTES_MAX && store.pendingOperations < COMMIT_OPERATIONS_MAX) continue;
      store.commit();
      await syncing;
      if (durable) syncing = syncDataAsync(data.fd);
    }
  } finally {
    // A failed sync must fail the restore, because a later one can succeed although pages are lost.
    await Promise.resolve(syncing).finally(() => data.close());
  }
}

function diskOf({ durable }: RestoreTask): Disk {
  return durable ? lmdbDisk : lmdbDiskUnsynced;
}

/** Returns the map size, allowing for a file that is larger than the new cluster's quota. */
function mapSizeBytes(file: SnapshotFile, { quotaBackendBytes }: RestoreTask): number {
  return mapSizeFor(
    quotaBackendBytes < 0 ? quotaBackendBytes : Math.max(quotaBackendBytes || QUOTA_BYTES_DEFAULT, file.length),
  );
}
