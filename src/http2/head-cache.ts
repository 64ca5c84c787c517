/**
 * Caches parsed request heads, keyed by the exact bytes of their header blocks.
 *
 * A client that repeats a request sends the same few bytes each time: indices into the HPACK tables. They mean the same
 * as long as the decoder's table does not change. An entry is therefore only valid for one version of the table, and
 * only blocks that leave the table unchanged are cached.
 */
import type { RequestHead } from './request-head.js';

const ENTRIES_MAX = 8;
const BLOCK_BYTES_MAX = 256;

interface Entry {
  bytes: Uint8Array;
  length: number;
  version: number;
  head: RequestHead;
}

export class HeadCache {
  readonly #entries: Entry[] = [];
  #next = 0;

  /** Returns the cached head for `bytes[from, to)` at this table version, or undefined. */
  find(bytes: Uint8Array, from: number, to: number, version: number): RequestHead | undefined {
    const length = to - from;
    for (let index = 0; index < this.#entries.length; index += 1) {
      const entry = this.#entries[index]!;
      if (entry.length === length && entry.version === version && equals(entry.bytes, bytes, from, length)) {
        return entry.head;
      }
    }
    return undefined;
  }

  /** Caches a head, evicting the oldest entry if the cache is full. */
  add(bytes: Uint8Array, from: number, to: number, version: number, head: RequestHead): void {
    if (to - from > BLOCK_BYTES_MAX) return;
    this.#entries[this.#next] = { bytes: bytes.slice(from, to), length: to - from, version, head };
    this.#next = (this.#next + 1) % ENTRIES_MAX;
  }
}

function equals(cached: Uint8Array, bytes: Uint8Array, from: number, length: number): boolean {
  for (let index = 0; index < length; index += 1) {
    if (cached[index] !== bytes[from + index]) return false;
  }
  return true;
}
