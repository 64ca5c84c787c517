/**
 * A member's replicated state on disk: the records of keys by revision, and a few small tables. Writes are buffered.
 *
 *   put, delete ──> buffer in memory ──commit()──> LMDB, ONE transaction with the applied index ──sync──> durable
 *   get, scan   ──> buffer first, then LMDB
 *
 * A crash loses what followed the last durable commit (commit-sync.ts). The member then applies those entries again from
 * its log, beginning after the stored applied index. Every commit writes that index in the same transaction as the
 * effects of the entries up to it.
 *
 * A commit also references the state's index snapshot, if there is one (index-snapshot-file.ts). Deleting a record that
 * is newer than the snapshot invalidates it, and that commit drops the reference. Releases without index snapshots
 * reference none.
 *
 * If a commit does not fit on the disk, the buffer waits. Reads still see it, the log still has its entries, and new
 * writes are rejected until space is available.
 *
 * Invariants: appliedIndex increases. The revisions of records ascend. Every value that is read has passed its
 * checksum. After a failed commit the store rejects every use. A commit that did not fit does not count as failed.
 */
import { dirname } from 'node:path';
import { assert } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes.js';
import type { ChecksummedPart } from '../../base/crc32c.js';
import type { RecordVisitor, Revision } from '../mvcc/storage.js';
import { decodeApplied, encodeApplied } from './applied.js';
import type { CommitSync } from './commit-sync.js';
import { type Disk, dataFileIn, type Environment, type View, type Visitor, type Writer } from './disk.js';
import type { Files } from './files.js';
import { type IndexSnapshotRef, readIndexSnapshotFile } from './index-snapshot-file.js';
import { RecordBuffer } from './record-buffer.js';
import { RecordDeletions } from './record-deletions.js';
import { checkStamp, decodeStamp, encodeStamp, type Stamp } from './stamp.js';
import { damagedFile, isOutOfSpace, StorageError, StorageErrorKind } from './storage-error.js';
import {
  APPLIED_KEY,
  beforeRevision,
  CHECKSUM_BYTES,
  checksumOf,
  decodeSmall,
  END_KEY,
  encodeSmallValue,
  FIRST_KEY,
  findUnknownKey,
  isTombstone,
  isWellFormedKey,
  mainOf,
  RECORD_KEY_BYTES,
  RECORD_PREFIX,
  recordSeed,
  STAMP_KEY,
  seedOf,
  smallKey,
  splitSmall,
  subOf,
  type Table,
  TOMBSTONE_KEY_BYTES,
  tableOf,
  tableRange,
  verifiedValue,
  writeRecordKey,
} from './tables.js';

export type { Table } from './tables.js';

export interface StateStoreOptions {
  readonly disk: Disk;
  /**
   * The directory of one state generation, which is created if missing: stateDirectory(dataDirectory,
   * log.stateGeneration).
   */
  readonly directory: string;
  readonly stamp: Stamp;
  /** If true, a missing or empty state is an error instead of a new state. */
  readonly mustExist?: boolean;
  /** The environment in `directory`, if it is already open. The store then owns it. */
  readonly environment?: Environment | undefined;
  /** The size to which the map may grow (mapSizeFor()). */
  readonly mapSizeBytes: number;
  /** Called before each commit, to make the applied entries durable in the log. Its error is that of the commit. */
  readonly committing?: () => void;
  /** Called with the durations of each commit. */
  readonly committed?: CommitObserver;
}

/** Overrides of the limits at which a commit is due. */
export interface CommitLimits {
  readonly commitIntervalMs?: number;
  readonly commitRecordsMax?: number;
  readonly commitChangesMax?: number;
  readonly commitBytesMax?: number;
}

/** The milliseconds for deletions, for puts, and for LMDB's own work. */
export type CommitObserver = (deleteMs: number, putMs: number, commitMs: number) => void;

/** Called after every commit with the keys of the tree that existed before and were changed or removed. */
type CommitListener = (keys: readonly Uint8Array[]) => void;

