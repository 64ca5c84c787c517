/**
 * What the key table knows of keys that were written more than once: their revisions before the newest, and the generation
 * of the newest. A history is a number, which may change with every change of its content.
 *
 *     block   [ created, version, count | main, mark, main, mark, ... ]       room for a power of two of revisions
 *
 * Invariant: while an image is copied (index-image.ts), every number of its parts is saved before it changes.
 */
import type { BeforeImages } from './before-images.js';
import type { Part, PartReader } from './index-parts.js';
import { Slabs } from './slab.js';

/** It has no revisions and no generation. Any other history is the address of its block plus one. */
export const NO_HISTORY = 0;

const CREATED = 0;
const VERSION = 1;
const COUNT = 2;
const REVISIONS = 3;

/** Elements of a chunk: 512 KiB. */
const CHUNK_SHIFT = 16;
const OFFSET_MASK = 2 ** CHUNK_SHIFT - 1;

export class Histories {
  /** Set while an image is copied. */
  before: BeforeImages | undefined;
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

  /** Adds a revision behind the others, and returns the history. Its generation is to be set afterwards. */
  push(history: number, main: number, mark: number): number {
    const count = this.count(history);
    const isFull = (count & (count - 1)) === 0;
    const grown = isFull ? this.#move(history, 0, count, count + 1) : history;
    const chunk = this.#chunk(grown);
    const at = offsetOf(grown);
    this.before?.save(chunk, at + COUNT, 1);
    this.before?.save(chunk, at + REVISIONS + count * 2, 2);
    chunk[at + COUNT] = count + 1;
    chunk[at + REVISIONS + count * 2] = main;
    chunk[at + REVISIONS + count * 2 + 1] = mark;
    return grown;
  }

  /** Keeps `count` revisions from position `first` on, and returns the history. Its generation is to be set afterwards. */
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
    this.before?.save(chunk, at, 2);
    chunk[at + CREATED] = createdMain;
    chunk[at + VERSION] = version;
    return made;
  }

  /** Adds the histories to an image. */
  capture(parts: Part[]): void {
    this.#blocks.capture(parts, numbers => numbers);
  }

  /** Takes over what `capture` gave; only while there is no history. */
  restore(parts: PartReader): void {
    this.#blocks.restore(parts, numbers => numbers);
  }

  #chunk(history: number): Float64Array {
    return this.#blocks.chunks[(history - 1) >>> CHUNK_SHIFT]!;
  }

  /** Moves `count` revisions from position `first` on to the front of a block for `room` revisions, maybe the same. */
  #move(history: number, first: number, count: number, room: number): number {
    const formerLength = history === NO_HISTORY ? 0 : blockLength(this.count(history));
    const moved = blockLength(room) === formerLength ? history : this.#blocks.allocate(blockLength(room)) + 1;
    const target = this.#chunk(moved);
    const to = offsetOf(moved) + REVISIONS;
    this.before?.save(target, offsetOf(moved) + COUNT, 1 + count * 2);
    target[offsetOf(moved) + COUNT] = count;
    if (history === NO_HISTORY) return moved;
    const source = this.#chunk(history);
    const from = offsetOf(history) + REVISIONS + first * 2;
    // Towards lower offsets when it is the same block: front to back is safe.
    for (let index = 0; index < count * 2; index += 1) target[to + index] = source[from + index]!;
    if (moved !== history) this.#blocks.release(history - 1, formerLength);
    return moved;
  }
}

function offsetOf(history: number): number {
  return (history - 1) & OFFSET_MASK;
}

/** Elements of the block for `count` revisions. */
function blockLength(count: number): number {
  return REVISIONS + (count <= 1 ? count * 2 : 4 * (1 << (31 - Math.clz32(count - 1))));
}
