/**
 * The Raft log and hard state of one member: a write-ahead log (WAL) in front of LMDB, the newest entries in memory.
 *
 *   append ──> WAL file ──────────> memory ──later, in batches──> LMDB
 *              one record, one sync                              synced in the background
 *                     └─ reused only after LMDB durably holds its records ─┘
 *
 * Durability on return:
 *   - append(): its entries and the commit index, atomically, in one record. Without entries and with mustSync false
 *     nothing is written: a hard state in which only `commit` changed is included in the next write.
 *   - defer(): nothing yet. Its entries are written by writeDeferred(), or before any other write.
 *   - setConfState(), bootstrap(), installSnapshot(): their arguments.
 *   - compact(): nothing yet; the next write includes it. Until then a crash may bring compacted entries back, which is
 *     harmless.
 *   - a snapshot: first the new state directory is completed and synced (state transfer), then installSnapshot()
 *     references it in the same transaction that empties the log, moves the commit index and stores the configuration.
 *     A crash before that leaves the old state and the old log, a crash after it the new state and the empty log.
 *   - the state store's applied index may be ahead of the commit index stored here, which may lag. reconcile() raises
 *     the commit index at startup, because every applied entry was committed.
 *
 * A new term, vote or configuration is followed by another record before the call returns. An unreadable last record
 * can therefore only cost entries of a term that is on disk, and a leader replaces those (raft/uncertain-log.ts).
 * The only voter has no leader that could, so it marks each record as complete (wal-file.ts), and does not open
 * without a marked one. On a disk that is not synced it marks none, because a mark could reach the disk first.
 *
 * Invariants: the entries from firstIndex() to lastIndex() have no gaps, and each is in memory or in LMDB
 * (log-tail.ts). Nothing at or below the commit index is ever replaced. After an error in a write, the log rejects all
 * further writes. Moves to LMDB wait for free disk space as long as the WAL files have capacity left.
 */

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { assert } from '../../base/assert.js';
import {
  type ConfState,
  type Entry,
  entryBytes,
  type HardState,
  type LogStorage,
  type Proposal,
  type SnapshotMetadata,
} from '../raft/types.js';
import type { RequiredFile } from '../store/disk.js';
import { STAMP_FILE, type Stamp } from '../store/stamp.js';
import { asStorageError, damagedFile, isOutOfSpace, StorageError, StorageErrorKind } from '../store/storage-error.js';
import type { ConfStateHistory } from './conf-state-history.js';
import { confStateAt, confStatesFrom, confStatesUpTo, withConfState } from './conf-state-history.js';
import { Scratch } from './log-codec.js';
import type { LogEnvironment, LogMeta } from './log-environment.js';
import {
  latestCompaction,
  logGapError,
  lostEntriesError,
  type OpenedLog,
  openLog,
  type RaftLogOptions,
} from './log-open.js';
import { LogTail } from './log-tail.js';
import { UncertainTermFile } from './uncertain-term.js';
import { WAL_RECORD_HEADER_BYTES } from './wal-file.js';
import {
  type LogRecord,
  loggedEntryBytes,
  logRecordBytes,
  RECORD_PARTS_BYTES,
  readLogRecord,
  writeConfStateRecord,
  writeLogRecord,
} from './wal-record.js';
import type { WriteAheadLog } from './write-ahead-log.js';

export type { RaftLogOptions } from './log-open.js';

const CACHE_BYTES_DEFAULT = 16 << 20;
const SCRATCH_BYTES = 64 << 10;
/** The size of two of the largest requests allowed by default, or of ten with 400 KB. */
const SCRATCH_KEEP_BYTES = 4 << 20;
/** Above this size a write's duration depends mostly on its bytes, so saving its fsync gains nothing. */
const DEFERRED_BYTES_MAX = 512 << 10;
/** Default for the maximum number of entries per move. */
const MOVE_ENTRIES_MAX_DEFAULT = 1024;
const MOVE_BYTES_MAX = 1 << 20;
const REMOVE_ENTRIES_MAX = 1024;
const MOVE_FROM_RATIO = 0.5;
/** Large entries wait longer, so that the whole full file precedes the retained tail and none has to be moved. */
const MOVE_LARGE_FROM_RATIO = 0.8;
/** This many bytes at the end of the log are retained for followers, however large the entries are. */
const RETAINED_TAIL_BYTES = 8 << 20;
/** Smaller entries cost little in LMDB, and searching for them would take long. */
const LARGE_ENTRY_BYTES_MIN = 4 << 10;
/** After this time without writes, the log is moved to LMDB. */
const IDLE_MS = 1000;
/** After this time without writes, the WAL files shrink to their initial size. */
const SHRINK_AFTER_MS = 30_000;
/**
 * Space in a WAL file that is reserved for writes that cannot wait: hundreds of votes, and new leaders' first entries.
 */
