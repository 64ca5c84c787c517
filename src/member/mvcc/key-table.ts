/**
 * What is known about each user key: its bytes and its revisions that compaction has not removed.
 *
 * A key is a number, its slot: the address of a block of eight-byte elements. The key lies right behind the numbers
 * that go with it, so that to find a key is two or three fetches from memory: the hash entry, and one or two lines of
 * the block. Revisions before the newest lie in the key's history (histories.ts), because nearly every operation asks for
 * the newest alone:
 *
 *     block   [ main | mark, key length, leaf, history | key bytes ]       mark = sub * 2 + (1 for a tombstone)
 *               eight  four bytes each
 *     shards  256 hash tables of (hash, slot + 1) pairs; they grow one at a time, so that no growth is long
 *
 * A tombstone ends a generation. `created` (main of the generation's first put) and `version` (puts since) describe the
 * generation of the newest revision and are 0 when that is a tombstone. Older generations need neither: their records
 * carry both. They are part of the history, too. A key that was put once has none: its one revision tells both.
 *
 *     operation        revisions afterwards ("t" = tombstone)       created  version
 *     put at 5         5.0                                                5        1
 *     put at 7         5.0  7.0                                           5        2
 *     delete at 9      5.0  7.0  9.0t                                     0        0
 *     put at 12        5.0  7.0  9.0t  12.0                              12        1
 *     compact at 8     7.0  9.0t  12.0        newest at or below 8 is the put 7.0: kept
 *     compact at 9     9.0t  12.0             the tombstone is exactly at 9: kept (etcd 3.6)
 *     compact at 11    12.0                   newest at or below 11 is the tombstone 9.0t: dropped
 *
 * Invariants (V3): revisions of a key ascend strictly by (main, sub); created <= main of the generation's puts. While an
 * image is copied (index-image.ts), every number of its parts is saved before it changes.
 */
import { assert } from '../../base/assert.js';
import type { BeforeImages } from './before-images.js';
import { Histories, NO_HISTORY } from './histories.js';
import type { Part, PartReader } from './index-parts.js';
import { Slabs } from './slab.js';

/** Places in a block that is seen as numbers of eight bytes, and as integers of four. */
const MAIN = 0;
const MARK = 2;
const KEY_LENGTH = 3;
const LEAF = 4;
const HISTORY = 5;
type IntegerField = typeof MARK | typeof KEY_LENGTH | typeof LEAF | typeof HISTORY;
/** The elements before the key, and their bytes. */
const ROW_LENGTH = 3;
const ROW_BYTES = ROW_LENGTH * 8;

/** Elements of a chunk: 256 KiB. */
const ROW_CHUNK_SHIFT = 15;
const ROW_OFFSET_MASK = 2 ** ROW_CHUNK_SHIFT - 1;
const SHARD_MASK = 255;
const SHARD_CAPACITY_MIN = 16;

/** One memory, seen as numbers, as integers and as bytes. */
interface RowChunk {
  readonly numbers: Float64Array;
  readonly integers: Int32Array;
  readonly bytes: Uint8Array;
}

export class KeyTable {
  readonly #rows = new Slabs<RowChunk>(ROW_CHUNK_SHIFT, length => rowChunk(new Float64Array(length)));
  readonly #histories = new Histories();
  readonly #shards = emptyShards();
  readonly #shardSizes = new Int32Array(SHARD_MASK + 1);
  #before: BeforeImages | undefined;

  /** Set while an image is copied. */
  get before(): BeforeImages | undefined {
    return this.#before;
  }

  set before(before: BeforeImages | undefined) {
    this.#before = before;
    this.#histories.before = before;
  }

