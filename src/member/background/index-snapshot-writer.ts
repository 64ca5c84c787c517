/**
 * Writes snapshots of the key index next to the state, so that startup need not read every record
 * (mvcc/index-snapshot.ts).
 *
 *   due ─> started at the end of a turn ─> a slice each turn ─> a durable commit references it ─> the old one is removed
 *
 * A snapshot is due when startup would have to read many records that are newer than the last one. Writing it costs
 * about as much as reading a fiftieth of the records. Under load one is written every ten seconds, or sooner at a high
 * write rate, if a quarter of the records are new; otherwise after a second without writes, and when the member stops.
 *
 * Under load the writes set the pace: each adds a kilobyte to the copy. All members begin at the same record, and
 * at full speed they would take every core from the writes.
 *
 * Index snapshots affect only startup time. Non-durable clusters write none, and none is written while disk space is
 * low.
 */
import type { HostLink } from '../host-link.js';
import type { IndexSnapshot } from '../mvcc/index-snapshot.js';
import type { OpenMember } from '../open.js';
import { IndexSnapshotFile, type IndexSnapshotRef, removeOtherIndexSnapshots } from '../store/index-snapshot-file.js';
import { stateDirectory } from '../store/state-directory.js';
import type { StateStore } from '../store/state-store.js';

/**
 * The smallest slice, which takes about a tenth of a millisecond. Each chunk also has a fixed cost, equivalent to
 * CHUNK_OVERHEAD_BYTES.
 */
const BYTES_PER_TURN = 2 ** 17;
const CHUNK_OVERHEAD_BYTES = 2 ** 12;
/** Bytes copied for each new record. Several times what it adds to the undo log, so that the copy catches up. */
const BYTES_PER_RECORD = 2 ** 10;
const BYTES_PER_TURN_MAX = 2 ** 22;
/** A snapshot is written only if this many records, and this share of all records, are newer than the last one. */
const RECORDS_MIN = 5_000;
/** With this share, snapshots write about as many bytes for each small record as the WAL does. */
const RECORDS_SHARE_MIN = 1 / 4;
/** The minimum share when the member is idle or stops, because no writer waits for that snapshot. */
const IDLE_SHARE_MIN = 1 / 128;
const INTERVAL_MS = 10_000;
/** This multiple of RECORDS_MIN ends an interval early. Startup reads that many records in a quarter of a second. */
const INTERVAL_RECORDS_FACTOR = 10;
const IDLE_DELAY_MS = 1_000;

interface PendingSnapshot {
  readonly indexSnapshot: IndexSnapshot;
  readonly file: IndexSnapshotFile;
}

export class IndexSnapshotWriter {
  readonly #host: HostLink;
  readonly #open: OpenMember;
  readonly #recordsMin: number;
  readonly #bytesPerTurn: number;
  readonly #bytesPerRecord: number;
  readonly #intervalMs: number;
  readonly #idleDelayMs: number;
  #store: StateStore | undefined;
  /** The directory of the current state. Defragmentation changes it. */
  #directory = '';
  /** The number of that directory, which is compared in every turn. */
  #generation = -1;
  #pending: PendingSnapshot | undefined;
  /** The last complete file. It stays in the directory when a compaction or a rollback invalidates it. */
  #current: IndexSnapshotRef | undefined;
  /** Whether a start could still open a commit that references the previous file. */
  #keepsPrevious = false;
  /** Mvcc.addedRecords at the last slice. */
  #sliceRecords = 0;
  /** When the next snapshot may begin. */
  #dueMs: number | undefined;
  /** Mvcc.addedRecords at the start of the committed snapshot, at the last attempt or startup, and in the last turn. */
  #records = { committed: 0, begun: 0, seen: 0 };
  /** When the idle time since the last record makes a snapshot due. */
  #idleAtMs = Number.POSITIVE_INFINITY;

