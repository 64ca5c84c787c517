/**
 * The unacknowledged chunks of one snapshot transfer, and which of them must be sent next. Pure.
 *
 * The receiver acknowledges each chunk, in any order. A chunk is lost if a chunk that was first sent after it is
 * acknowledged. The last chunks have no successor, so the oldest chunk is also sent again when the acknowledgements
 * pause. That timeout follows the round-trip time: on a slow link, needless copies would delay the transfer further.
 *
 * Invariant: every chunk is less than WINDOW_CHUNKS ahead of the oldest unacknowledged one.
 */
import { assert } from '../../base/assert.js';

export const WINDOW_CHUNKS = 16;
/** A message carries only these bits of a chunk's sequence number. */
export const SEQUENCE_MASK = 0xffff;

const RESEND_MS_MIN = 100;
/** The timeout until a round trip has been measured. */
const RESEND_MS_INITIAL = 500;

interface Chunk {
  readonly sequence: number;
  readonly bytes: Uint8Array;
  readonly addedMs: number;
  /** The newest sequence number when this chunk was last sent; undefined while it is due. */
  sentWith: number | undefined;
}

export class SendWindow {
  /** The number of chunks that were added. */
  added = 0;
  /** The number of times that a chunk was taken for lost. */
  lost = 0;
  /** Oldest first. */
  #chunks: Chunk[] = [];
  #roundTripMsMin: number | undefined;
  /** The time of the last transmission or new acknowledgement. */
  #activityMs = 0;

  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  get isFull(): boolean {
    return this.added - (this.#chunks[0]?.sequence ?? this.added) >= WINDOW_CHUNKS;
  }

  /** Adds the next chunk of the transfer. It is due until `markSent` is called. */
  add(bytes: Uint8Array, nowMs: number): Chunk {
    assert(!this.isFull, 'a snapshot chunk must be within the window');
    const chunk = { sequence: this.added++, bytes, addedMs: nowMs, sentWith: undefined };
    this.#chunks.push(chunk);
    return chunk;
  }

  /** Returns the oldest chunk that is lost or was never sent. */
  findDue(nowMs: number): Chunk | undefined {
    const [oldest] = this.#chunks;
    const timeoutMs =
      this.#roundTripMsMin === undefined ? RESEND_MS_INITIAL : Math.max(RESEND_MS_MIN, 2 * this.#roundTripMsMin);
    if (oldest?.sentWith !== undefined && nowMs - this.#activityMs >= timeoutMs) this.#markLost(oldest);
    return this.#chunks.find(({ sentWith }) => sentWith === undefined);
  }

  markSent(chunk: Chunk, nowMs: number): void {
    chunk.sentWith = this.added - 1;
    this.#activityMs = nowMs;
  }

  /** Removes an acknowledged chunk. Returns false if it is not in the window, as after a duplicate. */
  acknowledge(maskedSequence: number, nowMs: number): boolean {
    const acknowledged = this.#chunks.find(({ sequence }) => (sequence & SEQUENCE_MASK) === maskedSequence);
    if (acknowledged === undefined) return false;
    this.#chunks = this.#chunks.filter(chunk => chunk !== acknowledged);
    this.#roundTripMsMin = Math.min(this.#roundTripMsMin ?? Number.POSITIVE_INFINITY, nowMs - acknowledged.addedMs);
    this.#activityMs = nowMs;
    for (const chunk of this.#chunks) {
      if (chunk.sentWith !== undefined && chunk.sentWith < acknowledged.sequence) this.#markLost(chunk);
    }
    return true;
  }

  #markLost(chunk: Chunk): void {
    chunk.sentWith = undefined;
    this.lost += 1;
  }
}
