/**
 * The multi-version key space: records by revision on disk, an index from keys to revisions in memory.
 *
 *   revision   one number for the store; every effective write raises it by one
 *   (main, sub)  main is the write's revision, sub counts the changes inside it: 0, 1, 2, ...
 *
 *   begin() ─> put, deleteRange, reads that see them ─> end()      changes are numbered (currentRevision + 1, 0...)
 *
 * Reads are possible from the compact revision to the current one. All calls are synchronous; the store's own buffer
 * makes changes visible at once and durable together with the applied index.
 *
 * Invariants: V1 the current revision never decreases, across restarts too (see storage.ts); V2 an effective write
 * raises it by exactly one and its subs are dense; V4 compact revision <= current revision, never decreasing; what the
 * index lists above the finished compaction is in the store, and nothing else.
 */
import { assert } from '../../base/assert.js';
import { MetricCells, Scalar } from '../../transport/metric-cells.js';
import { viewKeyValue } from '../../wire/kv.js';
import { IndexLoader, type LeaseAttachments } from './index-loader.js';
import { IndexSnapshot, StoredIndexSnapshot } from './index-snapshot.js';
import type { KeyIndex, RangeEnd } from './key-index.js';
import { checksummedValue, generationOf, recordKey, type Source, tombstoneRecord } from './record.js';
import {
  FINISHED_COMPACT_KEY,
  type MvccStorage,
  readMetaRevision,
  SCHEDULED_COMPACT_KEY,
  writeMetaRevision,
} from './storage.js';

/** Receives changes to the key space as they are made. Not called for records that are read at startup. */
interface ChangeListener {
  /**
   * Called for each change of the current write, in order. `record` is the stored record; that of a tombstone only has
   * the key. It is a view and only valid during the call.
   */
  changed(main: number, sub: number, tombstone: boolean, slot: number, record: Uint8Array): void;
}

const FIRST_REVISION = 1;
/** The compact revision of a store that was never compacted. */
const NEVER_COMPACTED = -1;
/** This many deletions take about ten milliseconds. */
const LARGE_WRITE_CHANGES = 10_000;
const NO_ATTACHMENTS: LeaseAttachments = { attach() {}, attached: [] };

export class Mvcc {
  readonly storage: MvccStorage;
  readonly index: KeyIndex;
  readonly #attachments: LeaseAttachments;
  readonly #cells: MetricCells;
  listener: ChangeListener | undefined;
  /** Called early in a write that deletes many keys. It must not use the key space. */
  onLargeWrite: (() => void) | undefined;
  /** The request that is being applied, if its checksum is known. */
  source: Source | undefined;
  #currentRevision = FIRST_REVISION;
  #compactRevision = NEVER_COMPACTED;
  #finishedCompactRevision = NEVER_COMPACTED;
  /** Revision of the snapshot from which the index was restored; 0 if there was none. */
  readonly indexSnapshotRevision: number;
  #addedRecords: number;
  #needsSweep = false;
  #writing = false;
  /** The number of changes in the current write. */
  #changes = 0;
  /** The number of puts, deletions and reads in the current write. */
  #operations = 0;

  /**
   * Restores the index from its snapshot, if there is one, and from the newer records in revision order. For a received
   * state, which has no index snapshot, `loader` already has the records.
   */
  constructor(
    storage: MvccStorage,
    attachments: LeaseAttachments = NO_ATTACHMENTS,
    cells = new MetricCells(),
    loader = new IndexLoader(attachments),
  ) {
    this.storage = storage;
    this.index = loader.index;
    this.#cells = cells;
    this.#attachments = attachments;
    this.#finishedCompactRevision = readMetaRevision(storage, FINISHED_COMPACT_KEY) ?? NEVER_COMPACTED;
    const scheduled = readMetaRevision(storage, SCHEDULED_COMPACT_KEY) ?? NEVER_COMPACTED;
    this.#compactRevision = Math.max(this.#finishedCompactRevision, scheduled);
    this.indexSnapshotRevision = this.#restoreIndexSnapshot();
    loader.revision ||= this.indexSnapshotRevision;
    this.#readRecords(loader);
    this.#addedRecords = loader.records;
    this.#currentRevision = Math.max(FIRST_REVISION, loader.revision, this.#compactRevision);
  }

  get currentRevision(): number {
    return this.#currentRevision;
  }

  /** Reads below this revision fail. NEVER_COMPACTED (-1) at first. */
  get compactRevision(): number {
    return this.#compactRevision;
  }

