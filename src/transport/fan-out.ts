/**
 * One message body for many streams: the payload of a FanOut record.
 *
 *     | count u32 | { stream u32 | head length u8 | head } x count | body |
 *
 * Every stream gets its head followed by the body. An event for 10,000 watchers is thus encoded once, crosses the ring
 * once, and is in the host's memory once, even if some clients read slowly.
 */
import { assert } from '../base/assert.js';
import { copyBytes } from '../base/bytes.js';

/** A head is one field tag and a varint, so it is always short. */
const HEAD_BYTES_MAX = 32;
const TARGET_BYTES_MAX = 5 + HEAD_BYTES_MAX;

/** Collects the targets of a record. Reused for every record. */
export class FanOutTargets {
  #bytes = new Uint8Array(4096);
  #view = new DataView(this.#bytes.buffer);
  #length = 4;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  reset(): void {
    this.#length = 4;
    this.#count = 0;
  }

  add(streamId: number, head: Uint8Array): void {
    assert(head.length <= HEAD_BYTES_MAX, 'fan-out head is too long', { length: head.length });
    if (this.#length + TARGET_BYTES_MAX > this.#bytes.length) this.#grow();
    this.#view.setUint32(this.#length, streamId, true);
    this.#bytes[this.#length + 4] = head.length;
    copyBytes(head, this.#bytes, this.#length + 5);
    this.#length += 5 + head.length;
    this.#count += 1;
  }

  /** Returns the part of the record before the body. It is valid until the next reset. */
  finish(): Uint8Array {
    this.#view.setUint32(0, this.#count, true);
    return this.#bytes.subarray(0, this.#length);
  }

  #grow(): void {
    const grown = new Uint8Array(this.#bytes.length * 2);
    grown.set(this.#bytes);
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }
}

/**
 * Reads a record's payload. `visit` may keep and share the body, which is a copy; `head` is only valid during the call.
 */
export function readFanOut(
  payload: Uint8Array,
  visit: (streamId: number, head: Uint8Array, body: Uint8Array) => void,
): void {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  const count = view.getUint32(0, true);
  let at = 4;
  for (let target = 0; target < count; target += 1) at += 5 + (payload[at + 4] as number);
  const body = new Uint8Array(payload.subarray(at));
  at = 4;
  for (let target = 0; target < count; target += 1) {
    const length = payload[at + 4] as number;
    const head = heads[length] as Uint8Array;
    for (let byte = 0; byte < length; byte += 1) head[byte] = payload[at + 5 + byte] as number;
    visit(view.getUint32(at, true), head, body);
    at += 5 + length;
  }
}

/** heads[n] is a reusable buffer for a head of n bytes, which avoids an allocation per watcher. */
const heads = Array.from({ length: HEAD_BYTES_MAX + 1 }, (_, length) => new Uint8Array(length));