interface SmallChange {
  readonly treeKey: Uint8Array;
  /** Undefined if the entry was deleted. */
  readonly stored: Uint8Array | undefined;
}

/** Within these limits a commit delays a turn by a few milliseconds. */
const COMMIT_BYTES_MAX = 4 << 20;
const COMMIT_RECORDS_MAX = 6000;
/** Deletions and changes of small tables may each dirty a separate page. */
const COMMIT_CHANGES_MAX = 2000;
const COMMIT_INTERVAL_MS = 100;
/** How long a free-space measurement stays valid. */
const SPACE_CHECK_INTERVAL_MS = 100;
/**
 * For requests of at least this size the free space is checked again, because a few of them fill a WAL file.
 */
const LARGE_REQUEST_BYTES = 16 * 1024;
/** This many bytes may always be in flight to the disks, which have a reserve for them (space-policy.ts). */
const RESERVED_FOR_WRITES_BYTES = 256 * 1024;
/** A buffer that waits for space grows with the writes that other members admit. Beyond this the member must stop. */
const WAITING_BYTES_MAX = 256 << 20;
/** A put's key, node header and share of the pages around it. */
const PUT_OVERHEAD_BYTES = 40;

export class StateStore {
  /** The total size of the values that were put since the store was opened. */
  writtenBytes = 0;
  readonly #files: Files;
  #environment: Environment;
  readonly #records = new RecordBuffer();
  readonly #deletions = new RecordDeletions();
  readonly #small = new Map<string, SmallChange>();
  readonly #recordKey = new Uint8Array(RECORD_KEY_BYTES);
  readonly #tombstoneKey = new Uint8Array(TOMBSTONE_KEY_BYTES);
  #smallBytes = 0;
  /** The highest dbSize that was reported for the current file. */
  #reportedBytes = 0;
  #appliedIndex: number;
  #appliedTerm: number;
  /** The applied index of the last commit, and of the last durable one. */
  #committedIndex: number;
  #durableIndex: number;
  /** The index snapshot that the next commits will reference, and the one that the last commit references. */
  #indexSnapshot: IndexSnapshotRef | undefined;
  #committedIndexSnapshot: IndexSnapshotRef | undefined;
  /**
   * The newest revision on which the index snapshot may depend. It omits the lease of a key that changed while it was
   * written, so it needs the record of that change.
   */
  #indexSnapshotEndMain = 0;
  /** The highest revision of which a record was deleted. */
  #deletedMain = 0;
  /** The highest revision ever put. It makes sure that records ascend across commits. */
  #lastMain = 0;
  #lastSub = 0;
  #pendingSinceMs: number | undefined;
  /** The reason why the last commit had to wait. */
  #noSpaceReason: string | undefined;
  /** Why client writes are rejected, the largest rejected request, and when the free space was last checked for it. */
  #rejection: string | undefined;
  #rejectedBytes = 0;
  #rejectionCheckedMs = Number.NEGATIVE_INFINITY;
  /** What may still be admitted before the free space is checked again, and when it was last checked. */
  #admittedBytes = 0;
  #admittedMs = Number.NEGATIVE_INFINITY;
  #listener: CommitListener | undefined;
  readonly #committing: (() => void) | undefined;
  readonly #committed: CommitObserver | undefined;

  /** Throws StorageError: `otherCluster`, `otherMember`, `format`, `inconsistent`, `corrupt`, `io`. */
  static open(options: StateStoreOptions): StateStore {
    const { disk, directory, mustExist, mapSizeBytes } = options;
    const environment = options.environment ?? disk.open({ what: 'state', directory, mustExist, mapSizeBytes });
    try {
      return new StateStore(environment, options);
    } catch (error) {
      void environment.close();
      throw error;
    }
  }

