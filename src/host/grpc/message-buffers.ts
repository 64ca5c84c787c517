/**
 * Buffers for messages that have not arrived completely. Their size is limited for each connection and for the process.
 *
 *     up to connectionBytesMax, plus one message    for each connection, whatever the others use
 *     up to shareBytes, plus one message            for each connection, when all together use processBytesMax
 *
 * These limits are a last resort. A connection only comes near them with thousands of concurrent calls that each fill
 * their initial window; large requests wait for windows long before (http2/receive-windows.ts). Without the limits, a
 * client could make the process hold a window for every stream that it opens.
 *
 * Buffers that were too small, or whose message never became complete, are reused for a while. New memory costs a page
 * fault for every four kilobytes, and discarded memory costs garbage collections, so that unfinished messages would be
 * more expensive than others. No other code has seen these buffers. The buffer of a complete message is passed on with
 * it.
 */
import { allocateAligned } from '../../base/bytes.js';
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';

const mib = 1024 * 1024;

const connectionBytesMax = 256 * mib;
const processBytesMax = 512 * mib;
const shareBytes = 4 * mib;

/** Between these sizes, buffers are powers of two plus room for a prefix, so that they are interchangeable. */
const pooledBytesMin = mib / 16;
const pooledBytesMax = 2 * mib;
const prefixRoomBytes = 64;
/** The size of the spare buffers of all connections, and how long they are kept unused. */
const spareBytesMax = 32 * mib;
const spareMs = 5_000;

/** The buffers in use by all connections of the process. */
let processBytes = 0;

const spares = new Map<number, Uint8Array[]>();
let spareBytes = 0;
let emptying: Timer | undefined;

/** The buffers of one connection, which count towards its limits. */
export class MessageBuffers {
  /** A single message never reaches the limits, however large messages may be. */
  readonly #messageBytesMax: number;
  #bytes = 0;

  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /**
   * Returns a buffer of at least `bytes` that starts with the content of `buffer` and replaces it; undefined if there
   * is no room.
   */
  grow(buffer: Uint8Array, heldBytes: number, bytes: number): Uint8Array | undefined {
    const size = sizeFor(bytes);
    const moreBytes = size - buffer.length;
    const held = this.#bytes + moreBytes;
    if (held > connectionBytesMax + this.#messageBytesMax) return undefined;
    if (processBytes + moreBytes > processBytesMax + this.#messageBytesMax && held > shareBytes) return undefined;
    this.#count(moreBytes);
    const grown = takeSpare(size) ?? allocateAligned(0, size);
    grown.set(buffer.subarray(0, heldBytes));
    keepSpare(buffer);
    return grown;
  }

  /** A message is complete, and its buffer is passed on with it. */
  release(buffer: Uint8Array): void {
    this.#count(-buffer.length);
  }

  /** A message will never be complete. Its buffer can be reused, because no other code has seen it. */
  abandon(buffer: Uint8Array): void {
    this.#count(-buffer.length);
    keepSpare(buffer);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    processBytes += bytes;
  }
}

function sizeFor(bytes: number): number {
  if (bytes < pooledBytesMin || bytes > pooledBytesMax + prefixRoomBytes) return bytes;
  return 2 ** Math.ceil(Math.log2(Math.max(pooledBytesMin, bytes - prefixRoomBytes))) + prefixRoomBytes;
}

function takeSpare(size: number): Uint8Array | undefined {
  const spare = spares.get(size)?.pop();
  if (spare !== undefined) spareBytes -= size;
  return spare;
}

function keepSpare(buffer: Uint8Array): void {
  const size = buffer.length;
  if (size < pooledBytesMin || size > pooledBytesMax + prefixRoomBytes || spareBytes + size > spareBytesMax) return;
  const alike = spares.get(size);
  if (alike === undefined) spares.set(size, [buffer]);
  else alike.push(buffer);
  spareBytes += size;
  emptying ??= realClock.setTimeout(emptySpares, spareMs);
  emptying.refresh().unref();
}

function emptySpares(): void {
  spares.clear();
  spareBytes = 0;
  emptying = undefined;
}
