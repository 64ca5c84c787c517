/**
 * Histories of keys that were written more than once: the revisions before the newest, and the generation of the
 * newest. A history is identified by a number, which may change whenever its content changes.
 *
 *     block   [ created, version, count | main, mark, main, mark, ... ]       the capacity is a power of two
 *
 * Invariant: while an index snapshot is copied (index-snapshot.ts), every element is saved before it changes.
 */

import type { Part, PartReader } from './index-parts.js';
import { Slabs } from './slab.js';
import type { UndoLog } from './undo-log.js';

/** The empty history, without revisions or generation. Any other history is its block's address plus one. */
export const NO_HISTORY = 0;

const CREATED = 0;
const VERSION = 1;
const COUNT = 2;
const REVISIONS = 3;

/** Elements of a chunk: 512 KiB. */
const CHUNK_SHIFT = 16;
const OFFSET_MASK = 2 ** CHUNK_SHIFT - 1;

export class Histories {
  /** Set while an index snapshot is copied. */
  undoLog: UndoLog | undefined;
  readonly #blocks = new Slabs<Float64Array>(CHUNK_SHIFT, length => new Float64Array(length));

  createdMain(history: number): number {
    return this.#chunk(history)[offsetOf(history) + CREATED]!;
  }

  version(history: number): number {
    return this.#chunk(history)[offsetOf(history) + VERSION]!;
  }

  /** The number of revisions. */
  count(history: number): number {
    return history === NO_HISTORY ? 0 : this.#chunk(history)[offsetOf(history) + COUNT]!;
  }

  mainAt(history: number, position: number): number {
    return this.#chunk(history)[offsetOf(history) + REVISIONS + position * 2]!;
  }

  markAt(history: number, position: number): number {
    return this.#chunk(history)[offsetOf(history) + REVISIONS + position * 2 + 1]!;
  }

  /** The position of the newest revision with main <= `atMain`, or -1. */
  positionAt(history: number, atMain: number): number {
    let low = 0;
    let high = this.count(history);
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.mainAt(history, middle) <= atMain) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Appends a revision and returns the history. The caller must set the generation afterwards. */
  push(history: number, main: number, mark: number): number {
    const count = this.count(history);
    const isFull = (count & (count - 1)) === 0;
    const grown = isFull ? this.#move(history, 0, count, count + 1) : history;
    const chunk = this.#chunk(grown);
    const at = offsetOf(grown);
    this.undoLog?.save(chunk, at + COUNT, 1);
    this.undoLog?.save(chunk, at + REVISIONS + count * 2, 2);
    chunk[at + COUNT] = count + 1;
    chunk[at + REVISIONS + count * 2] = main;
    chunk[at + REVISIONS + count * 2 + 1] = mark;
    return grown;
  }

  /**
   * Keeps `count` revisions from position `first` on and returns the history. The caller must then set the generation.
   */
  keep(history: number, first: number, count: number): number {
    if (count > 0) return this.#move(history, first, count, count);
    if (history !== NO_HISTORY) this.#blocks.release(history - 1, blockLength(this.count(history)));
    return NO_HISTORY;
  }

  /** Sets the generation of the key's newest revision, and returns the history. */
  setGeneration(history: number, createdMain: number, version: number): number {
    const made = history === NO_HISTORY ? this.#move(history, 0, 0, 0) : history;
    const chunk = this.#chunk(made);
    const at = offsetOf(made);
    this.undoLog?.save(chunk, at, 2);
    chunk[at + CREATED] = createdMain;
    chunk[at + VERSION] = version;
    return made;
  }

  /** Adds the histories to an index snapshot. */
  capture(parts: Part[]): void {
    this.#blocks.capture(parts, numbers => numbers);
  }

  /** Restores the parts that `capture` added. There must be no histories yet. */
  restore(parts: PartReader): void {
    this.#blocks.restore(parts, numbers => numbers);
  }

  #chunk(history: number): Float64Array {
    return this.#blocks.chunks[(history - 1) >>> CHUNK_SHIFT]!;
  }

  /** Moves `count` revisions, from position `first`, to the start of a new or the same block of size `capacity`. */
  #move(history: number, first: number, count: number, capacity: number): number {
    const previousLength = history === NO_HISTORY ? 0 : blockLength(this.count(history));
    const moved = blockLength(capacity) === previousLength ? history : this.#blocks.allocate(blockLength(capacity)) + 1;
    const target = this.#chunk(moved);
    const to = offsetOf(moved) + REVISIONS;
    this.undoLog?.save(target, offsetOf(moved) + COUNT, 1 + count * 2);
    target[offsetOf(moved) + COUNT] = count;
    if (history === NO_HISTORY) return moved;
    const source = this.#chunk(history);
    const from = offsetOf(history) + REVISIONS + first * 2;
    // Within one block the target offset is lower, so copying forwards is safe.
    for (let index = 0; index < count * 2; index += 1) target[to + index] = source[from + index]!;
    if (moved !== history) this.#blocks.release(history - 1, previousLength);
    return moved;
  }
}

function offsetOf(history: number): number {
  return (history - 1) & OFFSET_MASK;
}

/** Returns the number of elements in a block for `count` revisions. */
function blockLength(count: number): number {
  return REVISIONS + (count <= 1 ? count * 2 : 4 * (1 << (31 - Math.clz32(count - 1))));
}
