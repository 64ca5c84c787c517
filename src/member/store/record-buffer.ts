/**
 * The records put since the last commit, in the order of their revisions. Their sealed values are packed into a few
 * blocks, without an object for each that the garbage collector would have to move.
 *
 *   mains   [ 7 7 8 9 9 9 ]       ascending by (main, sub): a read is a binary search,
 *   subs    [ 0 1 0 0 1 2 ]       a first guess is right when every revision has one record
 *   starts  [ . . . . . . ]       where each value is in its block, checksum at the end
 *   lengths [ . . . . . . ]       0: deleted again
 *
 * clear() reuses the last block, so views taken before are invalid then.
 */
import { assert } from '../../base/assert.js';
import { allocateAligned, EMPTY_BYTES } from '../../base/bytes.js';
import type { ChecksummedPart } from '../../base/crc32c.js';
import { CHECKSUM_BYTES, recordSeed, sealInto } from './tables.js';

/** The size of blocks doubles within these limits. A larger block has one record, and is not reused. */
const BLOCK_BYTES_MIN = 16 << 10;
const BLOCK_BYTES_MAX = 16 << 20;

export class RecordBuffer {
  readonly mains: number[] = [];
  readonly subs: number[] = [];
  readonly tombstones: boolean[] = [];
  readonly #memories: ArrayBufferLike[] = [];
  readonly #starts: number[] = [];
  readonly #lengths: number[] = [];
  #block = EMPTY_BYTES;
  /** The block's `buffer`, which is a slow getter. */
  #memory = EMPTY_BYTES.buffer;
  #used = 0;
  #bytes = 0;

  get length(): number {
    return this.mains.length;
  }

  /** The size of the sealed values. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Copies the value, of which `checksummed` is a part. The record must be greater than all others. */
  push(main: number, sub: number, tombstone: boolean, value: Uint8Array, checksummed?: ChecksummedPart): void {
    const last = this.mains.length - 1;
    assert(
      last < 0 || main > this.mains[last]! || (main === this.mains[last]! && sub > this.subs[last]!),
      'records must ascend',
      { main, sub },
    );
    const length = value.length + CHECKSUM_BYTES;
    if (this.#used + length > this.#block.length)
      this.#addBlock(Math.max(length, Math.min(2 * this.#block.length, BLOCK_BYTES_MAX)));
    sealInto(this.#block, this.#used, value, recordSeed(main, sub), checksummed);
    this.mains.push(main);
    this.subs.push(sub);
    this.tombstones.push(tombstone);
    this.#memories.push(this.#memory);
    this.#starts.push(this.#used);
    this.#lengths.push(length);
    this.#used += length;
    this.#bytes += length;
  }

  /** A view of the sealed value at a position; undefined if it was dropped. */
  sealedAt(at: number): Uint8Array | undefined {
    const length = this.#lengths[at]!;
    return length === 0 ? undefined : new Uint8Array(this.#memories[at]!, this.#starts[at]!, length);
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
    return at < this.length && this.mains[at] === main && this.subs[at] === sub ? at : -1;
  }

  /** Removes a record that was not committed yet. */
  drop(at: number): void {
    this.#bytes -= this.#lengths[at]!;
    this.#lengths[at] = 0;
  }

  /** Removes all records from revision `main` on. */
  truncate(main: number): void {
    const length = this.position(main, 0);
    for (let at = length; at < this.length; at += 1) this.drop(at);
    this.#keep(length);
  }

  clear(): void {
    this.#keep(0);
    this.#used = 0;
    this.#bytes = 0;
    if (this.#block.length > BLOCK_BYTES_MAX) this.#addBlock(BLOCK_BYTES_MIN);
  }

  #keep(records: number): void {
    for (const column of [this.mains, this.subs, this.tombstones, this.#memories, this.#starts, this.#lengths])
      column.length = records;
  }

  /** Continues in a new block of at least `bytes`. */
  #addBlock(bytes: number): void {
    const block = allocateAligned(0, Math.max(BLOCK_BYTES_MIN, bytes));
    this.#used = 0;
    this.#block = block;
    this.#memory = block.buffer;
  }
}