  protected constructor(
    environment: Environment,
    { disk, directory, stamp, committing, committed }: StateStoreOptions,
  ) {
    this.#environment = environment;
    this.#committing = committing;
    this.#committed = committed;
    this.#files = disk.files;
    const found = environment.getCopy(STAMP_KEY);
    if (found === undefined) createState(environment, directory, stamp, disk.files);
    else checkStamp(stamp, decodeStamp(found, dataFileIn(directory)), directory);
    checkForUnknownTables(environment, directory);
    const applied = environment.get(APPLIED_KEY);
    if (applied === undefined) throw incompleteStateError(directory);
    this.#verify(APPLIED_KEY, applied);
    const { index, term, indexSnapshot } = decodeApplied(applied);
    this.#appliedIndex = index;
    this.#appliedTerm = term;
    this.#committedIndex = index;
    this.#durableIndex = index;
    this.#committedIndexSnapshot = indexSnapshot;
    const lastRecord = environment.lastKey(new Uint8Array([RECORD_PREFIX]), END_KEY);
    if (lastRecord !== undefined) {
      this.#lastMain = mainOf(lastRecord);
      this.#lastSub = subOf(lastRecord);
    }
    this.setIndexSnapshot(indexSnapshot);
  }

  // Records.

  /** Buffers a record, copying its value. Revisions must ascend. `checksummed` is a part of the value. */
  putRecord(main: number, sub: number, tombstone: boolean, value: Uint8Array, checksummed?: ChecksummedPart): void {
    assert(main > this.#lastMain || (main === this.#lastMain && sub > this.#lastSub), 'records must ascend', {
      main,
      sub,
      lastMain: this.#lastMain,
    });
    this.#records.push(main, sub, tombstone, value, checksummed);
    this.writtenBytes += value.length;
    this.#lastMain = main;
    this.#lastSub = sub;
  }

  /**
   * The value put at this revision; undefined if there is none, or only a tombstone. It is a view that is valid until
   * the next call on any store of this thread. Throws StorageError `corrupt`.
   */
  getRecord(main: number, sub: number): Uint8Array | undefined {
    const records = this.#records;
    const at = records.find(main, sub);
    if (at >= 0) return records.tombstoneAt(at) ? undefined : withoutChecksum(records.sealedAt(at));
    if (this.#deletions.has(main, sub)) return undefined;
    writeRecordKey(this.#recordKey, main, sub);
    const stored = this.#environment.get(this.#recordKey);
    return stored === undefined ? undefined : this.#verify(this.#recordKey, stored, recordSeed(main, sub));
  }

  /** Buffers the deletion of an existing record, for a compaction. */
  deleteRecord(main: number, sub: number, tombstone: boolean): void {
    this.#deletedMain = Math.max(this.#deletedMain, main);
    const at = this.#records.find(main, sub);
    if (at >= 0) this.#records.drop(at);
    else this.#deletions.add(main, sub, tombstone);
  }

  /** Buffers the deletion of every record above revision `main`. These revisions may then be put again. */
  rollBack(main: number): void {
    this.#records.truncate(main + 1);
    this.#environment.scanKeys(beforeRevision(main + 1), END_KEY, Number.MAX_SAFE_INTEGER, key =>
      this.#deletions.add(mainOf(key), subOf(key), isTombstone(key)),
    );
    this.#lastMain = main;
    this.#lastSub = Number.MAX_SAFE_INTEGER;
    if (this.#indexSnapshotEndMain > main) this.#indexSnapshot = undefined;
    this.#deletedMain = Math.min(this.#deletedMain, main);
  }

  /**
   * Visits committed and buffered records in order, starting with a revision. The visitor must not change the store.
   */
  scanRecords(from: Revision, visit: RecordVisitor): void {
    writeRecordKey(this.#recordKey, from.main, from.sub);
    const start = this.#recordKey.slice();
    let continues = true;
    this.#environment.scan(start, END_KEY, (key, stored) => {
      const main = mainOf(key);
      const sub = subOf(key);
      if (this.#deletions.has(main, sub)) return true;
      const seed = recordSeed(main, sub);
      continues = visit(main, sub, isTombstone(key), this.#verify(key, stored, seed), checksumOf(stored), seed);
      return continues;
    });
    const records = this.#records;
    for (let at = records.position(from.main, from.sub); continues && at < records.length; at += 1) {
      const sealed = records.sealedAt(at);
      const value = withoutChecksum(sealed);
      if (sealed === undefined || value === undefined) continue;
      const main = records.mainAt(at);
      const sub = records.subAt(at);
      continues = visit(main, sub, records.tombstoneAt(at), value, checksumOf(sealed), recordSeed(main, sub));
    }
  }

  // Small tables.

  /** The value, or undefined. It is valid until the next call. Throws StorageError `corrupt`. */
  get(table: Table, key: Uint8Array): Uint8Array | undefined {
    const treeKey = smallKey(table, key);
    const changed = this.#small.get(nameOf(treeKey));
    const stored = changed === undefined ? this.#environment.get(treeKey) : changed.stored;
    return stored === undefined ? undefined : this.#decodeSmall(treeKey, stored).value;
  }

  /** Key and value are copied. */
  put(table: Table, key: Uint8Array, value: Uint8Array): void {
    const treeKey = smallKey(table, key);
    this.#changeSmall(treeKey, encodeSmallValue(treeKey, key, value));
    this.writtenBytes += value.length;
  }

  delete(table: Table, key: Uint8Array): void {
    this.#changeSmall(smallKey(table, key), undefined);
  }

  /** All entries of a table in the order of their keys, as copies. */
  list(table: Table): [key: Uint8Array, value: Uint8Array][] {
    const { start, end } = tableRange(table);
    const found: [Uint8Array, Uint8Array][] = [];
    this.#environment.scan(start, end, (treeKey, stored) => {
      if (this.#small.has(nameOf(treeKey))) return true;
      const { key, value } = this.#decodeSmall(treeKey, stored);
      found.push([key.slice(), value.slice()]);
      return true;
    });
    for (const { treeKey, stored } of this.#small.values()) {
      if (treeKey[0] !== start[0] || stored === undefined) continue;
      const { key, value } = decodeSmall(treeKey, stored);
      found.push([key.slice(), value.slice()]);
    }
    return found.sort(([left], [right]) => compareBytes(left, right));
  }

  /** Visits the committed entries of all small tables. Keys and values are only valid during the call. */
  scanTables(visit: (table: Table, key: Uint8Array, value: Uint8Array) => void): void {
    this.#environment.scan(FIRST_KEY, new Uint8Array([RECORD_PREFIX]), (treeKey, stored) => {
      const table = tableOf(treeKey[0]!);
      if (table === undefined) return true;
      const { key, value } = this.#decodeSmall(treeKey, stored);
      if (compareBytes(smallKey(table, key), treeKey) !== 0)
        throw this.damaged(`a key of the table ${table} is invalid`);
      visit(table, key, value);
      return true;
    });
  }

  /** Returns the error for damage that was found in the content of this state. It names the file. */
  damaged(problem: string): StorageError {
    return damagedFile(dataFileIn(this.#environment.directory), problem);
  }

  // Applied index and commit.

  /** Sets the last entry whose effects are completely in the buffer. */
  setApplied(index: number, term: number): void {
    assert(index > this.#appliedIndex && term >= this.#appliedTerm, 'applied index goes back', {
      index,
      term,
      applied: this.#appliedIndex,
      appliedTerm: this.#appliedTerm,
    });
    this.#appliedIndex = index;
    this.#appliedTerm = term;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get appliedTerm(): number {
    return this.#appliedTerm;
  }

  /** The applied index on disk: the log must keep everything after it. */
  get durableAppliedIndex(): number {
    return this.#durableIndex;
  }

  /** Whether the last commit lacks an applied entry, or another change. */
  get isDirty(): boolean {
    return this.#appliedIndex > this.#committedIndex || this.pendingOperations > 0;
  }

  /** Makes the commits durable. */
  get commitSync(): CommitSync {
    return this.#environment.commitSync;
  }

  // The index snapshot.

  /** The index snapshot that the last commit references; undefined if there is none or it is invalid. */
  get indexSnapshot(): IndexSnapshotRef | undefined {
    return this.#committedIndexSnapshot;
  }

  /** Sets the index snapshot that the next commit references; undefined for none. Its file must be complete. */
  setIndexSnapshot(indexSnapshot: IndexSnapshotRef | undefined): void {
    this.#indexSnapshot = indexSnapshot;
    this.#indexSnapshotEndMain = Math.max(this.#lastMain, indexSnapshot?.revision ?? 0);
  }

  /** Reads the referenced index snapshot. Returns undefined if it is missing, damaged or outdated by a rollback. */
  readIndexSnapshot(): Uint8Array | undefined {
    const reference = this.#validIndexSnapshot;
    return reference && readIndexSnapshotFile(this.#files, this.#environment.directory, reference);
  }

  /** The bytes that the next commit will put. */
  get pendingBytes(): number {
    return this.#records.bytes + this.#smallBytes + this.pendingOperations * PUT_OVERHEAD_BYTES;
  }

  /** The number of puts and deletions that the next commit will make. */
  get pendingOperations(): number {
    const names = this.#validIndexSnapshot === this.#committedIndexSnapshot ? 0 : 1;
    return this.#records.length + this.#deletions.size + this.#small.size + names;
  }

  /** Whether the next commit will remove records, which a compaction waits for. */
  get hasPendingDeletions(): boolean {
    return this.#deletions.size > 0;
  }

  /**
   * Commits if something has been pending for 100 ms, or if so much is pending that a later commit would take longer
   * than a turn may. `nowMs` is on any monotonic clock. Returns whether it committed. Without free space it retries
   * later, as long as the buffer fits into memory. Throws like commit().
   */
  commitIfDue(nowMs: number, limits: CommitLimits = {}): boolean {
    if (this.#rejection !== undefined && nowMs - this.#rejectionCheckedMs >= SPACE_CHECK_INTERVAL_MS)
      this.#recheckRejection(nowMs);
    if (!this.isDirty) {
      this.#pendingSinceMs = undefined;
      return false;
    }
    this.#pendingSinceMs ??= nowMs;
    const isLate = nowMs - this.#pendingSinceMs >= (limits.commitIntervalMs ?? COMMIT_INTERVAL_MS);
    const isLarge =
      this.#records.length >= (limits.commitRecordsMax ?? COMMIT_RECORDS_MAX) ||
      this.#deletions.size + this.#small.size >= (limits.commitChangesMax ?? COMMIT_CHANGES_MAX) ||
      this.pendingBytes >= (limits.commitBytesMax ?? COMMIT_BYTES_MAX);
    if (!isLate && (!isLarge || this.#noSpaceReason !== undefined)) return false;
    if (this.tryCommit()) return true;
    this.#pendingSinceMs = nowMs;
    return false;
  }

  /**
   * Commits, or returns false if the commit does not fit. Nothing is lost then, because the log still has the entries.
   * Throws like commit().
   */
  tryCommit(): boolean {
    try {
      this.commit();
      return true;
    } catch (error) {
      if (!isOutOfSpace(error) || this.pendingBytes > WAITING_BYTES_MAX) throw error;
      this.#noSpaceReason = error.message;
      return false;
    }
  }

  /** Whether the buffer waits for space on the disk. */
  get waitsForSpace(): boolean {
    return this.#noSpaceReason !== undefined;
  }

  /** The reason why client writes are rejected; undefined if they are not. */
  get noSpaceReason(): string | undefined {
    return this.#noSpaceReason ?? this.#rejection;
  }

  /** Whether a client may add `bytes`: the disk has space for them and for what was admitted before. */
  admits(bytes: number): boolean {
    if (this.#noSpaceReason !== undefined) return false;
    const nowMs = performance.now();
    const isOld = bytes >= LARGE_REQUEST_BYTES || nowMs - this.#admittedMs >= SPACE_CHECK_INTERVAL_MS;
    if (isOld || bytes > this.#admittedBytes) {
      this.#admittedBytes = this.#environment.admissibleBytes();
      this.#admittedMs = nowMs;
    }
    const isAdmitted = bytes <= this.#admittedBytes;
    if (isAdmitted) {
      this.#admittedBytes -= bytes;
    } else {
      this.#rejectedBytes = Math.max(this.#rejectedBytes, bytes);
      this.#rejection = this.#environment.explainRejection(this.#rejectedBytes);
    }
    return isAdmitted;
  }

  /**
   * Returns how many of the admitted `bytes` may be in flight to the members' disks at a time. Writing consumes space,
   * and a member whose log runs out of it stops.
   */
  inFlightLimitFor(bytes: number): number {
    if (bytes <= RESERVED_FOR_WRITES_BYTES) return Number.POSITIVE_INFINITY;
    return Math.max(RESERVED_FOR_WRITES_BYTES, this.#environment.admissibleBytes() - this.pendingBytes);
  }

  /**
   * Rechecks a rejection. A rejected client may never retry, and others may send smaller requests, so the rejection is
   * lifted only when the largest rejected request fits.
   */
  #recheckRejection(nowMs: number): void {
    this.#rejectionCheckedMs = nowMs;
    const hasSpace = this.#rejectedBytes <= this.#environment.admissibleBytes();
    this.#rejection = hasSpace ? undefined : this.#environment.explainRejection(this.#rejectedBytes);
    if (hasSpace) this.#rejectedBytes = 0;
  }

  /**
   * Writes the buffer and the applied index in one transaction. Throws StorageError `mapFull` or `noSpace`,
   * after which nothing is written and the store can still be used, or `io`, which is fatal.
   */
  commit(): void {
    if (!this.isDirty) return;
    this.#committing?.();
    const indexSnapshot = this.#validIndexSnapshot;
    const beganMs = performance.now();
    let [deletedMs, putMs] = [beganMs, beganMs];
    const changes = (writer: Writer): void => {
      this.#deleteRecords(writer);
      deletedMs = performance.now();
      for (const { treeKey, stored } of this.#small.values()) {
        if (stored === undefined) writer.remove(treeKey);
        else writer.put(treeKey, stored);
      }
      writer.put(APPLIED_KEY, encodeApplied({ index: this.#appliedIndex, term: this.#appliedTerm, indexSnapshot }));
      this.#appendRecords(writer);
      putMs = performance.now();
    };
    this.#environment.commit(this.pendingBytes, changes, this.#deletions.size + this.#small.size);
    this.#noSpaceReason = undefined;
    this.#committed?.(deletedMs - beganMs, putMs - deletedMs, performance.now() - putMs);
    const index = this.#appliedIndex;
    this.#committedIndex = index;
    this.commitSync.whenDurable(() => {
      this.#durableIndex = index;
    });
    this.#committedIndexSnapshot = indexSnapshot;
    if (this.#listener !== undefined) this.#listener(this.#changedKeys());
    this.#records.clear();
    this.#deletions.clear();
    this.#small.clear();
    this.#smallBytes = 0;
    this.#pendingSinceMs = undefined;
  }

  // Size, views, closing.

  /** The size of the file as of the last commit. */
  sizeBytes(): number {
    return this.#environment.sizeBytes();
  }

  /** The size of the pages in use as of the last commit. */
  sizeInUseBytes(): number {
    return this.#environment.sizeInUseBytes();
  }

  /**
   * Returns etcd's dbSize and dbSizeInUse. They include the buffered records, which may wait for seconds. As in etcd,
   * dbSize falls only if the file is replaced. A commit writes the records to pages that are not in use now, so the file
   * will have at least this size. A rollback can discard them first, so the highest size is remembered.
   */
  reportSizes(): { readonly sizeBytes: number; readonly inUseBytes: number } {
    const pageBytes = this.pageBytes();
    const inUseBytes = this.sizeInUseBytes() + Math.floor(this.#records.bytes / pageBytes) * pageBytes;
    this.#reportedBytes = Math.max(this.#reportedBytes, this.sizeBytes(), inUseBytes);
    return { sizeBytes: this.#reportedBytes, inUseBytes };
  }

  /**
   * Commits if a compaction at `revision` could remove buffered records that a reported size includes. The file would
   * not reach that size, so dbSize would fall at the next start. Throws like commit().
   */
  commitBeforeCompaction(revision: number): void {
    const isBuffered = this.#records.length > 0 && this.#records.mainAt(0) <= revision;
    if (isBuffered && !this.waitsForSpace && this.#reportedBytes > this.sizeBytes()) this.tryCommit();
  }

  /** The page size of the file. */
  pageBytes(): number {
    return this.#environment.pageBytes();
  }

  /** The number of open views. */
  get heldViews(): number {
    return this.#environment.heldViews;
  }

  /** Opens a view of everything committed, as it is in the tree. Nothing may be pending. Scans verify checksums. */
  holdView(): View {
    assert(this.pendingOperations === 0, 'a view was requested with changes pending');
    const view = this.#environment.holdView();
    return { scan: (start, end, visit) => view.scan(start, end, this.#verifying(visit)), done: () => view.done() };
  }

  // Replacing the file of the same state (defragmenter.ts).

  /** Sets the function that is called after every commit; undefined for none. */
  setCommitListener(listener: CommitListener | undefined): void {
    this.#listener = listener;
  }

  /**
   * Visits committed entries after the key `after` in order, as they are in the tree. Values are only valid during the
   * call. Throws StorageError `corrupt`.
   */
  scanTree(after: Uint8Array, visit: Visitor): void {
    const verifying = this.#verifying(visit);
    this.#environment.scan(after, END_KEY, (key, value) => compareBytes(key, after) <= 0 || verifying(key, value));
  }

  /** A copy of a committed entry's value, as it is in the tree. */
  readTree(treeKey: Uint8Array): Uint8Array | undefined {
    return this.#environment.getCopy(treeKey);
  }

  /** The number of committed entries. */
  treeEntries(): number {
    return this.#environment.entries();
  }

  /** Continues with a durable copy of the last commit. Returns the previous one, which the caller discards. */
  adopt(environment: Environment): Environment {
    assert(!this.isDirty && environment.commitSync.isDurable, 'an environment is replaced by a durable, complete copy');
    const previous = this.#environment;
    this.#environment = environment;
    this.#durableIndex = this.#committedIndex;
    this.#reportedBytes = 0;
    // The index snapshot is in the previous environment's directory, which will be removed.
    this.#indexSnapshot = undefined;
    this.#committedIndexSnapshot = undefined;
    return previous;
  }

  /** Makes the last commit durable, and closes the store without the buffer. Throws StorageError `io`. */
  close(): Promise<void> {
    try {
      if (!this.#environment.failed) this.commitSync.sync();
    } catch (error) {
      void this.abandon();
      throw error;
    }
    return this.abandon();
  }

  /** Closes the store without writing anything, as a crash would. Idempotent. */
  abandon(): Promise<void> {
    return this.#environment.close();
  }

  /** Closes the store without a commit, and removes it from the disk when no view is open any more. */
  discard(): void {
    this.#environment.discard();
  }

  get #validIndexSnapshot(): IndexSnapshotRef | undefined {
    return this.#indexSnapshot !== undefined && this.#deletedMain > this.#indexSnapshot.revision
      ? undefined
      : this.#indexSnapshot;
  }

  /** Returns a stored value without its checksum, as a view. Throws StorageError `corrupt`. */
  #verify(key: Uint8Array, stored: Uint8Array, seed = seedOf(key)): Uint8Array {
    const value = isWellFormedKey(key) ? verifiedValue(stored, seed) : undefined;
    if (value !== undefined) return value;
    throw this.damaged(`${describeKey(key)} fails its checksum`);
  }

  /** Wraps a visitor so that it only sees intact entries. The stamp has its own checksum. */
  #verifying(visit: Visitor): Visitor {
    return (key, stored) => {
      if (key[0] !== STAMP_KEY[0]) this.#verify(key, stored);
      return visit(key, stored);
    };
  }

  #decodeSmall(treeKey: Uint8Array, stored: Uint8Array): { key: Uint8Array; value: Uint8Array } {
    return splitSmall(treeKey, this.#verify(treeKey, stored));
  }

  #changedKeys(): Uint8Array[] {
    const keys = [...this.#small.values()].map(({ treeKey }) => treeKey);
    this.#deletions.visit((main, sub, tombstone) => keys.push(this.#keyOf(main, sub, tombstone).slice()));
    return keys;
  }

  #changeSmall(treeKey: Uint8Array, stored: Uint8Array | undefined): void {
    const name = nameOf(treeKey);
    this.#smallBytes += (stored?.length ?? 0) - (this.#small.get(name)?.stored?.length ?? 0);
    this.#small.set(name, { treeKey, stored });
  }

  #deleteRecords(writer: Writer): void {
    this.#deletions.visit((main, sub, tombstone) => {
      assert(writer.remove(this.#keyOf(main, sub, tombstone)), 'record to delete does not exist', { main, sub });
    });
  }

  #appendRecords(writer: Writer): void {
    const records = this.#records;
    for (let at = 0; at < records.length; at += 1) {
      const value = records.sealedAt(at);
      if (value === undefined) continue;
      writer.append(this.#keyOf(records.mainAt(at), records.subAt(at), records.tombstoneAt(at)), value);
    }
  }

  #keyOf(main: number, sub: number, tombstone: boolean): Uint8Array {
    const key = tombstone ? this.#tombstoneKey : this.#recordKey;
    writeRecordKey(key, main, sub);
    return key;
  }
}

/** Makes the first commit of a new state. Throws StorageError `inconsistent` if there is content without a stamp. */
function createState(environment: Environment, directory: string, stamp: Stamp, files: Files): void {
  environment.scanKeys(FIRST_KEY, END_KEY, 1, () => {
    throw incompleteStateError(directory);
  });
  // The sync before the first commit completes these, so a state that has a commit also has a durable name.
  files.syncDirectory(directory, 'batched');
  files.syncDirectory(dirname(directory), 'batched');
  environment.commit(0, writer => {
    writer.put(STAMP_KEY, encodeStamp(stamp));
    writer.put(APPLIED_KEY, encodeApplied({ index: 0, term: 0 }));
  });
}

/** Throws on a table that a newer release has added. It would otherwise be ignored silently, with all its content. */
function checkForUnknownTables(environment: Environment, directory: string): void {
  const unknown = findUnknownKey((start, end) => {
    let first: Uint8Array | undefined;
    environment.scanKeys(start, end, 1, key => {
      first = key;
    });
    return first;
  });
  if (unknown === undefined) return;
  // The checksum of a value depends on the prefix of its key, which distinguishes a flipped bit there from a new table.
  const stored = environment.get(unknown)!;
  for (let bit = 1; bit <= 0x80; bit <<= 1) {
    const original = unknown.with(0, unknown[0]! ^ bit);
    if (verifiedValue(stored, seedOf(original)) === undefined) continue;
    throw damagedFile(dataFileIn(directory), `the key of ${describeKey(original)} is invalid`);
  }
  const text = `${directory} has a table ${unknown[0]} that this version does not know: use the version that wrote it`;
  throw new StorageError(StorageErrorKind.Format, text);
}

function incompleteStateError(directory: string): StorageError {
  return new StorageError(
    StorageErrorKind.Inconsistent,
    `${dataFileIn(directory)} holds an incomplete state: it was never finished or lost a part`,
  );
}

function describeKey(key: Uint8Array): string {
  if (key[0] === RECORD_PREFIX) return `the record of revision ${mainOf(key)}`;
  const table = tableOf(key[0]!);
  return table === undefined ? 'the applied index' : `an entry of the table ${table}`;
}

function withoutChecksum(sealed: Uint8Array | undefined): Uint8Array | undefined {
  return sealed?.subarray(0, sealed.length - CHECKSUM_BYTES);
}

function nameOf(treeKey: Uint8Array): string {
  return Buffer.from(treeKey.buffer, treeKey.byteOffset, treeKey.length).toString('latin1');
}
