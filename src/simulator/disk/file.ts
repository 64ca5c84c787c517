/**
 * An in-memory file that tracks which of its writes are synced.
 *
 *     write ──> visible ──sync──> survives a power cut
 *                          └─fails─> visible, but lost in a power cut unless its page is rewritten
 *
 * A power cut undoes all unsynced writes and then reapplies a random subset of their sectors.
 */
import type { Prng } from '../../base/prng.js';

export const SECTOR_BYTES = 512;
export const PAGE_BYTES = 4096;
/** Longer writes are lost entirely in a power cut. They are zeros that extend a file. */
const KEPT_BYTES_MAX = 32 << 10;
const NOTHING = new Uint8Array(0);
const ZEROS = new Uint8Array(1 << 20);

interface Unsynced {
  readonly position: number;
  readonly length: number;
  /** Undefined if the write is too long to retain. */
  readonly bytes: Uint8Array | undefined;
  readonly before: Uint8Array;
  readonly lengthBefore: number;
}

export class SimulatedFile {
  #bytes = NOTHING;
  #length = 0;
  #unsynced: Unsynced[] = [];
  /** The on-disk content of pages whose sync failed. The kernel considers these pages clean. */
  readonly #dropped = new Map<number, Uint8Array>();

  get length(): number {
    return this.#length;
  }

  write(source: Uint8Array, length: number, position: number): void {
    this.#unsynced.push({
      position,
      length,
      bytes: length > KEPT_BYTES_MAX ? undefined : source.slice(0, length),
      before: this.#bytes.slice(position, position + length),
      lengthBefore: this.#length,
    });
    this.#place(source.subarray(0, length), position);
  }

  /** Until the next sync, a power cut undoes the truncation. */
  truncate(length: number): void {
    const [before, lengthBefore] = [this.#bytes.slice(length, this.#length), this.#length];
    this.#unsynced.push({ position: length, length: lengthBefore - length, bytes: undefined, before, lengthBefore });
    this.#bytes.fill(0, length);
    this.#length = length;
  }

  /** Returns a function that makes the writes so far durable, unless they have been lost by then. */
  prepareSync(): () => void {
    const last = this.#unsynced.at(-1);
    if (last === undefined) return () => {};
    return () => {
      const synced = this.#unsynced.splice(0, this.#unsynced.lastIndexOf(last) + 1);
      if (this.#dropped.size > 0) for (const page of listPages(synced)) this.#dropped.delete(page);
    };
  }

  /** Syncs the `length` bytes at `position`, and undoes all other unsynced writes. */
  syncOnly(position: number, length: number): void {
    const kept = this.#bytes.slice(position, position + length);
    this.#takeBack();
    this.#unsynced = [];
    this.write(kept, kept.length, position);
    this.prepareSync()();
  }

  failSync(): void {
    const pages = listPages(this.#unsynced);
    const written = pages.map(page => this.#page(page));
    const length = this.#length;
    this.#takeBack();
    for (const page of pages) if (!this.#dropped.has(page)) this.#dropped.set(page, this.#page(page));
    for (const [at, page] of pages.entries()) this.#overwrite(page, written[at]!);
    this.#length = length;
    this.#unsynced = [];
  }

  /** Returns a copy of the content. */
  read(): Uint8Array {
    return this.readAt(0, this.#length);
  }

  /** Returns a copy of a part of the content, with zeros after its end. */
  readAt(position: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    bytes.set(this.#bytes.subarray(position, position + length));
    return bytes;
  }

  /** Returns a fully synced file with the same content. */
  copy(): SimulatedFile {
    const copy = new SimulatedFile();
    copy.#bytes = this.#bytes.slice();
    copy.#length = this.#length;
    return copy;
  }

  /** Silently flips bits on disk. */
  flipBits(position: number, mask: number): void {
    if (position < this.#bytes.length) this.#bytes[position]! ^= mask;
  }

  /** Undoes the unsynced writes and reapplies some of their sectors; without `mayTear`, all or none. */
  cutPower(prng: Prng, mayTear: boolean): void {
    this.#takeBack();
    // All sectors are lost, all survive, or each is decided separately.
    const outcome = prng.nextBelow(mayTear ? 4 : 2);
    for (const { position, bytes } of outcome === 0 ? [] : this.#unsynced) {
      if (bytes === undefined) continue;
      for (let from = 0; from < bytes.length; ) {
        const to = Math.min(bytes.length, from + SECTOR_BYTES - ((position + from) % SECTOR_BYTES));
        if (outcome === 1 || prng.nextBelow(2) === 0) this.#place(bytes.subarray(from, to), position + from);
        from = to;
      }
    }
    for (const [page, bytes] of this.#dropped) this.#overwrite(page, bytes);
    this.#unsynced = [];
    this.#dropped.clear();
  }

  #takeBack(): void {
    for (let at = this.#unsynced.length - 1; at >= 0; at -= 1) {
      const { position, length, before, lengthBefore } = this.#unsynced[at]!;
      if (before.length > 0) this.#bytes.set(before, position);
      this.#bytes.fill(0, position + before.length, position + length);
      this.#length = lengthBefore;
    }
  }

  #page(page: number): Uint8Array {
    return this.readAt(page * PAGE_BYTES, PAGE_BYTES);
  }

  /** Bytes beyond the allocated memory are implicitly zero. */
  #overwrite(page: number, bytes: Uint8Array): void {
    const room = this.#bytes.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES);
    room.set(bytes.subarray(0, room.length));
  }

  /** Trailing zeros take no memory. Preallocated WAL files consist mostly of them. */
  #place(source: Uint8Array, position: number): void {
    const end = position + source.length;
    if (end > this.#bytes.length && !(position >= this.#bytes.length && isZero(source))) {
      const larger = new Uint8Array(Math.max(end, this.#bytes.length * 2, PAGE_BYTES));
      larger.set(this.#bytes);
      this.#bytes = larger;
    }
    if (end <= this.#bytes.length) this.#bytes.set(source, position);
    this.#length = Math.max(this.#length, end);
  }
}

function listPages(writes: readonly Unsynced[]): number[] {
  const pages = new Set<number>();
  for (const { position, length } of writes) {
    for (let page = Math.floor(position / PAGE_BYTES); page * PAGE_BYTES < position + length; page += 1)
      pages.add(page);
  }
  return [...pages];
}

function isZero(bytes: Uint8Array): boolean {
  return bytes.length <= ZEROS.length && Buffer.compare(bytes, ZEROS.subarray(0, bytes.length)) === 0;
}