  constructor(host: HostLink, open: OpenMember) {
    const { limits } = open;
    this.#host = host;
    this.#open = open;
    this.#recordsMin = limits.indexSnapshotRecordsMin ?? RECORDS_MIN;
    this.#bytesPerTurn = limits.indexSnapshotBytesPerTurn ?? BYTES_PER_TURN;
    this.#bytesPerRecord = limits.indexSnapshotBytesPerRecord ?? BYTES_PER_RECORD;
    this.#intervalMs = limits.indexSnapshotIntervalMs ?? INTERVAL_MS;
    this.#idleDelayMs = limits.indexSnapshotIdleDelayMs ?? IDLE_DELAY_MS;
  }

  /** Writes a slice of a snapshot, if one is due. Returns whether there is more of it. */
  turn(nowMs: number): boolean {
    if (!this.#open.disk.durable) return false;
    this.#trackState();
    this.#dueMs ??= nowMs + this.#intervalMs;
    const { addedRecords } = this.#open.state.applier.mvcc;
    if (addedRecords !== this.#records.seen) this.#idleAtMs = nowMs + this.#idleDelayMs;
    this.#records.seen = addedRecords;
    const isIdle = nowMs >= this.#idleAtMs;
    const intervalRecords = INTERVAL_RECORDS_FACTOR * this.#recordsMin;
    const isDue = isIdle || nowMs >= this.#dueMs || addedRecords - this.#records.begun >= intervalRecords;
    const isBusy = this.#pending !== undefined || this.#keepsPrevious;
    if (!isBusy && isDue && this.#isWorthwhile(isIdle ? IDLE_SHARE_MIN : RECORDS_SHARE_MIN)) {
      this.#dueMs = nowMs + this.#intervalMs;
      this.#idleAtMs = Number.POSITIVE_INFINITY;
      this.#begin();
    }
    return this.#copy(Math.max(this.#bytesPerTurn, this.#dueBytes));
  }

  /** Writes a slice of the snapshot in progress once enough records are new. For turns without background tasks. */
  keepPace(): void {
    if (this.#dueBytes < this.#bytesPerTurn) return;
    this.#trackState();
    this.#copy(this.#dueBytes);
  }

  /** The bytes to copy for the records that were added since the last slice. */
  get #dueBytes(): number {
    if (this.#pending === undefined) return 0;
    const records = this.#open.state.applier.mvcc.addedRecords - this.#sliceRecords;
    return Math.min(records * this.#bytesPerRecord, BYTES_PER_TURN_MAX);
  }

  /** Called when the member stops and everything is committed: writes a snapshot if worthwhile. */
  close(): void {
    if (!this.#open.disk.durable) return;
    this.#trackState();
    this.abandon();
    if (!this.#isWorthwhile(IDLE_SHARE_MIN)) return;
    this.#begin();
    this.#copy(Number.POSITIVE_INFINITY);
  }

  /**
   * Starts a snapshot of the current index, for a copy of the state that has to open quickly. Returns undefined if the
   * copy opens quickly without one. The caller closes it.
   */
  take(): IndexSnapshot | undefined {
    const { store, applier } = this.#open.state;
    const isSmall = store.treeEntries() < this.#recordsMin;
    if (isSmall || store.indexSnapshot !== undefined || applier.mvcc.needsSweep) return undefined;
    this.abandon();
    return applier.mvcc.createIndexSnapshot();
  }

  /** Resets the writer if the state or its directory was replaced. */
  #trackState(): void {
    const { boot, log, state } = this.#open;
    const { store, applier } = state;
    if (store === this.#store && log.stateGeneration === this.#generation) return;
    const directory = stateDirectory(boot.directory, log.stateGeneration);
    this.abandon();
    const isRead = applier.mvcc.indexSnapshotRevision > 0;
    if (store !== this.#store && !isRead) this.#logRebuild(store);
    if (store !== this.#store) this.#records = { committed: 0, begun: applier.mvcc.addedRecords, seen: 0 };
    this.#store = store;
    this.#directory = directory;
    this.#generation = log.stateGeneration;
    this.#current = isRead ? store.indexSnapshot : undefined;
    this.#removeOthers();
  }

  /** Logs why startup was slow. */
  #logRebuild(store: StateStore): void {
    const fields = { records: store.treeEntries() };
    if (store.indexSnapshot !== undefined) {
      this.#host.log(
        'warn',
        'rebuilt the key index from all records: the index snapshot is damaged or missing',
        fields,
      );
      store.setIndexSnapshot(undefined);
    } else if (fields.records >= this.#recordsMin) {
      this.#host.log('info', 'rebuilt the key index from all records: there is no index snapshot', fields);
    }
  }

  /** Whether a start would have to read many records, and at least this share of all. */
  #isWorthwhile(shareMin: number): boolean {
    const { store, applier } = this.#open.state;
    if (applier.mvcc.needsSweep) return false;
    const records = store.treeEntries();
    const behind = store.indexSnapshot === undefined ? records : applier.mvcc.addedRecords - this.#records.committed;
    return behind >= Math.max(this.#recordsMin, records * shareMin);
  }

  #begin(): void {
    const { disk, state } = this.#open;
    this.#records.begun = state.applier.mvcc.addedRecords;
    this.#sliceRecords = this.#records.begun;
    const indexSnapshot = state.applier.mvcc.createIndexSnapshot();
    try {
      if (disk.space.hasAmpleSpace(this.#directory, indexSnapshot.bytes)) {
        const file = new IndexSnapshotFile(disk.files, this.#directory);
        this.#pending = { indexSnapshot, file };
      }
    } catch (error) {
      this.#logDiskError(error);
    }
    if (this.#pending === undefined) indexSnapshot.close();
  }

  #removeOthers(): void {
    this.#keepsPrevious = false;
    removeOtherIndexSnapshots(this.#open.disk.files, this.#directory, this.#current);
  }

  /** Copies up to `bytesMax`. Returns whether there is more. */
  #copy(bytesMax: number): boolean {
    if (this.#pending === undefined) return false;
    const { indexSnapshot, file } = this.#pending;
    this.#sliceRecords = this.#open.state.applier.mvcc.addedRecords;
    try {
      // Other files grow on the same disk, so its space is checked for every slice.
      if (!this.#open.disk.space.hasAmpleSpace(this.#directory, 0)) return this.abandon();
      for (let bytes = 0; bytes < bytesMax; ) {
        const chunk = indexSnapshot.next();
        if (chunk === undefined) {
          this.#pending = undefined;
          this.#commitReference(file.finish(indexSnapshot.revision));
          return false;
        }
        file.write(chunk);
        bytes += chunk.length + CHUNK_OVERHEAD_BYTES;
      }
      file.syncIfDue(this.#open.syncTimer.stepScale);
      return true;
    } catch (error) {
      this.#logDiskError(error);
      return this.abandon();
    }
  }

  /** Commits the reference to the new snapshot, which makes the previous one obsolete. */
  #commitReference(indexSnapshot: IndexSnapshotRef): void {
    const { store } = this.#open.state;
    store.setIndexSnapshot(indexSnapshot);
    if (store.tryCommit()) this.#records.committed = this.#records.begun;
    // Not the previous one, which an uncommitted rollback may have invalidated.
    else store.setIndexSnapshot(undefined);
    this.#current = store.indexSnapshot;
    this.#keepsPrevious = true;
    store.commitSync.whenDurable(() => this.#removeOthers());
  }

  /** Aborts the snapshot in progress, if any. Called when the index is rolled back or the member stops. */
  abandon(): false {
    this.#pending?.indexSnapshot.close();
    this.#pending?.file.abandon();
    this.#pending = undefined;
    return false;
  }

  /** Logs a disk error. Any other error is a bug and is rethrown. */
  #logDiskError(error: unknown): void {
    const { syscall, message } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    this.#host.log('warn', 'failed to write the index snapshot', { error: message });
  }
}
