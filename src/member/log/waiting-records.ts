/**
 * The WAL records that have not been moved to LMDB yet, oldest first. Each has the last log index for which it is still
 * needed, or 0 if it has no entries. Once LMDB has the log up to an index, all records up to that index are flushed.
 */
import type { Entry } from '../raft/types.js';

interface WaitingRecord {
  readonly sequence: number;
  lastIndex: number;
}

export class WaitingRecords {
  readonly #records: WaitingRecord[] = [];

  get length(): number {
    return this.#records.length;
  }

  push(sequence: number, entries: readonly Entry[]): void {
    const last = entries[entries.length - 1];
    this.#records.push({ sequence, lastIndex: last === undefined ? 0 : last.index });
  }

  /** The entries from `from` on were replaced, so no record is needed for them. */
  truncate(from: number): void {
    for (let at = this.#records.length - 1; at >= 0; at -= 1) {
      const record = this.#records[at]!;
      // The indexes of records with entries ascend.
      if (record.lastIndex > 0 && record.lastIndex < from) return;
      record.lastIndex = Math.min(record.lastIndex, from - 1);
    }
  }

  /** Returns how many records are flushed once LMDB has the log up to `index`. */
  countUpTo(index: number): number {
    let count = 0;
    while (count < this.#records.length && this.#records[count]!.lastIndex <= index) count += 1;
    return count;
  }

  /** The sequence of the record at this position; undefined after the last. */
  sequenceAt(at: number): number | undefined {
    return this.#records[at]?.sequence;
  }

  drop(count: number): void {
    this.#records.splice(0, count);
  }

  clear(): void {
    this.#records.length = 0;
  }
}
