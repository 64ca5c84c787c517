/**
 * Finds the records that pending compactions will retain, while the others still exist. A copy of the store can then
 * omit the others without waiting for their removal.
 *
 *   search(keysMax) ... search(keysMax) ─> false: all keys are known
 *   nextMain(main), keeps(main, sub, record)       the retained records, in record order
 *
 * Writes may continue, because their revisions are above the compact revision. No compaction may make progress until
 * the copy is done.
 */
import { EMPTY_BYTES, successorKey } from '../../base/bytes.js';
import type { Mvcc } from './mvcc.js';
import { recordKey } from './record.js';

export class RetainedRevisions {
  /** The compact revision. All records above it stay. */
  readonly revision: number;
  readonly #mvcc: Mvcc;
  /** The revisions of records that stay; sorted when the search is complete. */
  #mains: Float64Array = new Float64Array(0);
  readonly #found: number[] = [];
  #nextKey: Uint8Array = EMPTY_BYTES;
  /** The position of the last nextMain(). */
  #at = 0;

  constructor(mvcc: Mvcc) {
    this.#mvcc = mvcc;
    this.revision = mvcc.compactRevision;
  }

  /** The number of records at or below the compact revision that stay. */
  get count(): number {
    return this.#mains.length;
  }

  /** Examines up to `keysMax` keys. Returns whether there are more. */
  search(keysMax: number): boolean {
    const { index } = this.#mvcc;
    const { table } = index;
    const slots = index.slotsFrom(this.#nextKey, keysMax);
    for (const slot of slots) {
      const position = table.positionAt(slot, this.revision);
      if (position < 0) continue;
      const main = table.mainAt(slot, position);
      if (index.keptAt(slot, this.revision, main, table.subAt(slot, position))) this.#found.push(main);
    }
    if (slots.length === keysMax) {
      this.#nextKey = successorKey(table.key(slots[keysMax - 1]!));
      return true;
    }
    this.#mains = Float64Array.from(this.#found).sort();
    return false;
  }

  /** The first revision from `main` on with a record that stays. To be called in ascending order. */
  nextMain(main: number): number {
    while (this.#at < this.#mains.length && this.#mains[this.#at]! < main) this.#at += 1;
    return this.#mains[this.#at] ?? Math.max(main, this.revision + 1);
  }

  /** Whether a record at or below the compact revision stays. */
  keeps(main: number, sub: number, record: Uint8Array): boolean {
    const { index } = this.#mvcc;
    const slot = index.find(recordKey(record));
    return slot !== -1 && index.keptAt(slot, this.revision, main, sub);
  }
}

/** Removes from the index, a key at a time, the records that were removed other than by a compaction's walk. */
export class IndexSweep {
  readonly revision: number;
  readonly #mvcc: Mvcc;
  #nextKey: Uint8Array = EMPTY_BYTES;

  constructor(mvcc: Mvcc, revision: number) {
    this.#mvcc = mvcc;
    this.revision = revision;
  }

  /** Examines up to `keysMax` keys. Returns true after the last slice, when the compaction is finished. */
  step(keysMax: number): boolean {
    const { index } = this.#mvcc;
    const { table } = index;
    const slots = index.slotsFrom(this.#nextKey, keysMax);
    const isLast = slots.length < keysMax;
    if (!isLast) this.#nextKey = successorKey(table.key(slots[keysMax - 1]!));
    for (const slot of slots) {
      const position = table.positionAt(slot, this.revision);
      if (position < 0) continue;
      const isKept = !table.tombstoneAt(slot, position) || table.mainAt(slot, position) === this.revision;
      index.dropOldest(slot, isKept ? position : position + 1);
    }
    if (!isLast) return false;
    this.#mvcc.markSwept();
    if (this.revision > this.#mvcc.finishedCompactRevision) this.#mvcc.finishCompaction(this.revision);
    return true;
  }
}
