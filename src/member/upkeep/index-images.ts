/**
 * Writes images of the key index beside the state, so that a start need not read every record (mvcc/index-snapshot.ts).
 *
 *   due ─> begun at the end of a turn ─> a slice each turn ─> a commit names the new image ─> the former image is removed
 *
 * An image is due when a start would have to read many records that are newer than the last image. Writing an image
 * costs about as much as reading a fiftieth of the records. Under load one is written every ten seconds, or sooner if
 * records come fast; else when writes have paused for a second, and when the member stops.
 *
 * Only the duration of a start depends on images. Throw-away clusters write none, and none is written while disk space
 * is short.
 */
import type { HostLink } from '../host-link.js';
import type { IndexSnapshot } from '../mvcc/index-snapshot.js';
import type { MemberLimits, OpenMember } from '../open.js';
import { ImageFile, type ImageName, removeOtherImages } from '../store/image-file.js';
import { stateDirectory } from '../store/state-directory.js';
import type { StateStore } from '../store/state-store.js';

/**
 * The bytes copied in a turn, which takes about a millisecond. Each piece has a fixed cost of as much time as
 * `bytesPerPiece` takes.
 */
const bytesPerTurn = 2 ** 20;
const bytesPerPiece = 2 ** 12;
/** A turn that has added many records copies more, so that the image is not out of date when it is complete. */
const bytesPerRecord = 2 ** 12;
const bytesPerTurnMax = 2 ** 22;
/** An image is written only if this many records, and this share of all records, are newer than the last one. */
const recordsMin = 5_000;
const recordsShareMin = 1 / 16;
/** The share when writes have paused or the member stops: no writer waits for that image. */
const restingShareMin = 1 / 128;
const intervalMs = 10_000;
/** This multiple of `recordsMin` ends an interval early. A start reads so many records in a quarter of a second. */
const INTERVAL_RECORDS_FACTOR = 10;
const pauseMs = 1_000;

interface Copying {
  readonly image: IndexSnapshot;
  readonly file: ImageFile;
}

export class IndexImages {
  readonly #host: HostLink;
  readonly #open: OpenMember;
  readonly #recordsMin: number;
  readonly #bytesPerTurn: number;
  #store: StateStore | undefined;
  /** The directory of the current state. Defragmentation changes it. */
  #directory = '';
  /** The number of that directory, which is compared in every turn. */
  #generation = -1;
  #copying: Copying | undefined;
  /** When the next image may begin. */
  #dueMs: number | undefined;
  /** Mvcc.addedRecords when the named image was begun, at the last attempt or the start, and in the last turn. */
  #records = { named: 0, begun: 0, seen: 0 };
  /** When the pause since the last record makes an image due. */
  #pausedMs = Number.POSITIVE_INFINITY;

  constructor(host: HostLink, open: OpenMember, limits: MemberLimits = {}) {
    this.#host = host;
    this.#open = open;
    this.#recordsMin = limits.imageRecordsMin ?? recordsMin;
    this.#bytesPerTurn = limits.imageBytesPerTurn ?? bytesPerTurn;
  }