  /** The slot of a key, or -1. */
  find(key: Uint8Array): number {
    const hash = hashOf(key);
    const shard = this.#shards[hash & SHARD_MASK]!;
    const mask = shard.length / 2 - 1;
    for (let at = (hash >>> 8) & mask; ; at = (at + 1) & mask) {
      const entry = shard[at * 2 + 1]!;
      if (entry === 0) return -1;
      if (shard[at * 2] === hash && this.#keyEquals(entry - 1, key)) return entry - 1;
    }
  }

  /** A new slot for a key that is not in the table; `key` is copied. It has no revision yet. */
  add(key: Uint8Array): number {
    const slot = this.#rows.allocate(blockLength(key.length));
    const { numbers, integers, bytes } = this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!;
    const at = slot & ROW_OFFSET_MASK;
    // A key that was removed meanwhile may have lain here.
    this.#before?.save(numbers, at, blockLength(key.length));
    numbers.fill(0, at, at + ROW_LENGTH);
    integers[at * 2 + KEY_LENGTH] = key.length;
    const keyAt = at * 8 + ROW_BYTES;
    for (let index = 0; index < key.length; index += 1) bytes[keyAt + index] = key[index]!;
    const hash = hashOf(key);
    this.#insert(hash & SHARD_MASK, hash, slot + 1);
    return slot;
  }

  /** Forgets a key that has no revision any more. */
  remove(slot: number): void {
    assert(this.count(slot) === 0, 'only a key without revisions is forgotten');
    const key = this.key(slot);
    this.#erase(hashOf(key), slot + 1);
    this.#rows.release(slot, blockLength(key.length));
  }

  /** The key's bytes: a view, valid until the key is removed. */
  key(slot: number): Uint8Array {
    const { integers, bytes } = this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!;
    const at = slot & ROW_OFFSET_MASK;
    const keyAt = at * 8 + ROW_BYTES;
    return bytes.subarray(keyAt, keyAt + integers[at * 2 + KEY_LENGTH]!);
  }

  /** Byte order of the slot's key against `other`: negative, zero or positive. */
  compareKey(slot: number, other: Uint8Array): number {
    const { integers, bytes } = this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!;
    const at = slot & ROW_OFFSET_MASK;
    const keyAt = at * 8 + ROW_BYTES;
    const length = integers[at * 2 + KEY_LENGTH]!;
    const shorter = Math.min(length, other.length);
    for (let index = 0; index < shorter; index += 1) {
      const difference = bytes[keyAt + index]! - other[index]!;
      if (difference !== 0) return difference;
    }
    return length - other.length;
  }

  /** Where the tree keeps the key. */
  leaf(slot: number): number {
    return this.#integer(slot, LEAF);
  }

  setLeaf(slot: number, leaf: number): void {
    this.#before?.save(this.#row(slot), this.#at(slot) + (LEAF >> 1), 1);
    this.#setInteger(slot, LEAF, leaf);
  }

  /** Main of the newest revision; 0 when there is none. */
  newestMain(slot: number): number {
    return this.#row(slot)[this.#at(slot) + MAIN]!;
  }

  newestSub(slot: number): number {
    return this.#integer(slot, MARK) >>> 1;
  }

  createdMain(slot: number): number {
    const history = this.#integer(slot, HISTORY);
    if (history !== NO_HISTORY) return this.#histories.createdMain(history);
    return this.live(slot) ? this.newestMain(slot) : 0;
  }

  version(slot: number): number {
    const history = this.#integer(slot, HISTORY);
    if (history !== NO_HISTORY) return this.#histories.version(history);
    return this.live(slot) ? 1 : 0;
  }

  /** Whether the key exists at the newest revision. */
  live(slot: number): boolean {
    const { numbers, integers } = this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!;
    const at = slot & ROW_OFFSET_MASK;
    return numbers[at + MAIN] !== 0 && (integers[at * 2 + MARK]! & 1) === 0;
  }

  /** Number of revisions. */
  count(slot: number): number {
    return this.newestMain(slot) === 0 ? 0 : this.#histories.count(this.#integer(slot, HISTORY)) + 1;
  }

  /** Adds a put. `version` 1 starts a generation; `createdMain` is the main of its first put. */
  put(slot: number, main: number, sub: number, createdMain: number, version: number): void {
    assert(createdMain <= main && version >= 1, 'a put lies in its generation', { main, createdMain, version });
    this.#setHistory(slot, this.#push(slot, main, sub * 2), createdMain, version);
  }

  /** Adds the end of the generation. */
  tombstone(slot: number, main: number, sub: number): void {
    this.#setHistory(slot, this.#push(slot, main, sub * 2 + 1), 0, 0);
  }

  /** Position of the newest revision with main <= `atMain`, or -1: 0 is the oldest, count - 1 the newest. */
  positionAt(slot: number, atMain: number): number {
    if (this.newestMain(slot) <= atMain) return this.count(slot) - 1;
    return this.#histories.positionAt(this.#integer(slot, HISTORY), atMain);
  }

  mainAt(slot: number, position: number): number {
    const history = this.#integer(slot, HISTORY);
    const isOlder = position < this.#histories.count(history);
    return isOlder ? this.#histories.mainAt(history, position) : this.newestMain(slot);
  }

  subAt(slot: number, position: number): number {
    return this.#markAt(slot, position) >>> 1;
  }

  tombstoneAt(slot: number, position: number): boolean {
    return (this.#markAt(slot, position) & 1) === 1;
  }

  /** Whether the key exists at revision `atMain`. */
  liveAt(slot: number, atMain: number): boolean {
    if (this.newestMain(slot) <= atMain) return this.live(slot);
    const position = this.positionAt(slot, atMain);
    return position >= 0 && !this.tombstoneAt(slot, position);
  }

  /** Forgets the `positions` oldest revisions, because their records are gone. */
  dropOldest(slot: number, positions: number): void {
    const count = this.count(slot);
    assert(positions >= 0 && positions <= count, 'drops revisions that it has', { positions });
    if (positions === 0) return;
    assert(positions < count || !this.live(slot), 'the newest revision of a key that exists is never dropped');
    const createdMain = this.createdMain(slot);
    const version = this.version(slot);
    this.#before?.save(this.#row(slot), this.#at(slot), ROW_LENGTH);
    if (positions === count) this.#setNewest(slot, 0, 0);
    const history = this.#histories.keep(this.#integer(slot, HISTORY), positions, Math.max(count - 1 - positions, 0));
    this.#setHistory(slot, history, createdMain, version);
  }

  /**
   * Takes back every revision behind `position` (-1: all). `createdMain` and `version` are those of the revision that is
   * the newest then; 0 for a tombstone, or for none.
   */
  rollBack(slot: number, position: number, createdMain: number, version: number): void {
    assert(this.#before === undefined, 'nothing is taken back while an image is copied');
    if (position < 0) this.#setNewest(slot, 0, 0);
    else this.#setNewest(slot, this.mainAt(slot, position), this.#markAt(slot, position));
    const history = this.#histories.keep(this.#integer(slot, HISTORY), 0, Math.max(position, 0));
    this.#setHistory(slot, history, createdMain, version);
  }

  /** Adds the table to an image. */
  capture(parts: Part[]): void {
    this.#rows.capture(parts, ({ numbers }) => numbers);
    this.#histories.capture(parts);
    parts.push(this.#shardSizes.slice(), ...this.#shards);
  }

  /** Takes over what `capture` gave; only of a new table. */
  restore(parts: PartReader): void {
    this.#rows.restore(parts, rowChunk);
    this.#histories.restore(parts);
    this.#shardSizes.set(parts.integers());
    for (let shard = 0; shard <= SHARD_MASK; shard += 1) this.#shards[shard] = parts.integers();
  }

  #row(slot: number): Float64Array {
    return this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!.numbers;
  }

  #at(slot: number): number {
    return slot & ROW_OFFSET_MASK;
  }

  #integer(slot: number, field: IntegerField): number {
    return this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!.integers[(slot & ROW_OFFSET_MASK) * 2 + field]!;
  }

  #setInteger(slot: number, field: IntegerField, value: number): void {
    this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!.integers[(slot & ROW_OFFSET_MASK) * 2 + field] = value;
  }