  /** The last compaction whose records are all removed. Lower than compactRevision while one is in progress. */
  get finishedCompactRevision(): number {
    return this.#finishedCompactRevision;
  }

  /** The revision that a read sees by default. Within a write this includes its own changes. */
  get readRevision(): number {
    return this.#changes > 0 ? this.#currentRevision + 1 : this.#currentRevision;
  }

  /** Number of records added to the index on top of its snapshot, at startup and since. Compactions do not lower it. */
  get addedRecords(): number {
    return this.#addedRecords;
  }

  /** Number of changes so far in the current write. */
  get changes(): number {
    return this.#changes;
  }

  begin(): void {
    assert(!this.#writing, 'writes do not overlap');
    this.#writing = true;
    this.#changes = 0;
    this.#operations = 0;
  }

  /** Ends the write. Returns the current revision, which is one higher if anything changed. */
  end(): number {
    assert(this.#writing, 'a write ends once');
    this.#writing = false;
    if (this.#operations > 1) this.#cells.add(Scalar.txns);
    if (this.#changes > 0) this.#currentRevision += 1;
    this.#addedRecords += this.#changes;
    this.#changes = 0;
    return this.#currentRevision;
  }

  /** Puts a key; returns the revision of the write. Byte arrays are copied. */
  put(key: Uint8Array, value: Uint8Array, lease: bigint): number {
    assert(this.#writing, 'puts happen inside a write');
    const main = this.#currentRevision + 1;
    const sub = this.#changes;
    this.#changes = sub + 1;
    this.#operations += 1;
    this.#cells.add(Scalar.puts);
    this.#cells.add(Scalar.putBytes, key.length + value.length);
    const slot = this.index.put(key, main, sub);
    const createRevision = this.index.table.createdMain(slot);
    const version = this.index.table.version(slot);
    const record = viewKeyValue({ key, createRevision, modRevision: main, version, value, lease });
    this.storage.putRecord(main, sub, false, record, this.source && checksummedValue(record, value, this.source));
    this.#attachments.attach(slot, lease);
    this.listener?.changed(main, sub, false, slot, record);
    return main;
  }

  /** Deletes the keys of the range that exist; returns how many. `visit` gets the last revision of each. */
  deleteRange(from: Uint8Array, to: RangeEnd, visit?: (main: number, sub: number) => void): number {
    assert(this.#writing, 'deletions happen inside a write');
    this.#operations += 1;
    this.#cells.add(Scalar.deletes);
    const main = this.#currentRevision + 1;
    const firstSub = this.#changes;
    this.index.visitLive(from, to, this.readRevision, (slot, lastMain, lastSub) => {
      visit?.(lastMain, lastSub);
      const sub = this.#changes;
      this.#changes = sub + 1;
      if (sub === LARGE_WRITE_CHANGES) this.onLargeWrite?.();
      this.index.tombstone(slot, main, sub);
      const record = tombstoneRecord(this.index.table.key(slot));
      this.storage.putRecord(main, sub, true, record);
      this.#attachments.attach(slot, 0n);
      this.listener?.changed(main, sub, true, slot, record);
      return true;
    });
    return this.#changes - firstSub;
  }

  /** Counts a range, standalone or within a transaction, and the keys in it. */
  countRange(keys: number): void {
    this.#operations += 1;
    this.#cells.add(Scalar.ranges);
    this.#cells.add(Scalar.keysRead, keys);
  }

  /** Counts a transaction whose comparison has failed. Only the member that responds to it calls this. */
  countFailedComparison(): void {
    this.#cells.add(Scalar.failedComparisons);
  }

  /** Counts the records that a compaction has removed. */
  countCompacted(records: number): void {
    this.#cells.add(Scalar.compactedRecords, records);
  }

  /**
   * The record of a put that the index lists, as a view that is valid until the store is used again. If it is missing,
   * the store is damaged.
   */
  record(main: number, sub: number): Uint8Array {
    const record = this.storage.getRecord(main, sub);
    if (record === undefined) throw this.storage.damaged(`the record of revision ${main} is missing`);
    return record;
  }

  /** The record of a key at the read revision, as a view; undefined if the key does not exist. */
  get(key: Uint8Array): Uint8Array | undefined {
    const slot = this.index.find(key);
    if (slot === -1 || !this.index.table.live(slot)) return undefined;
    return this.record(this.index.table.newestMain(slot), this.index.table.newestSub(slot));
  }

  /** The logical step of a compaction at `revision`, which the caller has checked. From now on, reads below it fail. */
  scheduleCompaction(revision: number): void {
    assert(revision > this.#compactRevision && revision <= this.#currentRevision, 'compactions ascend', { revision });
    this.#compactRevision = revision;
    writeMetaRevision(this.storage, SCHEDULED_COMPACT_KEY, revision);
  }

  /**
   * Whether the index may list records that a compaction has removed, because it was restored from an older snapshot.
   * No read requests them. A sweep removes them from the index after the current compaction.
   */
  get needsSweep(): boolean {
    return this.#needsSweep;
  }

  /** Records that the index no longer lists removed records. */
  markSwept(): void {
    this.#needsSweep = false;
  }

  /** Starts a snapshot of the current index. The index must be fully swept. */
  createIndexSnapshot(): IndexSnapshot {
    assert(!this.#writing && !this.#needsSweep, 'an index snapshot is taken between writes, from a swept index');
    const revisions = { revision: this.#currentRevision, compacted: this.#finishedCompactRevision };
    return new IndexSnapshot(this.index, this.#attachments, revisions);
  }

  /** The last step of a compaction: all its records are removed. */
  finishCompaction(revision: number): void {
    assert(
      revision > this.#finishedCompactRevision && revision <= this.#compactRevision,
      'a compaction finishes after it was scheduled',
      { revision, finished: this.#finishedCompactRevision, scheduled: this.#compactRevision },
    );
    this.#finishedCompactRevision = revision;
    writeMetaRevision(this.storage, FINISHED_COMPACT_KEY, revision);
  }

  /**
   * Rolls the key space back to `revision`, compacted up to `compactRevision`. The cost depends on what was written
   * since. No compaction may have removed records above `compactRevision`. The change listener is removed.
   */
  rollBack(revision: number, compactRevision: number): void {
    assert(!this.#writing && revision <= this.#currentRevision, 'a rollback occurs between writes', {
      revision,
    });
    assert(this.#finishedCompactRevision <= compactRevision, 'a rollback cannot restore compacted records', {
      compactRevision,
    });
    const slots: number[] = [];
    this.storage.scanRecords({ main: revision + 1, sub: 0 }, (main, sub, _tombstone, value) => {
      const slot = this.index.find(recordKey(value));
      if (this.index.table.newestMain(slot) === main && this.index.table.newestSub(slot) === sub) slots.push(slot);
      this.#addedRecords -= 1;
      return true;
    });
    this.storage.rollBack(revision);
    for (const slot of slots) this.#rollBackKey(slot, revision);
    if (compactRevision < this.#compactRevision) {
      if (compactRevision === NEVER_COMPACTED) this.storage.delete('meta', SCHEDULED_COMPACT_KEY);
      else writeMetaRevision(this.storage, SCHEDULED_COMPACT_KEY, compactRevision);
    }
    this.#compactRevision = compactRevision;
    this.#currentRevision = revision;
    this.listener = undefined;
  }

  #rollBackKey(slot: number, revision: number): void {
    const { table } = this.index;
    const position = table.positionAt(slot, revision);
    if (position === -1 || table.tombstoneAt(slot, position)) {
      this.#attachments.attach(slot, 0n);
      this.index.rollBack(slot, revision, 0, 0);
      return;
    }
    const main = table.mainAt(slot, position);
    const { createRevision, version, lease } = generationOf(main, this.record(main, table.subAt(slot, position)));
    this.#attachments.attach(slot, lease);
    this.index.rollBack(slot, revision, createRevision, version);
  }

  /** Restores the index from the stored snapshot. Returns its revision, or 0 if there is no usable snapshot. */
  #restoreIndexSnapshot(): number {
    const bytes = this.storage.readIndexSnapshot?.();
    const snapshot = bytes === undefined ? undefined : StoredIndexSnapshot.from(bytes);
    if (snapshot === undefined) return 0;
    snapshot.restore(this.index, (slot, lease) => this.#attachments.attach(slot, lease));
    this.#needsSweep = this.#compactRevision > snapshot.compacted;
    return snapshot.revision;
  }

  /** Adds the stored records that `loader` lacks. */
  #readRecords(loader: IndexLoader): void {
    const { revision } = loader;
    this.storage.scanRecords({ main: revision === 0 ? 0 : revision + 1, sub: 0 }, (main, sub, tombstone, value) => {
      loader.add(main, sub, tombstone, value);
      return true;
    });
    const problem = loader.gaps.findProblem(this.#compactRevision);
    if (problem !== undefined) throw this.storage.damaged(problem);
  }
}
