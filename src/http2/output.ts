/**
 * Collects bytes for a socket. Frames are written one after the other into segments.
 *
 *     full segments, in order | current segment [ written ... at | free ... ]
 *
 * The buffer owns a segment until `take`. The caller then writes it to the socket and returns it to the pool. A frame
 * never spans two segments: `reserve` starts a new one instead.
 *
 * The first segment of a batch is small if the previous batch was small. Otherwise, sending one event to each of a
 * thousand connections needs a thousand large segments at once, which costs a quarter of the main thread's time.
 */
import { assert } from '../base/assert.js';

export const SEGMENT_BYTES = 64 * 1024;
const SMALL_SEGMENT_BYTES = 2 * 1024;

/** A filled segment: `bytes[0, length)`. */
export interface Segment {
  readonly bytes: Uint8Array;
  readonly length: number;
}

/** Keeps a few segments for reuse. One pool serves all connections of a thread. */
export class SegmentPool {
  readonly #large: Uint8Array[] = [];
  readonly #small: Uint8Array[] = [];
  readonly #maxPooledBytes: number;

  /** Keeps up to `maxPooledBytes` of segments of each size. */
  constructor(maxPooledBytes: number) {
    this.#maxPooledBytes = maxPooledBytes;
  }

  take(large: boolean): Uint8Array {
    return large
      ? (this.#large.pop() ?? new Uint8Array(SEGMENT_BYTES))
      : (this.#small.pop() ?? new Uint8Array(SMALL_SEGMENT_BYTES));
  }

  give(bytes: Uint8Array): void {
    const isLarge = bytes.length === SEGMENT_BYTES;
    assert(isLarge || bytes.length === SMALL_SEGMENT_BYTES, 'segment has an unexpected size', { bytes: bytes.length });
    const free = isLarge ? this.#large : this.#small;
    if (free.length * bytes.length < this.#maxPooledBytes) free.push(bytes);
  }
}

const EMPTY = new Uint8Array(0);

export class OutputBuffer {
  readonly #pool: SegmentPool;
  #full: Segment[] = [];
  #fullBytes = 0;
  #at = 0;
  /** Size of the previous batch. */
  #batchBytes = 0;

  /** The current segment. Offsets returned by `reserve` refer to it. */
  bytes: Uint8Array = EMPTY;

  constructor(pool: SegmentPool) {
    this.#pool = pool;
  }

  /** Number of bytes written but not yet taken. */
  get length(): number {
    return this.#fullBytes + this.#at;
  }

  /**
   * Reserves `length` contiguous bytes, which the caller must fill, and returns their offset in `bytes`. The call may
   * replace `bytes`, so read that field afterward.
   */
  reserve(length: number): number {
    const at = this.#at;
    if (at + length <= this.bytes.length) {
      this.#at = at + length;
      return at;
    }
    assert(length <= SEGMENT_BYTES, 'reservation larger than a segment', { length });
    if (at > 0) {
      this.#full.push({ bytes: this.bytes, length: at });
      this.#fullBytes += at;
    }
    const isFirst = at === 0;
    this.bytes = this.#pool.take(!isFirst || Math.max(this.#batchBytes, length) > SMALL_SEGMENT_BYTES);
    this.#at = length;
    return 0;
  }

  /** Removes and returns all written segments, in order. */
  take(): Segment[] {
    const segments = this.#full;
    this.#batchBytes = this.length;
    if (this.#at > 0) segments.push({ bytes: this.bytes, length: this.#at });
    this.#full = [];
    this.#fullBytes = 0;
    this.bytes = EMPTY;
    this.#at = 0;
    return segments;
  }

  /** Returns all segments to the pool without sending them. */
  discard(): void {
    for (const segment of this.take()) this.#pool.give(segment.bytes);
  }
}
