/**
 * Memory for very many small blocks of numbers, which the garbage collector does not have to trace.
 *
 * With an object for each key, a million keys would be traced again and again. Here they are in a few large typed
 * arrays:
 *
 *     chunks   [ chunk 0 | chunk 1 | ... ]          each of 2^chunkShift elements
 *     address  = chunk number * 2^chunkShift + offset in the chunk
 *
 * A block never crosses a chunk. A block longer than a chunk gets a dedicated chunk. Released blocks are reused for
 * the same length; callers round lengths up, so that there are few different ones. The caller decides what an element
 * is.
 */
import { assert } from '../../base/assert.js';
import type { Part, PartReader } from './index-parts.js';

/** Addresses fit in 31 bits, so that bit operations can split them: 16 GiB of 8-byte elements. */
const ADDRESS_MAX = 2 ** 31;

export class Slabs<Chunk> {
  /** The block at `address`: chunks[address >>> chunkShift], elements from (address & offsetMask) on. */
  readonly chunks: Chunk[] = [];
  readonly chunkShift: number;
  readonly offsetMask: number;
  readonly #create: (length: number) => Chunk;
  readonly #free = new Map<number, number[]>();
  /** Numbers of chunks whose long block was released. */
  readonly #freeChunks: number[] = [];
  #bumpChunk = -1;
  #bumpOffset: number;

  constructor(chunkShift: number, create: (length: number) => Chunk) {
    this.chunkShift = chunkShift;
    this.offsetMask = 2 ** chunkShift - 1;
    this.#create = create;
    this.#bumpOffset = 2 ** chunkShift;
  }

  /** Address of a block of `length` elements with unspecified content. */
  allocate(length: number): number {
    const chunkLength = this.offsetMask + 1;
    if (length > chunkLength) return this.#addChunk(length) << this.chunkShift;
    const released = this.#free.get(length)?.pop();
    if (released !== undefined) return released;
    if (this.#bumpOffset + length > chunkLength) {
      this.#bumpChunk = this.#addChunk(chunkLength);
      this.#bumpOffset = 0;
    }
    const address = (this.#bumpChunk << this.chunkShift) + this.#bumpOffset;
    this.#bumpOffset += length;
    return address;
  }

  /** Frees a block. `length` must be the allocated length. */
  release(address: number, length: number): void {
    if (length > this.offsetMask + 1) {
      const chunk = address >>> this.chunkShift;
      this.chunks[chunk] = this.#create(0);
      this.#freeChunks.push(chunk);
      return;
    }
    const released = this.#free.get(length);
    if (released === undefined) this.#free.set(length, [address]);
    else released.push(address);
  }

  /** Adds the slab to an index snapshot: a copy of its lists, then the chunks themselves. */
  capture(parts: Part[], numbersOf: (chunk: Chunk) => Float64Array): void {
    parts.push(new Float64Array([this.chunks.length, this.#bumpChunk, this.#bumpOffset, ...this.#free.keys()]));
    parts.push(new Int32Array(this.#freeChunks));
    for (const released of this.#free.values()) parts.push(new Int32Array(released));
    for (const chunk of this.chunks) parts.push(numbersOf(chunk));
  }

  /** Restores a new slab from what `capture` returned. */
  restore(parts: PartReader, chunkOf: (numbers: Float64Array) => Chunk): void {
    const [chunks, bumpChunk, bumpOffset, ...lengths] = parts.numbers() as unknown as [number, number, number];
    this.#bumpChunk = bumpChunk;
    this.#bumpOffset = bumpOffset;
    for (const chunk of parts.integers()) this.#freeChunks.push(chunk);
    for (const length of lengths) this.#free.set(length, Array.from(parts.integers()));
    for (let chunk = 0; chunk < chunks; chunk += 1) this.chunks.push(chunkOf(parts.numbers()));
  }

  #addChunk(length: number): number {
    const chunk = this.#freeChunks.pop() ?? this.chunks.length;
    assert((chunk + 1) * (this.offsetMask + 1) <= ADDRESS_MAX, 'the index is full', { chunk });
    this.chunks[chunk] = this.#create(length);
    return chunk;
  }
}
