/**
 * Decisions about a log that was just opened: which compaction is the latest, the hard state after a snapshot, and
 * missing entries.
 */
import { join } from 'node:path';
import type { HardState, SnapshotMetadata } from '../raft/types.js';
import { StorageError, StorageErrorKind } from '../store/storage-error.js';
import type { LogMeta } from './log-environment.js';
import type { WalRecord } from './wal-file.js';
import { type Compaction, compactionIn } from './wal-record.js';

/** Either LMDB or the records that wait for it may know the later compaction. */
export function latestCompaction(meta: LogMeta, records: readonly WalRecord[]): Compaction {
  let latest: Compaction = { index: meta.compactedIndex, term: meta.compactedTerm };
  for (const compaction of records.map(compactionIn)) {
    if (compaction !== undefined && compaction.index > latest.index) latest = compaction;
  }
  return latest;
}

/** The hard state after a snapshot was installed. */
export function hardStateAfterSnapshot(state: HardState, { index, term }: SnapshotMetadata): HardState {
  const vote = term > state.term ? 0n : state.vote;
  return { term: Math.max(term, state.term), vote, commit: Math.max(state.commit, index) };
}

/** Returns the error for write-ahead records that do not continue the entries in LMDB. */
export function logGapError(directory: string, last: number, next: number): StorageError {
  const file = join(directory, 'log', 'data.mdb');
  const text = `${file} is older than the write-ahead files: its entries end at index ${last}, and theirs begin at ${next}`;
  return new StorageError(StorageErrorKind.Inconsistent, text);
}

/** The error of a log whose last entries are missing. */
export function lostEntriesError(directory: string, commit: number, last: number): StorageError {
  const text = `the log in ${directory} ends at index ${last}, but index ${commit} was committed: a part of it is gone`;
  return new StorageError(StorageErrorKind.Inconsistent, text);
}
