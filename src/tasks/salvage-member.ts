/**
 * Builds a member that opens from the remaining files of a damaged one, for `snapshot save` and `member recover`.
 * Both are disposable copies.
 *
 *     the newest intact state + the entries that verifiably follow it (log-suffix.ts) ──> a state and a new log
 *
 * Invariant: the result never runs next to other members, because it may lack votes and acknowledged entries.
 */
import { join } from 'node:path';
import { FORMAT_VERSION, isStateFolder } from '../base/format.js';
import { openEnvironment } from '../member/log/log-open.js';
import { joinLogSuffix, type LogPart } from '../member/log/log-suffix.js';
import { RaftLog } from '../member/log/raft-log.js';
import { readLeadingRecords } from '../member/log/wal-file.js';
import { readLogRecord } from '../member/log/wal-record.js';
import { WAL_NAMES } from '../member/log/write-ahead-log.js';
import { bootstrapLog } from '../member/membership/bootstrap.js';
import { Members } from '../member/membership/members.js';
import { findCurrentDirectory } from '../member/migration.js';
import { type Entry, NO_MEMBER, type SnapshotMetadata } from '../member/raft/types.js';
import { writeFileDurably } from '../member/store/files.js';
import { lmdbDiskUnsynced as disk } from '../member/store/lmdb-disk.js';
import { mapSizeFor } from '../member/store/sizes.js';
import { checkStamp, decodeStamp, encodeStamp, inspectStamp, STAMP_FILE, type Stamp } from '../member/store/stamp.js';
import { stateDirectory } from '../member/store/state-directory.js';
import { StateStore } from '../member/store/state-store.js';
import { isOutOfSpace } from '../member/store/storage-error.js';
import { STAMP_KEY } from '../member/store/tables.js';
import type { FoundStamp, SalvageTask, TaskOutcome } from '../transport/tasks.js';
import { describeProblem } from './problems.js';

interface IntactState extends SnapshotMetadata {
  readonly directory: string;
}

const { files } = disk;
const EXISTING_STATE = { what: 'state', mustExist: true, mapSizeBytes: mapSizeFor(0) } as const;
const NOTHING_APPLIED = { index: 0, term: 0 };

/** Returns the stamp of a copy, if any of its files has one. Rewrites a missing or damaged file `stamp`. */
export function restoreStamp({ directory: root }: { readonly directory: string }): TaskOutcome<FoundStamp | undefined> {
  try {
    const directory = findCurrentDirectory(files, root);
    const found = unlessDamaged(() => inspectStamp(files, directory));
    if (found !== undefined) return { value: found };
    const stamp =
      unlessDamaged(() => closing(openEnvironment({ disk, directory }, true), log => log.readMeta()?.stamp)) ??
      listStates(directory).flatMap(state => unlessDamaged(() => readStateStamp(state)) ?? [])[0];
    if (stamp === undefined) return { value: undefined };
    const path = join(directory, STAMP_FILE);
    files.remove(path);
    writeFileDurably(files, path, encodeStamp(stamp));
    return { value: { ...stamp, damage: { kind: 'damaged', message: `${path} is missing or invalid`, path } } };
  } catch (error) {
    return { failure: describeProblem(error) };
  }
}

/**
 * Moves the state of `member` to `target`, and creates a log there. Returns the id of the files' owner, which is another
 * member if folders were swapped; undefined if nothing can be verified.
 */
