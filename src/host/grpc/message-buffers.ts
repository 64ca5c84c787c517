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

const MIB = 1024 * 1024;

const CONNECTION_BYTES_MAX = 256 * MIB;
const PROCESS_BYTES_MAX = 512 * MIB;
const SHARE_BYTES = 4 * MIB;

/** Between these sizes, buffers are a power of two plus space for a prefix, so that they can be pooled. */
const POOLED_BYTES_MIN = MIB / 16;
const POOLED_BYTES_MAX = 2 * MIB;
const PREFIX_RESERVE_BYTES = 64;
/** Maximum size of the process-wide pool, and the idle time after which it is emptied. */
const POOL_BYTES_MAX = 32 * MIB;
const POOL_IDLE_MS = 5_000;

/** The buffers in use by all connections of the process. */
let processBytes = 0;

const pool = new Map<number, Uint8Array[]>();
let poolBytes = 0;
let poolTimer: Timer | undefined;

/** The buffers of one connection, which count towards its limits. */
export class MessageBuffers {
  /** A single message never reaches the limits, however large messages may be. */
  readonly #messageBytesMax: number;
  #bytes = 0;

  constructor(messageBytesMax: number) {
    this.#messageBytesMax = messageBytesMax;
  }

  /**
   * Returns a replacement for `buffer` with the same content and at least `bytes` of capacity, or undefined if that
   * would exceed a limit.
   */
  grow(buffer: Uint8Array, heldBytes: number, bytes: number): Uint8Array | undefined {
    const size = sizeFor(bytes);
    const moreBytes = size - buffer.length;
    const held = this.#bytes + moreBytes;
    if (held > CONNECTION_BYTES_MAX + this.#messageBytesMax) return undefined;
    if (processBytes + moreBytes > PROCESS_BYTES_MAX + this.#messageBytesMax && held > SHARE_BYTES) return undefined;
    this.#count(moreBytes);
    const grown = takeFromPool(size) ?? allocateAligned(0, size);
    grown.set(buffer.subarray(0, heldBytes));
    returnToPool(buffer);
    return grown;
  }

  /** Stops counting the buffer of a complete message, which now belongs to its receiver. */
  release(buffer: Uint8Array): void {
    this.#count(-buffer.length);
  }

  /** Returns the buffer of an incomplete message to the pool. That is safe because no other code has seen it. */
  abandon(buffer: Uint8Array): void {
    this.#count(-buffer.length);
    returnToPool(buffer);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    processBytes += bytes;
  }
}

function sizeFor(bytes: number): number {
  if (bytes < POOLED_BYTES_MIN || bytes > POOLED_BYTES_MAX + PREFIX_RESERVE_BYTES) return bytes;
  return 2 ** Math.ceil(Math.log2(Math.max(POOLED_BYTES_MIN, bytes - PREFIX_RESERVE_BYTES))) + PREFIX_RESERVE_BYTES;
}

function takeFromPool(size: number): Uint8Array | undefined {
  const pooled = pool.get(size)?.pop();
  if (pooled !== undefined) poolBytes -= size;
  return pooled;
}

function returnToPool(buffer: Uint8Array): void {
  const size = buffer.length;
  if (size < POOLED_BYTES_MIN || size > POOLED_BYTES_MAX + PREFIX_RESERVE_BYTES || poolBytes + size > POOL_BYTES_MAX)
    return;
  const sameSize = pool.get(size);
  if (sameSize === undefined) pool.set(size, [buffer]);
  else sameSize.push(buffer);
  poolBytes += size;
  poolTimer ??= realClock.setTimeout(emptyPool, POOL_IDLE_MS);
  poolTimer.refresh().unref();
}

function emptyPool(): void {
  pool.clear();
  poolBytes = 0;
  poolTimer = undefined;
}
