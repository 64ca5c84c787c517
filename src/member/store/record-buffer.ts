/**
 * The records put since the last commit, in the order of their revisions. Their sealed values are packed into a few
 * large blocks.
 *
 *   mains   [ 7 7 8 9 9 9 ]       ascending by (main, sub): a read is a binary search,
 *   subs    [ 0 1 0 0 1 2 ]       a first guess is right when every revision has one record
 *   values  [ . . . . . . ]       views of the blocks, checksum at the end; undefined: deleted again
 *
 * clear() reuses the last block, so views taken before are void then. A block is one ArrayBuffer, because LMDB looks up the
 * address of each.
 */
import { assert } from '../../base/assert.js';
import { EMPTY_BYTES, memoryLike } from '../../base/bytes.js';
import { CHECKSUM_BYTES, recordSeed, seal } from './tables.js';

/** Each block is twice as large as the one before, until one holds what a commit takes. */
const BLOCK_BYTES_MIN = 16 << 10;
const BLOCK_BYTES_MAX = 8 << 20;

export class RecordBuffer {
  readonly mains: number[] = [];
  readonly subs: number[] = [];
  readonly tombstones: boolean[] = [];
  readonly values: (Uint8Array | undefined)[] = [];
  #block = EMPTY_BYTES;
  #used = 0;
  #bytes = 0;

  get length(): number {
    return this.mains.length;
  }

  /** The size of the sealed values. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Copies the value. The record must be greater than all others. */
  push(main: number, sub: number, tombstone: boolean, value: Uint8Array): void {
    const last = this.mains.length - 1;
    assert(
      last < 0 || main > this.mains[last]! || (main === this.mains[last]! && sub > this.subs[last]!),
      'records must ascend',
      { main, sub },
    );
    const sealed = this.#allocate(value.length + CHECKSUM_BYTES);
    sealed.set(value);
    seal(sealed, recordSeed(main, sub));
    this.mains.push(main);
    this.subs.push(sub);
    this.tombstones.push(tombstone);
    this.values.push(sealed);
    this.#bytes += sealed.length;
  }

  /** The position of the first record at or after (main, sub); `length` if there is none. */
  position(main: number, sub: number): number {
    const { mains, subs } = this;
    if (mains.length === 0) return 0;
    let low = 0;
    let high = mains.length;
    const guess = main - mains[0]!;
    if (guess >= 0 && guess < high && mains[guess] === main && subs[guess] === sub) return guess;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const before = mains[middle]! < main || (mains[middle] === main && subs[middle]! < sub);
      if (before) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The position of exactly this record; -1 if there is none. */
  find(main: number, sub: number): number {
    const at = this.position(main, sub);
    return this.mains[at] === main && this.subs[at] === sub ? at : -1;
  }

  /** Removes a record that was not committed yet. */
  drop(at: number): void {
    this.#bytes -= this.values[at]?.length ?? 0;
    this.values[at] = undefined;
  }

  /** Removes all records from revision `main` on. */
  truncate(main: number): void {
    const length = this.position(main, 0);
    for (let at = length; at < this.length; at += 1) this.drop(at);
    this.mains.length = length;
    this.subs.length = length;
    this.tombstones.length = length;
    this.values.length = length;
  }

  clear(): void {
    this.mains.length = 0;
    this.subs.length = 0;
    this.tombstones.length = 0;
    this.values.length = 0;
    this.#used = 0;
    this.#bytes = 0;
  }

  /** A view of `length` bytes. A value larger than a block gets its own memory. */
  #allocate(length: number): Uint8Array {
    if (length > BLOCK_BYTES_MAX) return memoryLike(0, length);
    if (this.#used + length > this.#block.length) {
      this.#block = memoryLike(0, Math.min(BLOCK_BYTES_MAX, Math.max(BLOCK_BYTES_MIN, 2 * this.#block.length, length)));
      this.#used = 0;
    }
    const start = this.#used;
    this.#used = start + length;
    return this.#block.subarray(start, start + length);
  }
}