  #markAt(slot: number, position: number): number {
    const history = this.#integer(slot, HISTORY);
    const isOlder = position < this.#histories.count(history);
    return isOlder ? this.#histories.markAt(history, position) : this.#integer(slot, MARK);
  }

  /** Sets a newer revision. Returns the history with the former one, for `#setHistory`. */
  #push(slot: number, main: number, mark: number): number {
    const newestMain = this.newestMain(slot);
    const newestMark = this.#integer(slot, MARK);
    if (main < newestMain || (main === newestMain && mark >>> 1 <= newestMark >>> 1)) {
      assert(false, 'revisions of a key ascend', { main, mark, newestMain, newestMark });
    }
    this.#before?.save(this.#row(slot), this.#at(slot), ROW_LENGTH);
    this.#setNewest(slot, main, mark);
    return newestMain === 0 ? NO_HISTORY : this.#histories.push(this.#integer(slot, HISTORY), newestMain, newestMark);
  }

  #setNewest(slot: number, main: number, mark: number): void {
    this.#row(slot)[this.#at(slot) + MAIN] = main;
    this.#setInteger(slot, MARK, mark);
  }

  /** Gives the key its history, with the generation of the newest revision unless that revision tells it. */
  #setHistory(slot: number, history: number, createdMain: number, version: number): void {
    const isTold =
      history === NO_HISTORY && (version === 0 || (version === 1 && createdMain === this.newestMain(slot)));
    this.#setInteger(slot, HISTORY, isTold ? NO_HISTORY : this.#histories.setGeneration(history, createdMain, version));
  }

  #keyEquals(slot: number, key: Uint8Array): boolean {
    const { integers, bytes } = this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!;
    const at = slot & ROW_OFFSET_MASK;
    const length = key.length;
    if (integers[at * 2 + KEY_LENGTH] !== length) return false;
    const keyAt = at * 8 + ROW_BYTES;
    for (let index = 0; index < length; index += 1) {
      if (bytes[keyAt + index] !== key[index]) return false;
    }
    return true;
  }

  #insert(shardNumber: number, hash: number, entry: number): void {
    let shard = this.#shards[shardNumber]!;
    const size = this.#shardSizes[shardNumber]! + 1;
    this.#shardSizes[shardNumber] = size;
    // At most three quarters full: size of length / 2 places.
    if (size * 8 > shard.length * 3) {
      shard = doubled(shard);
      this.#shards[shardNumber] = shard;
    }
    const at = placeFor(shard, hash);
    this.#before?.save(shard, at, 2);
    shard[at] = hash;
    shard[at + 1] = entry;
  }

  /** Takes an entry out and closes the gap, so that probing needs no marks for erased entries. */
  #erase(hash: number, entry: number): void {
    const shard = this.#shards[hash & SHARD_MASK]!;
    const mask = shard.length / 2 - 1;
    let gap = (hash >>> 8) & mask;
    while (shard[gap * 2 + 1] !== entry) {
      assert(shard[gap * 2 + 1] !== 0, 'the hash table knows the key');
      gap = (gap + 1) & mask;
    }
    for (let at = (gap + 1) & mask; shard[at * 2 + 1] !== 0; at = (at + 1) & mask) {
      const home = (shard[at * 2]! >>> 8) & mask;
      // An entry may move back to the gap unless its home lies behind the gap.
      if (((at - home) & mask) < ((at - gap) & mask)) continue;
      this.#before?.save(shard, gap * 2, 2);
      shard[gap * 2] = shard[at * 2]!;
      shard[gap * 2 + 1] = shard[at * 2 + 1]!;
      gap = at;
    }
    this.#before?.save(shard, gap * 2, 2);
    shard[gap * 2] = 0;
    shard[gap * 2 + 1] = 0;
    this.#shardSizes[hash & SHARD_MASK]! -= 1;
  }
}

