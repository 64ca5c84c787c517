/**
 * An undo log for arrays that are modified while they are copied chunk by chunk. Applying it to the copy, last record
 * first, restores the contents that the arrays had when copying began.
 *
 *   log   [ old values | part, offset, count ] [ old values | part, offset, count ] ...       read backwards
 *
 * `save` must be called before an array is modified. If a position is saved more than once, its oldest value is
 * restored last.
 */
import type { Part } from './index-parts.js';

/** Number of elements in a chunk of the log. */
const CHUNK_LENGTH = 2 ** 16;
const TRAILER_LENGTH = 3;

type Numbers = Float64Array | Int32Array;

export class UndoLog {
  readonly #partOf = new Map<Part, number>();
  readonly #full: Float64Array[] = [];
  #chunk = new Float64Array(CHUNK_LENGTH);
  #used = 0;
  /** The number of parts that are copied completely. Changes to these no longer matter. */
  #copied = 0;

  constructor(parts: readonly Part[]) {
    for (const [at, part] of parts.entries()) this.#partOf.set(part, at);
  }

  /** Records how many parts are completely copied. */
  copied(parts: number): void {
    this.#copied = parts;
  }

  /** Must be called before `array[from, from + count)` is modified. Ignores arrays outside the index snapshot. */
  save(array: Numbers, from: number, count: number): void {
    const part = this.#partOf.get(array);
    if (part === undefined || part < this.#copied) return;
    if (this.#used + count + TRAILER_LENGTH > this.#chunk.length) this.#begin(count + TRAILER_LENGTH);
    const chunk = this.#chunk;
    // Both arrays have the same type, so this copies bits. Some of these numbers are the bytes of keys.
    chunk.set(array.subarray(from, from + count), this.#used);
    const at = this.#used + count;
    chunk[at] = part;
    chunk[at + 1] = from;
    chunk[at + 2] = count;
    this.#used = at + TRAILER_LENGTH;
  }

  /** The saved content, oldest chunk first. */
  get log(): Float64Array[] {
    return [...this.#full, this.#chunk.subarray(0, this.#used)];
  }

  #begin(length: number): void {
    this.#full.push(this.#chunk.subarray(0, this.#used));
    this.#chunk = new Float64Array(Math.max(CHUNK_LENGTH, length));
    this.#used = 0;
  }
}

/** Writes the saved content back to the copies of the parts. */
export function undo(log: readonly Float64Array[], parts: readonly Part[]): void {
  for (const chunk of [...log].reverse()) {
    for (let end = chunk.length; end > 0; ) {
      const count = chunk[end - 1]!;
      const start = end - TRAILER_LENGTH - count;
      parts[chunk[end - TRAILER_LENGTH]!]!.set(chunk.subarray(start, start + count), chunk[end - 2]!);
      end = start;
    }
  }
}