const WAL_RESERVE_BYTES = 16 << 10;
/** How long an answer of the space policy stays valid. */
const SPACE_CHECK_INTERVAL_MS = 100;
/** The WAL files grow only if clients may add this much, so they stay small on a small disk. */
const GROWTH_ADMISSIBLE_BYTES_MIN = 16 << 20;
/** On a full disk, clients may write this much to the WAL between two moves, for deletions. Every member has that space. */
const BYTES_WHILE_FULL_MAX = 48 << 10;

export class RaftLog implements LogStorage {
  readonly stamp: Stamp;
  /** The WAL file whose last record was unreadable at this open, if any. */
  readonly uncertainFile: string | undefined;
  /** Whether this open has created the log. */
  readonly isNew: boolean;
  readonly #directory: string;
  readonly #isDurable: boolean;
  readonly #isReadOnly: boolean;
  readonly #uncertainTerm: UncertainTermFile;
  readonly #environment: LogEnvironment;
  readonly #wal: WriteAheadLog;
  readonly #moveEntriesMax: number;
  readonly #walReserveBytes: number;
  readonly #scratch = new Scratch(SCRATCH_BYTES);
  readonly #tail: LogTail;
  #hardState: HardState;
  /** Whether the hard state has changed since the last write. */
  #hardStateDirty = false;
  /** The last entries of the log that are not in a WAL record yet, and their size in such a record. */
  #deferred: Entry[] = [];
  #deferredBytes = 0;
  #confStates: ConfStateHistory;
  #compactedTerm: number;
  /** Whether the latest compaction has not been written yet. */
  #compactionDirty = false;
  #stateGeneration: number;
  #bootstrapped: boolean;
  /** LMDB has no entry below this index. Entries from here up to the compacted index are garbage. */
  #presentFirst: number;
  /** LMDB has no entry from this index on. Entries between movedIndex and here were replaced. */
  #presentEnd: number;
  /** Whether the next move must be that of a switch to another state, for which space is reserved. */
  #isSwitchReserved = false;
  /** The last answer of the space policy, and its time. Until the first, the disk is neither full nor has space to grow. */
  #admissibleBytes = 1;
  #spaceCheckedMs = Number.NEGATIVE_INFINITY;
  /** Whether a move has run out of space since that answer. */
  #areMovesBlocked = false;
  /** The bytes written to the WAL since the disk became full, or since the last move. */
  #bytesWhileFull = 0;
  /** LMDB durably has the WAL records before this sequence. */
  #durableSequence: number;
  #activitySequence = 0;
  #activityMs = 0;
  #state: 'open' | 'failed' | 'closed' = 'open';

  /**
   * Opens or creates the log in `directory`. Throws StorageError with a message for the operator: `otherCluster`,
   * `otherMember`, `format`, `inconsistent` (parts are missing), `corrupt`, `io`.
   */
  static open(options: RaftLogOptions): RaftLog {
    const opened = openLog(options);
    try {
      return new RaftLog(options, opened);
    } catch (error) {
      opened.wal.close();
      void opened.environment.close();
      throw asStorageError(error, `cannot open the log in ${options.directory}`);
    }
  }