export function salvageMember({ member, initialMembers, target }: SalvageTask): TaskOutcome<bigint | undefined> {
  try {
    const directory = findCurrentDirectory(files, member.directory);
    const found = unlessDamaged(() => inspectStamp(files, directory));
    if (found?.clusterId !== member.clusterId || found.formatVersion > FORMAT_VERSION) return { value: undefined };
    const [state] = listStates(directory)
      .flatMap(each => unlessDamaged(() => verifyState(each, found)) ?? [])
      .sort((a, b) => b.index - a.index);
    const applied = state ?? NOTHING_APPLIED;
    // A cluster's first entries are in no WAL record, and its first commit of the state comes seconds later.
    const isNew = state?.index === 0 && initialMembers.length > 0;
    const initial = { sequence: 0, entries: isNew ? bootstrapLog(initialMembers).entries : [] };
    const stored = unlessDamaged(() => readStoredEntries(directory, found, applied.index)) ?? initial;
    const records = readWalRecords(directory, found).filter(({ sequence }) => sequence > stored.sequence);
    const entries = joinLogSuffix(applied, [stored, ...records]);
    if (state === undefined && entries.length === 0) return { value: undefined };
    createMember(target, found, state, entries);
    return { value: found.memberId };
  } catch (error) {
    return { failure: describeProblem(error) };
  }
}

function listStates(directory: string): string[] {
  return files.list(directory).flatMap(name => (isStateFolder(name) ? join(directory, name) : []));
}

function readStateStamp(directory: string): Stamp | undefined {
  const bytes = closing(disk.open({ ...EXISTING_STATE, directory }), state => state.getCopy(STAMP_KEY));
  return bytes && decodeStamp(bytes, directory);
}

/** Reads every record. Returns undefined for an unfinished defragmentation or transfer, which has no stamp yet. */
function verifyState(directory: string, stamp: Stamp): IntactState | undefined {
  return closing(disk.open({ ...EXISTING_STATE, directory }), environment => {
    if (environment.get(STAMP_KEY) === undefined) return undefined;
    const store = StateStore.open({ ...EXISTING_STATE, disk, directory, stamp, environment });
    store.scanRecords({ main: 0, sub: 0 }, () => true);
    const members = new Members(store, 0).list();
    const voters = members.flatMap(({ id, isLearner }) => (isLearner ? [] : id));
    const learners = members.flatMap(({ id, isLearner }) => (isLearner ? id : []));
    const confState = { voters, learners, votersOutgoing: [], learnersNext: [], autoLeave: false };
    return { directory, index: store.appliedIndex, term: store.appliedTerm, confState };
  });
}

/** Returns the entries in LMDB, from index `from` up to the first damaged one. */
function readStoredEntries(directory: string, stamp: Stamp, from: number): LogPart | undefined {
  return closing(openEnvironment({ disk, directory }, true), log => {
    const meta = log.readMeta();
    if (meta === undefined) return undefined;
    checkStamp(stamp, meta.stamp, directory);
    const entries: Entry[] = [];
    for (let index = Math.max(from, meta.compactedIndex + 1); index <= meta.lastIndex; index += 1) {
      const entry = unlessDamaged(() => log.readEntry(index));
      if (entry === undefined) break;
      entries.push(entry);
    }
    return { sequence: meta.flushedSequence - 1, entries };
  });
}

function readWalRecords(directory: string, stamp: Stamp): LogPart[] {
  return WAL_NAMES.flatMap(name => unlessDamaged(() => readLeadingRecords(files, join(directory, name), stamp)) ?? [])
    .map(record => readLogRecord(record, 0))
    .sort((a, b) => a.sequence - b.sequence);
}

function createMember(directory: string, stamp: Stamp, state: IntactState | undefined, entries: Entry[]): void {
  const applied = state ?? NOTHING_APPLIED;
  const log = RaftLog.open({ disk, directory, stamp });
  try {
    if (state !== undefined) {
      const generation = log.stateGeneration + 1;
      files.rename(state.directory, stateDirectory(directory, generation));
      log.installSnapshot(state, generation);
    }
    log.append(entries, { term: (entries.at(-1) ?? applied).term, vote: NO_MEMBER, commit: applied.index }, true);
  } finally {
    void log.abandon();
  }
}

function closing<Store extends { close(): Promise<void> }, Result>(
  store: Store,
  use: (store: Store) => Result,
): Result {
  try {
    return use(store);
  } finally {
    void store.close();
  }
}

/** Returns undefined if a file is missing or damaged. A lack of space says nothing about the file, and is thrown. */
function unlessDamaged<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (isOutOfSpace(error)) throw error;
    return undefined;
  }
}
