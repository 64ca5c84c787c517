/**
 * Splits the bytes of a stream into length-prefixed messages (gRPC over HTTP/2, "Length-Prefixed-Message").
 *
 *     | flag u8: 0 plain, 1 compressed | length u32 | message |
 *
 *     complete in a chunk -> passed on without a copy
 *     split by a chunk    -> collected in a buffer of at most twice the bytes that have arrived, never of the announced
 *                            size, and only while the connection is within its limits
 */
import type { MessageBuffers } from './message-buffers.js';

export interface MessageSink {
  /** `bytes[from, to)` is a message, valid during the call. Returns false to stop reading. */
  onMessage(flag: number, bytes: Uint8Array, from: number, to: number): boolean;
  /** A message is announced that exceeds the limit. Nothing more is read. */
  onTooLarge(length: number): void;
  /** The connection's other messages use too much memory. Nothing more is read. */
  onMemoryLimit(): void;
}

export const PREFIX_BYTES = 5;
const emptyBuffer = new Uint8Array(0);

export class MessageReader {
  readonly #bytesMax: number;
  readonly #buffers: MessageBuffers;
  /** The beginning of a split message, including its prefix. */
  #held: Uint8Array = emptyBuffer;
  #heldLength = 0;

  /** `bytesMax` limits the length of a message, `account` the memory of all messages of the connection. */
  constructor(bytesMax: number, buffers: MessageBuffers) {
    this.#bytesMax = bytesMax;
    this.#buffers = buffers;
  }

  /** Whether a message has begun and is not complete. */
  get midMessage(): boolean {
    return this.#heldLength > 0;
  }

  /** Number of buffered bytes of an incomplete message. */
  get heldBytes(): number {
    return this.#heldLength;
  }

  /** The bytes that are missing: of the prefix until that is complete, then of the message. */
  get missingBytes(): number {
    if (this.#heldLength === 0) return 0;
    const wholeBytes = this.#heldLength < PREFIX_BYTES ? PREFIX_BYTES : PREFIX_BYTES + readLength(this.#held, 0);
    return wholeBytes - this.#heldLength;
  }

  /** Reads `bytes[from, to)`. */
  read(bytes: Uint8Array, from: number, to: number, sink: MessageSink) {
    let at = from;
    if (this.#heldLength > 0) {
      at = this.#complete(bytes, from, to, sink);
      if (at === -1) return;
    }
    let wholeBytes = Number.MAX_SAFE_INTEGER;
    while (to - at >= PREFIX_BYTES) {
      const length = readLength(bytes, at);
      if (length > this.#bytesMax) return sink.onTooLarge(length);
      const end = at + PREFIX_BYTES + length;
      if (end > to) {
        wholeBytes = end - at;
        break;
      }
      if (!sink.onMessage(bytes[at]!, bytes, at + PREFIX_BYTES, end)) return;
      at = end;
    }
    if (at < to && !this.#hold(bytes, at, to, wholeBytes)) sink.onMemoryLimit();
  }

  /** Discards the buffered bytes. Call it when nothing more will be read. */
  drop(): void {
    this.#buffers.abandon(this.#held);
    this.#held = emptyBuffer;
    this.#heldLength = 0;
  }

  /** Continues the buffered message. Returns the position after it, or -1 to stop reading. */
  #complete(bytes: Uint8Array, from: number, to: number, sink: MessageSink): number {
    let at = Math.min(to, from + Math.max(0, PREFIX_BYTES - this.#heldLength));
    if (!this.#hold(bytes, from, at)) return this.#reportMemoryLimit(sink);
    if (this.#heldLength < PREFIX_BYTES) return at;
    const length = readLength(this.#held, 0);
    if (length > this.#bytesMax) {
      sink.onTooLarge(length);
      return -1;
    }
    const end = Math.min(to, at + PREFIX_BYTES + length - this.#heldLength);
    if (!this.#hold(bytes, at, end, PREFIX_BYTES + length)) return this.#reportMemoryLimit(sink);
    at = end;
    if (this.#heldLength < PREFIX_BYTES + length) return at;
    const message = this.#held;
    this.#buffers.release(message);
    this.#held = emptyBuffer;
    this.#heldLength = 0;
    return sink.onMessage(message[0]!, message, PREFIX_BYTES, PREFIX_BYTES + length) ? at : -1;
  }

  #reportMemoryLimit(sink: MessageSink): number {
    sink.onMemoryLimit();
    return -1;
  }

  /** Appends to the buffered message. Returns false if a memory limit is reached. */
  #hold(bytes: Uint8Array, from: number, to: number, wholeBytes = Number.MAX_SAFE_INTEGER): boolean {
    if (from === to) return true;
    const length = this.#heldLength + to - from;
    if (length > this.#held.length) {
      const grownBytes = Math.max(length, Math.min(length * 2, wholeBytes));
      const grown = this.#buffers.grow(this.#held, this.#heldLength, grownBytes);
      if (grown === undefined) return false;
      this.#held = grown;
    }
    this.#held.set(bytes.subarray(from, to), this.#heldLength);
    this.#heldLength = length;
    return true;
  }
}

function readLength(bytes: Uint8Array, at: number): number {
  return bytes[at + 1]! * 2 ** 24 + ((bytes[at + 2]! << 16) | (bytes[at + 3]! << 8) | bytes[at + 4]!);
}
