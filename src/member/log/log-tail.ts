/**
 * Tracks where every entry of the log is: in memory, in LMDB or in both, and which WAL records are still needed.
 *
 *      garbage      compacted      moved             end
 *   ┆............┆│═════════════│┆═══════════════│┆─────────────│
 *    in LMDB,      dropped        in LMDB           in memory only; their WAL records
 *    to remove                    (and cached)      wait to be moved to LMDB
 *
 * Invariants: the cache reaches to the end of the log and has at least the entries after `movedIndex`. Nothing at or
 * below the compacted index is ever accepted.
 */
import { type Entry, entryBytes } from '../raft/types.js';
import { EntryCache } from './entry-cache.js';
import { TermRuns } from './term-runs.js';
import { WaitingRecords } from './waiting-records.js';

/** A batch of entries to be moved to LMDB. */
interface LogBatch {
  readonly entries: readonly Entry[];
  /** The index up to which LMDB will have the log. */
  readonly lastIndex: number;
}

export class LogTail {
  readonly #cache: EntryCache;
  readonly #cacheBytesMax: number;
  readonly waiting = new WaitingRecords();
  /** The terms of all entries that were appended or read since the log was opened. */
  readonly terms = new TermRuns();
  #compactedIndex: number;
  #movedIndex: number;

  /** LMDB has the log up to `movedIndex`. Entries up to `compactedIndex` are compacted. */
  constructor(compactedIndex: number, movedIndex: number, cacheBytesMax: number) {
    this.#compactedIndex = compactedIndex;
    this.#movedIndex = movedIndex;
    this.#cacheBytesMax = cacheBytesMax;
    this.#cache = new EntryCache(Math.max(movedIndex, compactedIndex) + 1);
  }

  get firstIndex(): number {
    return this.#compactedIndex + 1;
  }

  get lastIndex(): number {
    return this.#cache.end - 1;
  }

  /** Up to this index LMDB has the log, except for compacted entries. */
  get movedIndex(): number {
    return this.#movedIndex;
  }

  /** The entry if it is in memory. */
  cached(index: number): Entry | undefined {
    return index >= this.#cache.first && index < this.#cache.end ? this.#cache.at(index) : undefined;
  }

  /** The average size of the entries in memory. */
  get meanBytes(): number {
    return this.#cache.meanBytes;
  }

  /** The last index before the newest entries that weigh at most `bytesMax`, as far as they are in memory. */
  indexBefore(bytesMax: number): number {
    return this.#cache.indexBefore(bytesMax);
  }

  /** Adds the entries of a durable record. They replace existing ones; compacted ones are skipped. */
  accept(entries: readonly Entry[], sequence: number): void {
    this.acceptUnrecorded(entries);
    this.waiting.push(sequence, entries);
  }

  /** Adds entries without a record, which the caller moves to LMDB at once or accepts again with their record. */
  acceptUnrecorded(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    const from = Math.max(entries[0]!.index, this.firstIndex);
    if (from < this.#cache.end) this.#truncate(from);
    for (const entry of entries) {
      if (entry.index < from) continue;
      this.#cache.push(entry);
      this.terms.learn(entry.index, entry.term);
    }
  }

  compact(toIndex: number): void {
    this.#compactedIndex = toIndex;
    this.#cache.dropBefore(toIndex + 1);
    this.terms.dropBefore(toIndex + 1);
  }

  /** Empties the log, which then continues after `index`. */
  restart(index: number): void {
    this.#compactedIndex = index;
    this.#movedIndex = index;
    this.#cache.reset(index + 1);
    this.terms.truncate(0);
    this.waiting.clear();
  }

  /** The next entries to move, at most `entriesMax` and about `bytesMax`. One entry may be larger. */
  nextBatch(entriesMax: number, bytesMax: number): LogBatch {
    const start = Math.max(this.#movedIndex, this.#compactedIndex) + 1;
    const entries: Entry[] = [];
    let bytes = 0;
    for (let index = start; index < this.#cache.end && entries.length < entriesMax; index += 1) {
      const entry = this.#cache.at(index);
      bytes += entryBytes(entry);
      if (bytes > bytesMax && entries.length > 0) break;
      entries.push(entry);
    }
    return { entries, lastIndex: start - 1 + entries.length };
  }

  /** Records that LMDB has the log up to `lastIndex`, and with it the first `records` waiting records. */
  setMoved(lastIndex: number, records: number): void {
    this.#movedIndex = lastIndex;
    this.waiting.drop(records);
  }

  /**
   * Frees memory: of the entries in LMDB at most `cacheBytesMax` stay. Uncommitted entries always stay, because they
   * will be sent and applied soon.
   */
  shrink(committedIndex: number): void {
    this.#cache.shrink(this.#cacheBytesMax, Math.min(this.#movedIndex, committedIndex) + 1);
  }

  #truncate(from: number): void {
    this.#cache.truncate(from);
    this.terms.truncate(from);
    this.#movedIndex = Math.min(this.#movedIndex, from - 1);
    this.waiting.truncate(from);
  }
}