  /** Writes a slice of an image, if one is due. Returns whether there is more of it. */
  turn(nowMs: number): boolean {
    if (!this.#open.disk.durable) return false;
    this.#follow();
    this.#dueMs ??= nowMs + intervalMs;
    const { addedRecords } = this.#open.state.applier.mvcc;
    const newRecords = Math.abs(addedRecords - this.#records.seen);
    this.#records.seen = addedRecords;
    if (newRecords > 0) this.#pausedMs = nowMs + pauseMs;
    const isResting = nowMs >= this.#pausedMs;
    const intervalRecords = INTERVAL_RECORDS_FACTOR * this.#recordsMin;
    const isDue = isResting || nowMs >= this.#dueMs || addedRecords - this.#records.begun >= intervalRecords;
    if (this.#copying === undefined && isDue && this.#isWorthIt(isResting ? restingShareMin : recordsShareMin)) {
      this.#dueMs = nowMs + intervalMs;
      this.#pausedMs = Number.POSITIVE_INFINITY;
      this.#begin();
    }
    return this.#copy(Math.min(this.#bytesPerTurn + newRecords * bytesPerRecord, bytesPerTurnMax));
  }

  /** Called when the member stops and everything is committed: writes an image if it is worth it. */
  close(): void {
    if (!this.#open.disk.durable) return;
    this.#follow();
    this.abandon();
    if (!this.#isWorthIt(restingShareMin)) return;
    this.#begin();
    this.#copy(Number.POSITIVE_INFINITY);
  }

  /**
   * An image of the current index, for a copy of the state that has to open quickly. Returns undefined if the copy
   * opens quickly without one. The caller closes it.
   */
  take(): IndexSnapshot | undefined {
    const { store, applier } = this.#open.state;
    const isSmall = store.treeEntries() < this.#recordsMin;
    if (isSmall || store.image !== undefined || applier.mvcc.needsSweep) return undefined;
    this.abandon();
    return applier.mvcc.createIndexSnapshot();
  }

  /** Starts again if the state, or its directory, has been replaced. */
  #follow(): void {
    const { boot, disk, log, state } = this.#open;
    const { store, applier } = state;
    if (store === this.#store && log.stateGeneration === this.#generation) return;
    const directory = stateDirectory(boot.directory, log.stateGeneration);
    this.abandon();
    const isRead = applier.mvcc.indexSnapshotRevision > 0;
    if (store !== this.#store && !isRead) this.#sayWhatWasRead(store);
    removeOtherImages(disk.files, directory, isRead ? store.image : undefined);
    if (store !== this.#store) this.#records = { named: 0, begun: applier.mvcc.addedRecords, seen: 0 };
    this.#store = store;
    this.#directory = directory;
    this.#generation = log.stateGeneration;
  }

  /** Tells the operator why a start took long. */
  #sayWhatWasRead(store: StateStore): void {
    const fields = { records: store.treeEntries() };
    if (store.image !== undefined) {
      this.#host.log('warn', 'rebuilt the key index from all records: its image is damaged or missing', fields);
      store.nameImage(undefined);
    } else if (fields.records >= this.#recordsMin) {
      this.#host.log('info', 'rebuilt the key index from all records: it has no image', fields);
    }
  }

  /** Whether a start would have to read many records, and at least this share of all. */
  #isWorthIt(shareMin: number): boolean {
    const { store, applier } = this.#open.state;
    if (applier.mvcc.needsSweep) return false;
    const records = store.treeEntries();
    const behind = store.image === undefined ? records : applier.mvcc.addedRecords - this.#records.named;
    return behind >= Math.max(this.#recordsMin, records * shareMin);
  }

  #begin(): void {
    const { disk, state } = this.#open;
    this.#records.begun = state.applier.mvcc.addedRecords;
    const image = state.applier.mvcc.createIndexSnapshot();
    try {
      if (disk.hasPlenty(this.#directory, image.bytes)) {
        this.#copying = { image, file: new ImageFile(disk.files, this.#directory) };
      }
    } catch (error) {
      this.#refused(error);
    }
    if (this.#copying === undefined) image.close();
  }

  /** Copies up to `bytesMax`. Returns whether there is more. */
  #copy(bytesMax: number): boolean {
    if (this.#copying === undefined) return false;
    const { image, file } = this.#copying;
    try {
      // Other files grow on the same disk, so its space is checked for every slice.
      if (!this.#open.disk.hasPlenty(this.#directory, 0)) return this.abandon();
      for (let bytes = 0; bytes < bytesMax; ) {
        const piece = image.next();
        if (piece === undefined) {
          this.#copying = undefined;
          this.#name(file.finish(image.revision));
          return false;
        }
        file.write(piece);
        bytes += piece.length + bytesPerPiece;
      }
      return true;
    } catch (error) {
      this.#refused(error);
      return this.abandon();
    }
  }

  /** Commits the name of the new image and removes the former one. */
  #name(image: ImageName): void {
    const { disk, state } = this.#open;
    const { store } = state;
    const former = store.image;
    store.nameImage(image);
    if (store.commitIfRoom()) this.#records.named = this.#records.begun;
    else store.nameImage(former);
    removeOtherImages(disk.files, this.#directory, store.image);
  }

  /** Gives up the image under way, if there is one: the index goes back, or the member ends. */
  abandon(): false {
    this.#copying?.image.close();
    this.#copying?.file.abandon();
    this.#copying = undefined;
    return false;
  }

  /** An error of the disk is logged. Any other error is a defect and thrown again. */
  #refused(error: unknown): void {
    const { syscall, message } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    this.#host.log('warn', 'failed to write the image of the key index', { error: message });
  }
}
