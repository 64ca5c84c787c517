/**
 * Migrates a member's files from format 1 to format 2. The formats differ in the stamp, and in the length from which a
 * key of a small table is hashed (store/tables.ts).
 *
 * The old state is only read, because any change to a tree with long keys can fail (store/page-split.ts). The new log
 * begins after the state's applied index, as after a snapshot. The index snapshot is left out; the start rebuilds it.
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

/** Writes the member's files in `from` to `to`, as a Migration does. */
export function migrateToFormat2(disk: Disk, from: string, to: string, oldStamp: Stamp): void {
  const stamp = { ...oldStamp, formatVersion: 2 };
  const oldLog = RaftLog.open({ disk, directory: from, stamp: oldStamp });
  let log: RaftLog | undefined;
  let oldState: StateStore | undefined;
  try {
    log = RaftLog.open({ disk, directory: to, stamp });
    if (!oldLog.bootstrapped) return;
    oldState = StateStore.open({
      disk,
      directory: stateDirectory(from, oldLog.stateGeneration),
      stamp: oldStamp,
      mustExist: oldLog.firstIndex() > 1,
      mapSizeBytes: mapSizeFor(0),
    });
    const { appliedIndex, appliedTerm } = oldState;
    oldLog.reconcile(appliedIndex, appliedTerm);
    const generation = log.stateGeneration + 1;
    rewriteState(disk, oldState, stateDirectory(to, generation), stamp);
    log.installSnapshot(oldLog.metadataAt(appliedIndex), generation);
    copyLog(oldLog, log, oldLog.initialState().hardState);
    if (oldLog.uncertainTerm > 0) log.setUncertainTerm(oldLog.uncertainTerm);
  } finally {
    // Every write was durable, so the files only have to be closed.
    void oldState?.close();
    void log?.abandon();
    void oldLog.abandon();
  }
}

function rewriteState(disk: Disk, source: StateStore, directory: string, stamp: Stamp): void {
  const mapSizeBytes = mapSizeFor(source.sizeBytes());
  const environment = disk.open({ what: 'state', directory, mapSizeBytes, pageBytes: source.pageBytes() });
  const target = StateStore.open({ disk, directory, stamp, mapSizeBytes, environment });
  const commitIfLarge = (): void => {
    if (target.pendingBytes >= COMMIT_BYTES_MAX) target.commit();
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
