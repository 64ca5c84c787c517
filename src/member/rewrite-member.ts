/**
 * Rewrites a member's files in the current format. Besides the stamp, the older formats differ in this:
 *
 *     format 1           a key of a small table is hashed only from a greater length (store/tables.ts)
 *     formats 1 and 2    LMDB synced each commit, so a data file has no durable meta (store/durable-meta.ts)
 *
 * The old environments are only read. A commit would add a durable meta, which their release does not keep current, and
 * any change to a tree with long keys can fail (store/page-split.ts). The new log begins after the state's applied index,
 * as after a snapshot. The index snapshot is left out; the start rebuilds it.
 */
import { copyLog } from './log/copy-log.js';
import { RaftLog } from './log/raft-log.js';
import { RecordWalk } from './mvcc/record-walk.js';
import type { Disk } from './store/disk.js';
import { mapSizeFor } from './store/sizes.js';
import type { Stamp } from './store/stamp.js';
import { stateDirectory } from './store/state-directory.js';
import { StateStore } from './store/state-store.js';
import { TABLES } from './store/tables.js';

/** A commit needs twice its size of free space, which must fit into the margin of host/data/migration-space.ts. */
const COMMIT_BYTES_MAX = 2 << 20;

interface MemberFiles {
  readonly directory: string;
  readonly stamp: Stamp;
}

/** Writes the files of `from` to the empty directory of `to`, where they are on disk on return. Throws StorageError. */
export function rewriteMember(disk: Disk, from: MemberFiles, to: MemberFiles): void {
  const oldLog = RaftLog.open({ ...from, disk, isReadOnly: true });
  let log: RaftLog | undefined;
  let oldState: StateStore | undefined;
  try {
    log = RaftLog.open({ ...to, disk });
    if (!oldLog.bootstrapped) return;
    oldState = openState(disk, from, oldLog);
    const appliedIndex = oldState?.appliedIndex ?? 0;
    oldLog.reconcile(appliedIndex, oldState?.appliedTerm ?? 0);
    const generation = log.stateGeneration + 1;
    if (oldState !== undefined) rewriteState(disk, oldState, stateDirectory(to.directory, generation), to.stamp);
    log.installSnapshot(oldLog.metadataAt(appliedIndex), generation);
    copyLog(oldLog, log, oldLog.initialState().hardState);
    if (oldLog.uncertainTerm > 0) log.setUncertainTerm(oldLog.uncertainTerm);
  } finally {
    // Every write was durable, so the files only have to be closed.
    void oldState?.abandon();
    void log?.abandon();
    void oldLog.abandon();
  }
}

/** Returns undefined if the state was never created, and the log still has every entry. */
function openState(disk: Disk, from: MemberFiles, log: RaftLog): StateStore | undefined {
  const directory = stateDirectory(from.directory, log.stateGeneration);
  const options = { directory, mustExist: log.firstIndex() > 1, mapSizeBytes: mapSizeFor(0) };
  const environment = disk.open({ ...options, what: 'state' });
  if (environment.entries() > 0 || options.mustExist) {
    return StateStore.open({ ...options, disk, stamp: from.stamp, environment });
  }
  void environment.close();
  return undefined;
}

function rewriteState(disk: Disk, source: StateStore, directory: string, stamp: Stamp): void {
  const mapSizeBytes = mapSizeFor(source.sizeBytes());
  const environment = disk.open({ what: 'state', directory, mapSizeBytes, pageBytes: source.pageBytes() });
  const target = StateStore.open({ disk, directory, stamp, mapSizeBytes, environment });
  const commitIfLarge = (): void => {
    if (target.pendingBytes < COMMIT_BYTES_MAX) return;
    target.commit();
    // LMDB reuses no page until then.
    target.commitSync.sync();
  };
  const copyRecord = (main: number, sub: number, tombstone: boolean, value: Uint8Array): void =>
    target.putRecord(main, sub, tombstone, value);
  try {
    for (const table of TABLES) {
      for (const [key, value] of source.list(table)) {
        target.put(table, key, value);
        commitIfLarge();
      }
    }
    const records = new RecordWalk(source, Number.POSITIVE_INFINITY);
    while (!records.step(Number.POSITIVE_INFINITY, copyRecord)) commitIfLarge();
    if (source.appliedIndex > 0) target.setApplied(source.appliedIndex, source.appliedTerm);
    target.commit();
  } finally {
    void target.close();
  }
}
