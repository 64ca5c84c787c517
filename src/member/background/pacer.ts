/**
 * Sets the pace of a compaction under load. Pure.
 *
 * All members compact at the same time, and at full speed they would take every core from the writes. Under load, a
 * compaction therefore gets a fixed rate, in short slices. At a high write rate it gets more, because it must gain on
 * the new records. A store with few old revisions gets less, because its compaction reads much and frees little.
 */

/** The write rate is measured over at least this time. */
const WINDOW_MS = 100;
/** From this number of new records per millisecond on, a member is under load. */
const LOAD_RECORDS_PER_MS = 1;
/** Takes less than a tenth of a core. */
const RECORDS_PER_MS = 20;
const RECORDS_PER_NEW_RECORD = 2;
/** A store with at most this many records for each key gets only SLOW_RECORDS_PER_MS. */
const SLOW_RECORDS_PER_KEY_MAX = 1.25;
const SLOW_RECORDS_PER_MS = 4;
/** Shorter slices would spend much of their time on finding their first record. */
const SLICE_RECORDS_MIN = 200;

export class Pacer {
  #isUnderLoad = false;
  #windowMs = 0;
  #windowRecords = 0;
  #nowMs = 0;
  #addedRecords = 0;
  /** The same at the last slice. */
  #sliceMs = 0;
  #sliceRecords = 0;

  get isUnderLoad(): boolean {
    return this.#isUnderLoad;
  }

  /** Measures the load. `addedRecords` is the number of records that have been added to the store so far. */
  advance(nowMs: number, addedRecords: number): void {
    this.#nowMs = nowMs;
    this.#addedRecords = addedRecords;
    if (nowMs - this.#windowMs < WINDOW_MS) return;
    this.#isUnderLoad = addedRecords - this.#windowRecords >= (nowMs - this.#windowMs) * LOAD_RECORDS_PER_MS;
    this.#windowMs = nowMs;
    this.#windowRecords = addedRecords;
  }

  /** Returns the number of records in the slice that is due, or 0. Work beyond `recordsMax` is not made up for. */
  takeSlice(recordsMax: number, recordsPerKey: number): number {
    const elapsedMs = this.#nowMs - this.#sliceMs;
    const newRecords = this.#addedRecords - this.#sliceRecords;
    const due =
      recordsPerKey <= SLOW_RECORDS_PER_KEY_MAX
        ? elapsedMs * SLOW_RECORDS_PER_MS
        : Math.max(elapsedMs * RECORDS_PER_MS, newRecords * RECORDS_PER_NEW_RECORD);
    if (due < SLICE_RECORDS_MIN) return 0;
    this.#sliceMs = this.#nowMs;
    this.#sliceRecords = this.#addedRecords;
    return Math.min(Math.floor(due), recordsMax);
  }
}
