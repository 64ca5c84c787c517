/**
 * The records put since the last commit, in the order of their revisions. Their sealed values are packed into a few
 * blocks, and their positions into rows of numbers, so that the garbage collector has nothing to trace or move.
 *
 *   main     7 7 8 9 9 9       ascending by (main, sub): a read is a binary search,
 *   mark     0 2 0 0 2 5       sub * 2 + (1 for a tombstone); a first guess is right if every revision has one record
 *   address  . . . . . .       the block of the value, and where it starts there; the checksum is at its end
 *   length   . . . . . .       0: deleted again
 *
 * clear() reuses the last block, so views taken before are invalid then.
 */
import { fail } from '../../base/assert.js';
import { allocateAligned, EMPTY_BYTES } from '../../base/bytes.js';
import type { ChecksummedPart } from '../../base/crc32c.js';
import { CHECKSUM_BYTES, recordSeed, sealInto } from './tables.js';

/** The size of blocks doubles within these limits. A larger block has one record, and is not reused. */
const BLOCK_BYTES_MIN = 16 << 10;
const BLOCK_BYTES_MAX = 16 << 20;
/** An address is the number of its block times this, plus the offset in the block. */
const BLOCK_ADDRESSES = 2 ** 32;

const MAIN = 0;
const MARK = 1;
const ADDRESS = 2;
const LENGTH = 3;
const COLUMNS = 4;
/** The rows are in chunks, so that a large write does not copy them as they grow. */
const CHUNK_SHIFT = 10;
const ROW_MASK = 2 ** CHUNK_SHIFT - 1;
/** Enough for the records of an ordinary commit. */
const REUSED_CHUNKS_MAX = 8;

export class RecordBuffer {
  readonly #chunks: Float64Array[] = [];
  /** The `buffer` of each block, which is a slow getter. */
  #memories: ArrayBufferLike[] = [];
  #block = EMPTY_BYTES;
  #used = 0;
  #length = 0;
  #bytes = 0;

  get length(): number {
    return this.#length;
  }

  /** The size of the sealed values. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Copies the value, of which `checksummed` is a part. The record must be greater than all others. */
  push(main: number, sub: number, tombstone: boolean, value: Uint8Array, checksummed?: ChecksummedPart): void {
    const at = this.#length;
    if (at > 0 && !this.#isBefore(at - 1, main, sub)) fail('records must ascend', { main, sub });
    const length = value.length + CHECKSUM_BYTES;
    if (this.#used + length > this.#block.length)
      this.#addBlock(Math.max(length, Math.min(2 * this.#block.length, BLOCK_BYTES_MAX)));
    sealInto(this.#block, this.#used, value, recordSeed(main, sub), checksummed);
    if (at >>> CHUNK_SHIFT === this.#chunks.length) this.#chunks.push(new Float64Array(COLUMNS << CHUNK_SHIFT));
    this.#set(at, MAIN, main);
    this.#set(at, MARK, sub * 2 + (tombstone ? 1 : 0));
    this.#set(at, ADDRESS, (this.#memories.length - 1) * BLOCK_ADDRESSES + this.#used);
    this.#set(at, LENGTH, length);
    this.#length = at + 1;
    this.#used += length;
    this.#bytes += length;
  }

  mainAt(at: number): number {
    return this.#get(at, MAIN);
  }

  subAt(at: number): number {
    return Math.floor(this.#get(at, MARK) / 2);
  }

  tombstoneAt(at: number): boolean {
    return this.#get(at, MARK) % 2 === 1;
  }

  /** A view of the sealed value at a position; undefined if it was dropped. */
  sealedAt(at: number): Uint8Array | undefined {
    const length = this.#get(at, LENGTH);
    if (length === 0) return undefined;
    const address = this.#get(at, ADDRESS);
    return new Uint8Array(this.#memories[Math.floor(address / BLOCK_ADDRESSES)]!, address >>> 0, length);
  }

  /** The position of the first record at or after (main, sub); `length` if there is none. */
  position(main: number, sub: number): number {
    let low = 0;
    let high = this.#length;
    const guess = high === 0 ? -1 : main - this.mainAt(0);
    if (guess < 0) return 0;
    if (this.#isAt(guess, main, sub)) return guess;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#isBefore(middle, main, sub)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The position of exactly this record; -1 if there is none. */
  find(main: number, sub: number): number {
    const at = this.position(main, sub);
    return this.#isAt(at, main, sub) ? at : -1;
  }

  /** Removes a record that was not committed yet. */
  drop(at: number): void {
    this.#bytes -= this.#get(at, LENGTH);
    this.#set(at, LENGTH, 0);
  }

  /** Removes all records from revision `main` on. */
  truncate(main: number): void {
    const length = this.position(main, 0);
    for (let at = length; at < this.#length; at += 1) this.drop(at);
    this.#length = length;
  }

  clear(): void {
    this.#length = 0;
    this.#used = 0;
    this.#bytes = 0;
    this.#chunks.splice(REUSED_CHUNKS_MAX);
    if (this.#block.length > BLOCK_BYTES_MAX) this.#addBlock(BLOCK_BYTES_MIN);
    this.#memories = this.#memories.slice(-1);
  }

  #get(at: number, column: number): number {
    return this.#chunks[at >>> CHUNK_SHIFT]![(at & ROW_MASK) * COLUMNS + column]!;
  }

  #set(at: number, column: number, value: number): void {
    this.#chunks[at >>> CHUNK_SHIFT]![(at & ROW_MASK) * COLUMNS + column] = value;
  }

  #isAt(at: number, main: number, sub: number): boolean {
    return at < this.#length && this.mainAt(at) === main && this.subAt(at) === sub;
  }

  #isBefore(at: number, main: number, sub: number): boolean {
    const other = this.mainAt(at);
    return other < main || (other === main && this.subAt(at) < sub);
  }

  /** Continues in a new block of at least `bytes`. */
  #addBlock(bytes: number): void {
    this.#block = allocateAligned(0, Math.max(BLOCK_BYTES_MIN, bytes));
    this.#used = 0;
    this.#memories.push(this.#block.buffer);
  }
}