function rowChunk(numbers: Float64Array): RowChunk {
  const { buffer, byteOffset, length } = numbers;
  return {
    numbers,
    integers: new Int32Array(buffer, byteOffset, length * 2),
    bytes: new Uint8Array(buffer, byteOffset, length * 8),
  };
}

/** Signed 32-bit hash of the bytes. It decides about speed only, never about a result. */
function hashOf(key: Uint8Array): number {
  const length = key.length;
  const endOfWords = length - (length & 3);
  let hash = length;
  let at = 0;
  for (; at < endOfWords; at += 4) {
    const word = key[at]! | (key[at + 1]! << 8) | (key[at + 2]! << 16) | (key[at + 3]! << 24);
    hash = Math.imul(hash ^ word, 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  for (; at < length; at += 1) hash = Math.imul(hash ^ key[at]!, 0x9e3779b1);
  hash ^= hash >>> 16;
  hash = Math.imul(hash, 0x85ebca6b);
  return hash ^ (hash >>> 13);
}

/** They begin as parts of one array, because each allocation outside of V8's heap costs microseconds. */
function emptyShards(): Int32Array[] {
  const length = SHARD_CAPACITY_MIN * 2;
  const all = new Int32Array((SHARD_MASK + 1) * length);
  return Array.from({ length: SHARD_MASK + 1 }, (_, at) => all.subarray(at * length, (at + 1) * length));
}

/** Where a shard has room for a new entry of this hash. */
function placeFor(shard: Int32Array, hash: number): number {
  const mask = shard.length / 2 - 1;
  let at = (hash >>> 8) & mask;
  while (shard[at * 2 + 1] !== 0) at = (at + 1) & mask;
  return at * 2;
}

function doubled(shard: Int32Array): Int32Array {
  const larger = new Int32Array(shard.length * 2);
  for (let at = 0; at < shard.length; at += 2) {
    if (shard[at + 1] === 0) continue;
    const to = placeFor(larger, shard[at]!);
    larger[to] = shard[at]!;
    larger[to + 1] = shard[at + 1]!;
  }
  return larger;
}

/** Elements of the block of a key. */
function blockLength(keyLength: number): number {
  return (ROW_BYTES + keyLength + 7) >>> 3;
}