  private constructor(options: RaftLogOptions, { environment, meta, recovered, wal, isNew, createdWal }: OpenedLog) {
    this.isNew = isNew;
    this.stamp = meta.stamp;
    this.uncertainFile = recovered.uncertainFile;
    this.#directory = options.directory;
    this.#isDurable = options.disk.durable;
    this.#isReadOnly = options.isReadOnly === true;
    this.#environment = environment;
    this.#wal = wal;
    this.#moveEntriesMax = options.moveEntriesMax ?? MOVE_ENTRIES_MAX_DEFAULT;
    this.#walReserveBytes = Math.min(WAL_RESERVE_BYTES, (options.walFileBytes ?? Number.POSITIVE_INFINITY) / 4);
    this.#hardState = meta.hardState;
    this.#confStates = meta.confStates;
    this.#stateGeneration = meta.stateGeneration;
    this.#bootstrapped = meta.bootstrapped;
    this.#durableSequence = meta.flushedSequence;
    this.#presentEnd = meta.lastIndex + 1;
    this.#presentFirst = environment.presentIndexes(0, Number.MAX_SAFE_INTEGER, 1)[0] ?? this.#presentEnd;
    const compaction = latestCompaction(meta, recovered.records);
    this.#compactedTerm = compaction.term;
    this.#tail = new LogTail(compaction.index, meta.lastIndex, options.cacheBytesMax ?? CACHE_BYTES_DEFAULT);
    for (const record of recovered.records) this.#replay(readLogRecord(record, compaction.index));
    this.#confStates = confStatesFrom(this.#confStates, compaction.index);
    const { term, commit } = this.#hardState;
    if (commit > this.lastIndex()) throw lostEntriesError(options.directory, commit, this.lastIndex());
    if (recovered.uncertainFile !== undefined && recovered.isTruncated && this.#isSoleVoter) {
      throw damagedFile(recovered.uncertainFile, 'it is truncated, and its last records may be missing');
    }
    // Later records and moves build on the last record, and must not outlive it.
    wal.rewriteLastRecord(recovered);
    this.#uncertainTerm = new UncertainTermFile(options.disk.files, options.directory, term);
    // This must precede start(), after which no open examines the unreadable record again.
    if (recovered.uncertainFile !== undefined) this.#uncertainTerm.write(term);
    else if (this.uncertainTerm > 0 && (this.term(commit) ?? 0) > this.uncertainTerm) this.#uncertainTerm.remove();
    if (this.#isReadOnly) return;
    this.#freeOtherFile();
    wal.start(createdWal);
  }

  // Reading: LogStorage.

  initialState(): { readonly hardState: HardState; readonly confState: ConfState } {
    return { hardState: this.#hardState, confState: confStateAt(this.#confStates, this.lastIndex()) };
  }

  firstIndex(): number {
    return this.#tail.firstIndex;
  }

  lastIndex(): number {
    return this.#tail.lastIndex;
  }

  term(index: number): number | undefined {
    const compactedIndex = this.#tail.firstIndex - 1;
    if (index === compactedIndex) return this.#compactedTerm;
    if (index < compactedIndex || index > this.#tail.lastIndex) return undefined;
    const known = this.#tail.terms.at(index);
    if (known !== undefined) return known;
    const { term } = this.#environment.readEntry(index);
    this.#tail.terms.learn(index, term);
    return term;
  }

  entries(lo: number, hi: number, bytesMax: number, atLeast: 0 | 1 = 1): Entry[] {
    assert(lo >= this.firstIndex() && lo < hi && hi <= this.lastIndex() + 1, 'log read out of bounds', { lo, hi });
    const found: Entry[] = [];
    let bytes = 0;
    for (let index = lo; index < hi; index += 1) {
      const space = found.length < atLeast ? Number.POSITIVE_INFINITY : bytesMax - bytes;
      const entry = this.#tail.cached(index) ?? this.#environment.readEntryUpTo(index, space);
      if (entry === undefined || entryBytes(entry) > space) break;
      bytes += entryBytes(entry);
      found.push(entry);
    }
    return found;
  }

  snapshotMetadata(): SnapshotMetadata {
    return this.metadataAt(this.firstIndex() - 1);
  }

  /** The term and configuration at an applied index in [firstIndex() - 1, lastIndex()]. */
  metadataAt(index: number): SnapshotMetadata {
    const term = this.term(index);
    assert(term !== undefined, 'no term for this index', { index, first: this.firstIndex(), last: this.lastIndex() });
    return { index, term, confState: confStateAt(this.#confStates, index) };
  }

  /** The generation of the `state-<n>` directory that belongs to this log. */
  get stateGeneration(): number {
    return this.#stateGeneration;
  }

  /**
   * False until bootstrap(), the first append() or installSnapshot(). Until then the member has acknowledged nothing.
   */
  get bootstrapped(): boolean {
    return this.#bootstrapped;
  }

  /** The log may have lost acknowledged entries of terms up to this one (raft/uncertain-log.ts); 0 for none. */
  get uncertainTerm(): number {
    return this.#uncertainTerm.term;
  }

  /** The files that the next open needs, besides the log's environment. */
  get requiredFiles(): RequiredFile[] {
    const stamp = { path: join(this.#directory, STAMP_FILE), isOpen: false };
    return [...this.#wal.requiredFiles, stamp, ...this.#uncertainTerm.requiredFiles];
  }

  /** The size of the log's environment on disk, without the two WAL files. */
  sizeBytes(): number {
    return this.#environment.sizeBytes();
  }

  /**
   * Returns how many of `entries`, from the first on, fit in the next append in addition to `pending`. Entries that
   * Raft does not accept count as lost and are sent again, so a full disk never makes an append fail.
   */
  countAppendable(pending: readonly Proposal[], entries: readonly Proposal[]): number {
    const pendingBytes = recordedBytes(pending);
    const totalBytes = pendingBytes + recordedBytes(entries);
    if (this.#deferredBytes + totalBytes <= this.#walSpaceBytes) return entries.length;
    this.writeDeferred();
    if (this.#hasSpaceFor(pending, entries, totalBytes)) return entries.length;
    let bytes = this.#walSpaceBytes - pendingBytes;
    const end = entries.findIndex(({ data }) => {
      bytes -= loggedEntryBytes(data.length);
      return data.length > 0 && bytes < 0;
    });
    return end === -1 ? entries.length : end;
  }

  // Writing.

  /** Writes the first content of a new cluster's member in one step. Durable on return. */
  bootstrap(entries: readonly Entry[], hardState: HardState, confState: ConfState): void {
    this.#checkUsable();
    assert(!this.#bootstrapped, 'log bootstrapped twice');
    this.#checkEntries(entries);
    this.#failOnError(() => {
      this.#tail.acceptUnrecorded(entries);
      this.#hardState = hardState;
      this.#confStates = [{ index: 0, confState }];
      this.#bootstrapped = true;
      this.#moveDurably(entries.length);
    });
  }

  /**
   * Appends entries, replacing those from the first one's index on, and stores the hard state. Durable on return,
   * except that nothing is written without entries and with `mustSync` false. Entries are kept without a copy, so their
   * data must not change. A StorageError is fatal.
   */
  append(entries: readonly Entry[], hardState: HardState | undefined, mustSync: boolean): void {
    this.#checkUsable();
    this.#checkEntries(entries);
    if (entries.length === 0 && !mustSync) {
      if (hardState !== undefined) this.#setHardState(hardState);
      return;
    }
    // Entries that were too many to defer still share the fsync of the deferred ones.
    const continuesDeferred = this.#deferred.length > 0 && this.defer(entries, hardState, 2 * DEFERRED_BYTES_MAX);
    this.writeDeferred();
    if (continuesDeferred) return;
    if (hardState !== undefined && this.#changesTermOrVote(hardState)) {
      this.#write([], { ...hardState, commit: this.#hardState.commit });
    }
    this.#write(entries, hardState);
  }

  /** Stores {@link uncertainTerm}. Durable on return. A StorageError is fatal. */
  setUncertainTerm(term: number): void {
    this.#checkUsable();
    this.#failOnError(() => this.#uncertainTerm.write(term));
  }

  /**
   * Like append(), but only in memory. Returns false, and does nothing, unless the entries continue the log in the same
   * term, are few, and fit in the current WAL file.
   */
  defer(entries: readonly Entry[], hardState: HardState | undefined, bytesMax = DEFERRED_BYTES_MAX): boolean {
    this.#checkUsable();
    this.#checkEntries(entries);
    const bytes = this.#deferredBytes + recordedBytes(entries);
    const hasSpace = this.#mayGrow && bytes <= bytesMax && this.#wal.hasSpaceFor(bytes + RECORD_PARTS_BYTES);
    const continues = entries.length > 0 ? entries[0]!.index > this.lastIndex() : this.#deferred.length > 0;
    if (!hasSpace || !continues || this.#changesTermOrVote(hardState ?? this.#hardState)) return false;
    this.#tail.acceptUnrecorded(entries);
    this.#deferred.push(...entries);
    this.#deferredBytes = bytes;
    if (hardState !== undefined) this.#setHardState(hardState);
    return true;
  }

  /** Whether the last entries are only in memory. */
  get hasDeferred(): boolean {
    return this.#deferred.length > 0;
  }

  /** Makes the deferred entries durable, if there are any. A StorageError is fatal. */
  writeDeferred(): void {
    this.#checkUsable();
    const entries = this.#deferred;
    if (entries.length === 0) return;
    this.#deferred = [];
    this.#deferredBytes = 0;
    this.#write(entries, undefined);
  }

  /**
   * Stores the configuration that entry `index` has created. To be called before the state commits that index. Durable
   * on return. Writes nothing if the configuration is unchanged, as after the entries of a bootstrap.
   */
  setConfState(confState: ConfState, index: number): void {
    this.#checkUsable();
    assert(index <= this.lastIndex(), 'configuration of an entry that is not in the log', { index });
    this.writeDeferred();
    if (isDeepStrictEqual(confState, confStateAt(this.#confStates, index))) return;
    const scratch = this.#beginRecord();
    const type = writeConfStateRecord(scratch, { index, confState });
    this.#failOnError(() => {
      this.#makeSpace(scratch.length - WAL_RECORD_HEADER_BYTES);
      this.#writeRecord(type, []);
    });
    this.#confStates = withConfState(this.#confStates, { index, confState });
    this.#write([], this.#hardState);
  }

  /**
   * Compacts the log up to and including `toIndex`. The state store must have committed that index durably, because a
   * replay starts after it. Later moves free the space.
   */
  compact(toIndex: number): void {
    this.#checkUsable();
    if (toIndex < this.firstIndex()) return;
    const term = this.term(toIndex);
    assert(term !== undefined && toIndex <= this.#hardState.commit, 'compaction beyond the commit index', { toIndex });
    this.#compactedTerm = term;
    this.#compactionDirty = true;
    this.#confStates = confStatesFrom(this.#confStates, toIndex);
    this.#tail.compact(toIndex);
  }

  /**
   * The index up to which large entries fill a WAL file. Compacting the log up to there saves writing them to LMDB.
   * Undefined if there are none.
   */
  get largeEntriesIndex(): number | undefined {
    if (!this.#isMoveDue || !this.#hasLargeEntries) return undefined;
    const index = this.#tail.indexBefore(RETAINED_TAIL_BYTES);
    return index >= this.firstIndex() ? index : undefined;
  }

  /**
   * Starts the log again after a snapshot whose state is complete and synced in `state-<stateGeneration>`. `hardState`
   * is that of the same Ready, and its term and vote are stored in the same transaction. The commit index becomes the
   * snapshot's index; pass a higher one to append(), with its entries. Durable and atomic. A StorageError is fatal.
   */
  installSnapshot(metadata: SnapshotMetadata, stateGeneration: number, hardState?: HardState): void {
    this.#checkUsable();
    const { index, term, confState } = metadata;
    const { commit } = this.#hardState;
    assert(index >= commit, 'snapshot is older than the commit index', { index, commit });
    assert(stateGeneration !== this.#stateGeneration, 'a snapshot has a new directory', { stateGeneration });
    this.writeDeferred();
    this.#failOnError(() => {
      this.#tail.restart(index);
      this.#compactedTerm = term;
      this.#confStates = [{ index, confState }];
      this.#stateGeneration = stateGeneration;
      this.#hardState = hardStateAfterSnapshot(hardState ?? this.#hardState, metadata);
      this.#bootstrapped = true;
      this.#moveDurably(0);
    });
  }

  /**
   * Switches to a complete, synced copy of the state in `state-<stateGeneration>`. Durable and atomic. A StorageError is
   * fatal, so call reserveSwitch() first.
   */
  switchState(stateGeneration: number): void {
    this.#checkUsable();
    assert(stateGeneration !== this.#stateGeneration, 'the state moves to another directory', { stateGeneration });
    this.#failOnError(() => {
      this.#stateGeneration = stateGeneration;
      this.#moveDurably(0);
    });
  }

  /**
   * Matches the log to the state store. To be called once, when both are open and before the Raft core starts. Raises
   * the commit index to what was applied, and drops the configurations of entries that will be applied again. Returns
   * the configuration at `appliedIndex`. Throws StorageError `inconsistent` if log and state do not belong together.
   */
  reconcile(appliedIndex: number, appliedTerm: number): ConfState {
    this.#checkUsable();
    const term = this.term(appliedIndex);
    if (term === undefined || (appliedTerm !== term && appliedIndex > 0)) {
      throw new StorageError(
        StorageErrorKind.Inconsistent,
        `in ${this.#directory}, the state (applied to index ${appliedIndex}, term ${appliedTerm}) does not belong to ` +
          `the log (indexes ${this.firstIndex()} to ${this.lastIndex()}${term === undefined ? '' : `, there of term ${term}`})`,
      );
    }
    if (appliedIndex > this.#hardState.commit) this.#setHardState({ ...this.#hardState, commit: appliedIndex });
    this.#confStates = confStatesUpTo(this.#confStates, appliedIndex);
    return confStateAt(this.#confStates, appliedIndex);
  }

  /**
   * Reserves the disk space for a switchState() or installSnapshot() before the next flushIfDue(). Throws StorageError
   * `mapFull` or `noSpace`, after which the log can still be used.
   */
  reserveSwitch(snapshotIndex = this.#tail.movedIndex): void {
    const garbage = Math.min(this.#presentEnd - this.#presentFirst, REMOVE_ENTRIES_MAX);
    const replaced = this.#presentEnd - 1 - snapshotIndex;
    this.#environment.reserve([], Math.max(0, garbage) + Math.max(0, replaced));
    this.#isSwitchReserved = true;
  }

  // Maintenance.

  /**
   * Performs one bounded step of maintenance that is due, and continues the sync of earlier moves. Returns whether there
   * was such a step. `nowMs` is on any monotonic clock. Throws like append().
   *
   *   - If one WAL file is full and the other half full, moves records to free the first. (Under load, most of its
   *     entries are usually compacted by then and need not be moved.)
   *   - If the log was idle for a second, moves the entries that are only in memory.
   *   - If there is much garbage in LMDB, removes some.
   *   - If the log was idle for half a minute, moves everything and shrinks the WAL files.
   *   - If the current file is filling up and the other one is short, extends that one by `stepScale` steps.
   *
   * Work that does not fit on the disk is postponed.
   */
  flushIfDue(nowMs: number, stepScale = 1): boolean {
    this.#checkUsable();
    const hasWorked = this.#maintain(nowMs, stepScale);
    this.#failOnError(() => this.#environment.commitSync.advance());
    return hasWorked;
  }

  #maintain(nowMs: number, stepScale: number): boolean {
    this.#isSwitchReserved = false;
    if (nowMs - this.#spaceCheckedMs >= SPACE_CHECK_INTERVAL_MS) {
      if (this.#admissibleBytes > 0) this.#bytesWhileFull = 0;
      this.#admissibleBytes = this.#environment.admissibleBytes();
      this.#spaceCheckedMs = nowMs;
      this.#areMovesBlocked = false;
    }
    if (this.#areMovesBlocked) return false;
    if (this.#activitySequence !== this.#wal.nextSequence) {
      this.#activitySequence = this.#wal.nextSequence;
      this.#activityMs = nowMs;
    }
    const garbage = this.#garbage;
    const isLongIdle = nowMs - this.#activityMs >= SHRINK_AFTER_MS && this.#deferred.length === 0;
    if (this.#wal.waitsForMove && !isLongIdle) {
      // Under load the other file is rarely free. If it stayed short, every entry would be moved before its compaction.
      if (!this.#isMoveDue) return this.#mayGrow && this.#failOnError(() => this.#wal.growIfDue(stepScale));
      const flushesSome = this.#tail.waiting.countUpTo(this.firstIndex() - 1) > 0;
      return this.#tryMove(() => (flushesSome ? this.#move(0, 0) : this.#moveBatch()));
    }
    const idle = nowMs - this.#activityMs >= IDLE_MS;
    if (idle && (this.#tail.waiting.length > 0 || this.#hardStateDirty || garbage > 0)) {
      return this.#tryMove(() => this.#moveBatch());
    }
    if (garbage >= REMOVE_ENTRIES_MAX) return this.#tryMove(() => this.#move(0, 0));
    // When disk space is low, the next writes depend on the files' current capacity.
    if (!this.#mayGrow) return false;
    return this.#failOnError(() => (isLongIdle ? this.#shrinkWal() : this.#wal.growIfDue(stepScale)));
  }

  /**
   * Whether the WAL files are filling up while there is no space to move their records. Client writes must then be
   * rejected.
   */
  get isBackedUp(): boolean {
    if (this.#admissibleBytes <= 0) return this.#bytesWhileFull >= BYTES_WHILE_FULL_MAX;
    return this.#areMovesBlocked && this.#wal.waitsForMove;
  }

  /** Moves everything to LMDB, as far as it fits, and shrinks the WAL files. A StorageError is fatal. */
  flush(): void {
    this.writeDeferred();
    while (this.#tail.waiting.length > 0 || this.#hardStateDirty) {
      if (!this.#tryMove(() => this.#moveBatch())) break;
    }
    this.#failOnError(() => this.#shrinkWal());
  }

  /** Flushes and closes the log. After a failure it is only closed. */
  async close(): Promise<void> {
    try {
      if (this.#state === 'open') this.flush();
    } finally {
      await this.abandon();
    }
  }

  /** Closes the files without writing anything, as a crash would. Has no effect a second time. */
  async abandon(): Promise<void> {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#wal.close();
    await this.#environment.close();
  }

  // Records.

  #write(entries: readonly Entry[], hardState: HardState | undefined): void {
    const stored = hardState ?? (this.#hardStateDirty ? this.#hardState : undefined);
    if (entries.length === 0 && stored === undefined) return;
    this.#failOnError(() => this.#appendRecord(entries, stored));
    if (hardState !== undefined) this.#hardState = hardState;
    this.#hardStateDirty = false;
    this.#bootstrapped = true;
    this.#tail.shrink(this.#hardState.commit);
  }

  #appendRecord(entries: readonly Entry[], hardState: HardState | undefined): void {
    const index = this.firstIndex() - 1;
    const compaction = this.#compactionDirty ? { index, term: this.#compactedTerm } : undefined;
    const write = { compaction, hardState, entries };
    const payloadBytes = logRecordBytes(write);
    if (!this.#wal.fits(payloadBytes)) {
      this.#appendToEnvironment(entries, hardState);
      return;
    }
    this.#makeSpace(payloadBytes);
    const type = writeLogRecord(this.#beginRecord(), write);
    this.#writeRecord(type, entries);
    this.#compactionDirty = false;
  }

  /** Writes entries that are larger than a WAL file to LMDB at once, in one transaction. */
  #appendToEnvironment(entries: readonly Entry[], hardState: HardState | undefined): void {
    while (this.#tail.waiting.length > 0) this.#moveBatch();
    this.#tail.acceptUnrecorded(entries);
    if (hardState !== undefined) this.#hardState = hardState;
    this.#bootstrapped = true;
    this.#moveDurably(entries.length);
  }

  /**
   * Returns whether entries of this size fit. If so, the space is reserved until the next append, by moving records to
   * LMDB now if necessary.
   */
  #hasSpaceFor(pending: readonly Proposal[], entries: readonly Proposal[], bytes: number): boolean {
    const mayMove = () => this.#tail.waiting.length > 0 || this.#wal.waitsForMove;
    while (bytes > this.#walSpaceBytes) {
      if (this.#areMovesBlocked || this.#isSwitchReserved) return false;
      if (mayMove()) this.#tryMove(() => this.#moveBatch());
      else return this.#tryMove(() => this.#environment.reserve([...pending, ...entries], this.#garbage));
    }
    return true;
  }

  /** The bytes of entries that the WAL can take without a move to LMDB, and so without free disk space. */
  get #walSpaceBytes(): number {
    return this.#wal.payloadBytesMax - this.#walReserveBytes;
  }

  get #mayGrow(): boolean {
    return this.#admissibleBytes >= GROWTH_ADMISSIBLE_BYTES_MIN;
  }

  #makeSpace(payloadBytes: number): void {
    if (!this.#wal.hasSpaceFor(payloadBytes)) this.#freeOtherFile();
  }

  /** Lets the WAL reuse its other file. Blocks only if the moves or their sync have fallen behind. */
  #freeOtherFile(): void {
    while (this.#wal.waitsForMove) this.#moveBatch();
    if (this.#wal.otherLastSequence >= this.#durableSequence) this.#environment.commitSync.sync();
  }

  #shrinkWal(): boolean {
    this.#environment.commitSync.sync();
    return this.#wal.shrink();
  }

  #beginRecord(): Scratch {
    this.#scratch.shrinkTo(SCRATCH_KEEP_BYTES);
    this.#scratch.length = WAL_RECORD_HEADER_BYTES;
    if (this.#scratch.gaps.length > 0) this.#scratch.gaps = [];
    return this.#scratch;
  }

  #writeRecord(type: number, entries: readonly Entry[]): void {
    this.#bytesWhileFull += this.#scratch.length;
    const sequence = this.#wal.append(this.#scratch, type);
    if (this.#isDurable && this.#isSoleVoter) this.#wal.markComplete();
    this.#tail.accept(entries, sequence);
  }

  /** Whether this member commits entries without any other, in the configuration that it has applied last. */
  get #isSoleVoter(): boolean {
    const { voters, votersOutgoing } = this.#confStates.at(-1)!.confState;
    return voters.length === 1 && voters[0] === this.stamp.memberId && votersOutgoing.length === 0;
  }

  #replay({ sequence, hardState, entries, confState }: LogRecord): void {
    if (hardState !== undefined) {
      this.#hardState = { ...hardState, commit: Math.max(hardState.commit, this.#hardState.commit) };
    }
    const first = entries[0]?.index ?? 0;
    if (first > this.lastIndex() + 1) throw logGapError(this.#directory, this.lastIndex(), first);
    this.#tail.accept(entries, sequence);
    if (confState !== undefined) this.#confStates = withConfState(this.#confStates, confState);
    this.#bootstrapped = true;
  }

  // Moving.

  /** The number of indexes that a move may remove. */
  get #garbage(): number {
    return Math.min(this.firstIndex(), this.#presentEnd) - this.#presentFirst;
  }

  get #isMoveDue(): boolean {
    return (
      this.#wal.waitsForMove && this.#wal.fillRatio >= (this.#hasLargeEntries ? MOVE_LARGE_FROM_RATIO : MOVE_FROM_RATIO)
    );
  }

  get #hasLargeEntries(): boolean {
    return this.#tail.meanBytes >= LARGE_ENTRY_BYTES_MIN;
  }

  #moveBatch(): void {
    this.#move(this.#moveEntriesMax, MOVE_BYTES_MAX);
  }

  /** Stores a change that is in no WAL record. Later records build on it, so it must be durable first. */
  #moveDurably(entries: number): void {
    this.#move(entries, Number.MAX_SAFE_INTEGER);
    this.#environment.commitSync.sync();
  }

  /** One transaction: moves entries to LMDB, removes replaced entries and garbage, and updates everything else. */
  #move(entriesMax: number, bytesMax: number): void {
    // The hard state that is stored with the move may mark the deferred entries as committed.
    this.writeDeferred();
    const environment = this.#environment;
    const { entries, lastIndex } = this.#tail.nextBatch(entriesMax, bytesMax);
    const garbage = environment.presentIndexes(this.#presentFirst, this.firstIndex(), REMOVE_ENTRIES_MAX);
    const replaced = environment.presentIndexes(
      Math.max(this.#tail.movedIndex + 1, this.firstIndex()),
      this.#presentEnd,
      Number.MAX_SAFE_INTEGER,
    );
    const flushed = this.#tail.waiting.countUpTo(lastIndex);
    const flushedSequence = this.#tail.waiting.sequenceAt(flushed) ?? this.#wal.nextSequence;
    environment.commit(this.#metaWith(flushedSequence, lastIndex), {
      remove: garbage.concat(replaced),
      append: entries,
    });

    this.#tail.setMoved(lastIndex, flushed);
    this.#tail.shrink(this.#hardState.commit);
    this.#wal.setFlushed(flushedSequence);
    environment.commitSync.whenDurable(() => {
      this.#durableSequence = flushedSequence;
    });
    this.#presentEnd = entries.length > 0 ? lastIndex + 1 : Math.min(this.#presentEnd, lastIndex + 1);
    const allGarbageGone = garbage.length < REMOVE_ENTRIES_MAX;
    this.#presentFirst = allGarbageGone ? this.firstIndex() : garbage[garbage.length - 1]! + 1;
    this.#hardStateDirty = false;
    this.#compactionDirty = false;
    this.#isSwitchReserved = false;
    this.#bytesWhileFull = 0;
  }

  #metaWith(flushedSequence: number, lastIndex: number): LogMeta {
    return {
      stamp: this.stamp,
      flushedSequence,
      compactedIndex: this.firstIndex() - 1,
      compactedTerm: this.#compactedTerm,
      lastIndex,
      stateGeneration: this.#stateGeneration,
      bootstrapped: this.#bootstrapped,
      hardState: this.#hardState,
      confStates: this.#confStates,
    };
  }

  /** Attempts a move that can be postponed. Returns false if there is no space for it. */
  #tryMove(move: () => void): boolean {
    return this.#failOnError(() => {
      try {
        move();
        return true;
      } catch (error) {
        // A lack of space leaves the environment unchanged.
        if (!isOutOfSpace(error)) throw error;
        this.#areMovesBlocked = true;
        return false;
      }
    });
  }

  // Checks.

  #changesTermOrVote({ term, vote }: HardState): boolean {
    return term !== this.#hardState.term || vote !== this.#hardState.vote;
  }

  #setHardState(hardState: HardState): void {
    this.#hardState = hardState;
    this.#hardStateDirty = true;
  }

  #checkEntries(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    const first = entries[0]!.index;
    assert(first <= this.lastIndex() + 1, 'append leaves a hole in the log', { first, last: this.lastIndex() });
    const { commit } = this.#hardState;
    assert(first > commit, 'append replaces a committed entry', { first, commit });
    for (let i = 1; i < entries.length; i += 1) {
      assert(entries[i]!.index === first + i, 'appended entries are not contiguous', { first, at: i });
    }
  }

  #checkUsable(): void {
    if (this.#state === 'open') return;
    throw new StorageError(
      StorageErrorKind.Unusable,
      this.#state === 'closed' ? 'the log is closed' : 'a write to the log failed earlier; it is not used again',
    );
  }

  /** Runs a write. Any error in it is fatal. */
  #failOnError<T>(write: () => T): T {
    assert(!this.#isReadOnly, 'write to a read-only log');
    try {
      return write();
    } catch (error) {
      this.#state = 'failed';
      throw asStorageError(error, 'write to the log failed');
    }
  }
}

function recordedBytes(entries: readonly Proposal[]): number {
  let bytes = 0;
  for (const { data } of entries) bytes += loggedEntryBytes(data.length);
  return bytes;
}

/** Returns the hard state after a snapshot was installed. */
function hardStateAfterSnapshot(state: HardState, { index, term }: SnapshotMetadata): HardState {
  const vote = term > state.term ? 0n : state.vote;
  return { term: Math.max(term, state.term), vote, commit: index };
}
