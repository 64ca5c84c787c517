/**
 * Creates the stores of a forked cluster from the state of this member. Each new member gets a copy of the state's
 * file, and a log as if it had just received a snapshot.
 *
 * All of this happens within one turn, so nothing is written to the file while it is copied.
 */
import { FORMAT_VERSION } from '../../base/format.js';
import { copyLog } from '../log/copy-log.js';
import { RaftLog } from '../log/raft-log.js';
import type { IndexSnapshot } from '../mvcc/index-snapshot.js';
import { NO_MEMBER, type SnapshotMetadata } from '../raft/types.js';
import { copyState } from '../store/copy-state.js';
import type { Disk } from '../store/disk.js';
import { IndexSnapshotFile } from '../store/index-snapshot-file.js';
import { stateDirectory } from '../store/state-directory.js';
import { StateStore, type StateStoreOptions } from '../store/state-store.js';

export interface ForkOptions {
  /** The directory of the state, which must have no uncommitted changes. */
  readonly from: string;
  /** The index, term and configuration of the state. */
  readonly metadata: SnapshotMetadata;
  /** A snapshot of the current key index; undefined if the state is too small to need one. */
  readonly indexSnapshot: IndexSnapshot | undefined;
  /** For members that are rebuilt within this cluster: the term in which they start, and the log to copy. */
  readonly rebuilt?: { readonly term: number; readonly log: RaftLog } | undefined;
  readonly clusterId: bigint;
  readonly members: readonly { readonly id: bigint; readonly directory: string }[];
  readonly mapSizeBytes: number;
  readonly disk: Disk;
}

/** Throws StorageError, and errors of the operating system. */
export function forkState({
  from,
  metadata,
  indexSnapshot,
  rebuilt,
  clusterId,
  members,
  mapSizeBytes,
  disk,
}: ForkOptions): void {
  let source = from;
  for (const { id: memberId, directory } of members) {
    const stamp = { clusterId, memberId, formatVersion: FORMAT_VERSION };
    const log = RaftLog.open({ disk, directory, stamp });
    try {
      const generation = log.stateGeneration + 1;
      const to = stateDirectory(directory, generation);
      copyState({ from: source, to, stamp, mapSizeBytes, disk });
      if (source === from && indexSnapshot !== undefined)
        addIndexSnapshot({ disk, directory: to, stamp, mapSizeBytes }, indexSnapshot);
      source = to;
      log.installSnapshot(metadata, generation, { term: metadata.term, vote: NO_MEMBER, commit: metadata.index });
      if (rebuilt === undefined) continue;
      // The source may have entered a later term since the caller chose one.
      const term = Math.max(rebuilt.term, rebuilt.log.initialState().hardState.term);
      // The member may have voted in that term, so it must not vote again.
      copyLog(rebuilt.log, log, { term, vote: memberId });
    } finally {
      void log.close();
    }
  }
}

/** Adds the index snapshot, so that the new members start without reading every record. */
function addIndexSnapshot(options: StateStoreOptions, indexSnapshot: IndexSnapshot): void {
  const file = new IndexSnapshotFile(options.disk.files, options.directory);
  for (let chunk = indexSnapshot.next(); chunk !== undefined; chunk = indexSnapshot.next()) file.write(chunk);
  const store = StateStore.open(options);
  try {
    store.setIndexSnapshot(file.finish(indexSnapshot.revision));
    store.commit();
  } finally {
    void store.close();
  }
}
