/**
 * Stores the bytes and the uncompacted revisions of each user key.
 *
 * A key is identified by its slot: the address of a block of eight-byte elements. The key bytes directly follow the
 * key's metadata, so a lookup takes two or three memory fetches: the hash entry, and one or two cache lines of the
 * block. Older revisions are stored in the key's history (histories.ts), because nearly every operation needs only the
 * newest:
 *
 *     block   [ main | mark, key length, leaf, history | key bytes ]       mark = sub * 2 + (1 for a tombstone)
 *               eight  four bytes each
 *     shards  256 hash tables of (hash, slot + 1) pairs; they grow one at a time, which keeps each rehash short
 *
 * A tombstone ends a generation. `created` (main of the generation's first put) and `version` (puts since) describe the
 * generation of the newest revision and are 0 when that is a tombstone. Older generations need neither: their records
 * carry both. They are part of the history, too. A key that was put once has no history: its revision implies both.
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
 * Invariants (V3): revisions of a key ascend strictly by (main, sub); created <= main of the generation's puts. While
 * an index snapshot is copied (index-snapshot.ts), every element is saved before it changes.
 */
import { assert } from '../../base/assert.js';
import { copyBytes } from '../../base/bytes.js';
import { crc32c } from '../../base/crc32c.js';
import { Histories, NO_HISTORY } from './histories.js';
import type { Part, PartReader } from './index-parts.js';
import { Slabs } from './slab.js';
import type { UndoLog } from './undo-log.js';

/** Offsets in a block: MAIN in eight-byte elements, the others in four-byte integers. */
const MAIN = 0;
const MARK = 2;
const KEY_LENGTH = 3;
const LEAF = 4;
const HISTORY = 5;
type IntegerField = typeof MARK | typeof KEY_LENGTH | typeof LEAF | typeof HISTORY;
/** Size of the metadata before the key, in elements and in bytes. */
const ROW_LENGTH = 3;
const ROW_BYTES = ROW_LENGTH * 8;

/** Elements of a chunk: 256 KiB. */
const ROW_CHUNK_SHIFT = 15;
const ROW_OFFSET_MASK = 2 ** ROW_CHUNK_SHIFT - 1;
const SHARD_MASK = 255;
const SHARD_CAPACITY_MIN = 16;
/** From this length on, keys are hashed and compared faster by a call into native code than by a loop. */
const LONG_KEY_BYTES_MIN = 128;

/** Three views of the same memory. */
interface RowChunk {
  readonly numbers: Float64Array;
  readonly integers: Int32Array;
  readonly bytes: Uint8Array;
}

export class KeyTable {
  readonly #rows = new Slabs<RowChunk>(ROW_CHUNK_SHIFT, length => rowChunk(new Float64Array(length)));
  readonly #histories = new Histories();
  readonly #shards = createShards();
  readonly #shardSizes = new Int32Array(SHARD_MASK + 1);
  #undoLog: UndoLog | undefined;
  #revisionCount = 0;

  /** Number of revisions of all keys. */
  get revisionCount(): number {
    return this.#revisionCount;
  }

  /** Set while an index snapshot is copied. */
  get undoLog(): UndoLog | undefined {
    return this.#undoLog;
  }

  set undoLog(undoLog: UndoLog | undefined) {
    this.#undoLog = undoLog;
    this.#histories.undoLog = undoLog;
  }

  /** The slot of a key, or -1. */
  find(key: Uint8Array): number {
    const hash = hashOf(key);
    const shard = this.#shards[hash & SHARD_MASK]!;
    const mask = shard.length / 2 - 1;
    for (let at = (hash >>> 8) & mask; ; at = (at + 1) & mask) {
      const entry = shard[at * 2 + 1]!;
      if (entry === 0) return -1;
      if (shard[at * 2] === hash && this.compareKey(entry - 1, key) === 0) return entry - 1;
    }
  }

  /** Allocates a slot, without revisions, for a key that is not in the table. `key` is copied. */
  add(key: Uint8Array): number {
    const slot = this.#rows.allocate(blockLength(key.length));
    const { numbers, integers, bytes } = this.#rows.chunks[slot >>> ROW_CHUNK_SHIFT]!;
    const at = slot & ROW_OFFSET_MASK;
    // The block may have belonged to a key that was removed during the snapshot.
    this.#undoLog?.save(numbers, at, blockLength(key.length));
    numbers.fill(0, at, at + ROW_LENGTH);
    integers[at * 2 + KEY_LENGTH] = key.length;
    copyBytes(key, bytes, at * 8 + ROW_BYTES);
    const hash = hashOf(key);
    this.#insert(hash & SHARD_MASK, hash, slot + 1);
    return slot;
  }

  /** Removes a key that has no revisions left. */
  remove(slot: number): void {
    assert(this.count(slot) === 0, 'only a key without revisions is removed');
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
    if (shorter >= LONG_KEY_BYTES_MIN) return Buffer.compare(this.key(slot), other);
    for (let index = 0; index < shorter; index += 1) {
      const difference = bytes[keyAt + index]! - other[index]!;
      if (difference !== 0) return difference;
    }
    return length - other.length;
  }

  /** Returns the tree leaf that contains the key. */
  leaf(slot: number): number {
    return this.#integer(slot, LEAF);
  }

  setLeaf(slot: number, leaf: number): void {
    this.#undoLog?.save(this.#row(slot), this.#at(slot) + (LEAF >> 1), 1);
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

  /** The version of the key's last put at `main`; 0 if the key was deleted since, because the index then lacks it. */
  versionAt(slot: number, main: number): number {
    const version = this.version(slot);
    if (version === 0 || main === this.newestMain(slot)) return version;
    return main < this.createdMain(slot) ? 0 : version - (this.count(slot) - 1 - this.positionAt(slot, main));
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
    assert(createdMain <= main && version >= 1, 'a put belongs to its generation', { main, createdMain, version });
    this.#setHistory(slot, this.#push(slot, main, sub * 2), createdMain, version);
  }

  /** Adds a tombstone, which ends the generation. */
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

  /** Drops the `positions` oldest revisions, whose records were removed. */
  dropOldest(slot: number, positions: number): void {
    const count = this.count(slot);
    assert(positions >= 0 && positions <= count, 'only existing revisions are dropped', { positions });
    if (positions === 0) return;
    assert(positions < count || !this.live(slot), 'the newest revision of a key that exists is never dropped');
    const createdMain = this.createdMain(slot);
    const version = this.version(slot);
    this.#undoLog?.save(this.#row(slot), this.#at(slot), ROW_LENGTH);
    this.#revisionCount -= positions;
    if (positions === count) this.#setNewest(slot, 0, 0);
    const history = this.#histories.keep(this.#integer(slot, HISTORY), positions, Math.max(count - 1 - positions, 0));
    this.#setHistory(slot, history, createdMain, version);
  }

  /**
   * Drops every revision after `position` (-1: all). `createdMain` and `version` describe the newest remaining
   * revision; they are 0 if it is a tombstone or there is none.
   */
  rollBack(slot: number, position: number, createdMain: number, version: number): void {
    assert(this.#undoLog === undefined, 'no rollback occurs while an index snapshot is copied');
    this.#revisionCount -= this.count(slot) - (position + 1);
    if (position < 0) this.#setNewest(slot, 0, 0);
    else this.#setNewest(slot, this.mainAt(slot, position), this.#markAt(slot, position));
    const history = this.#histories.keep(this.#integer(slot, HISTORY), 0, Math.max(position, 0));
    this.#setHistory(slot, history, createdMain, version);
  }

  /** Adds the table to an index snapshot. */
  capture(parts: Part[]): void {
    this.#rows.capture(parts, ({ numbers }) => numbers);
    this.#histories.capture(parts);
    parts.push(this.#shardSizes.slice(), ...this.#shards);
  }

  /** Restores the parts that `capture` added. The table must be new. */
  restore(parts: PartReader): void {
    this.#rows.restore(parts, rowChunk);
    this.#histories.restore(parts);
    this.#shardSizes.set(parts.integers());
    for (let shard = 0; shard <= SHARD_MASK; shard += 1) this.#shards[shard] = parts.integers();
    for (const shard of this.#shards) {
      for (let at = 1; at < shard.length; at += 2)
        if (shard[at] !== 0) this.#revisionCount += this.count(shard[at]! - 1);
    }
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

  /** Sets a newer revision. Returns the history with the previous one, for `#setHistory`. */
  #push(slot: number, main: number, mark: number): number {
    const newestMain = this.newestMain(slot);
    const newestMark = this.#integer(slot, MARK);
    if (main < newestMain || (main === newestMain && mark >>> 1 <= newestMark >>> 1)) {
      assert(false, 'revisions of a key ascend', { main, mark, newestMain, newestMark });
    }
    this.#undoLog?.save(this.#row(slot), this.#at(slot), ROW_LENGTH);
    this.#setNewest(slot, main, mark);
    this.#revisionCount += 1;
    return newestMain === 0 ? NO_HISTORY : this.#histories.push(this.#integer(slot, HISTORY), newestMain, newestMark);
  }

  #setNewest(slot: number, main: number, mark: number): void {
    this.#row(slot)[this.#at(slot) + MAIN] = main;
    this.#setInteger(slot, MARK, mark);
  }

  /** Sets the key's history and stores the generation, unless the newest revision implies it. */
  #setHistory(slot: number, history: number, createdMain: number, version: number): void {
    const isImplied =
      history === NO_HISTORY && (version === 0 || (version === 1 && createdMain === this.newestMain(slot)));
    this.#setInteger(
      slot,
      HISTORY,
      isImplied ? NO_HISTORY : this.#histories.setGeneration(history, createdMain, version),
    );
  }

  #insert(shardNumber: number, hash: number, entry: number): void {
    let shard = this.#shards[shardNumber]!;
    const size = this.#shardSizes[shardNumber]! + 1;
    this.#shardSizes[shardNumber] = size;
    // Keep the load factor at most 3/4. The capacity is length / 2 entries.
    if (size * 8 > shard.length * 3) {
      shard = growShard(shard);
      this.#shards[shardNumber] = shard;
    }
    const at = findFreeEntry(shard, hash);
    this.#undoLog?.save(shard, at, 2);
    shard[at] = hash;
    shard[at + 1] = entry;
  }

  /** Removes an entry by backward shifting, so that probing needs no deletion markers. */
  #erase(hash: number, entry: number): void {
    const shard = this.#shards[hash & SHARD_MASK]!;
    const mask = shard.length / 2 - 1;
    let gap = (hash >>> 8) & mask;
    while (shard[gap * 2 + 1] !== entry) {
      assert(shard[gap * 2 + 1] !== 0, 'the hash table contains the key');
      gap = (gap + 1) & mask;
    }
    for (let at = (gap + 1) & mask; shard[at * 2 + 1] !== 0; at = (at + 1) & mask) {
      const home = (shard[at * 2]! >>> 8) & mask;
      // An entry may move back to the gap unless its home position is after the gap.
      if (((at - home) & mask) < ((at - gap) & mask)) continue;
      this.#undoLog?.save(shard, gap * 2, 2);
      shard[gap * 2] = shard[at * 2]!;
      shard[gap * 2 + 1] = shard[at * 2 + 1]!;
      gap = at;
    }
    this.#undoLog?.save(shard, gap * 2, 2);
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

/** Returns a signed 32-bit hash of the bytes. Index snapshots store it, so a change needs a new LAYOUT there. */
function hashOf(key: Uint8Array): number {
  const length = key.length;
  if (length >= LONG_KEY_BYTES_MIN) return crc32c(key) | 0;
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

/** Creates the shards as views of one array, because each allocation outside V8's heap costs microseconds. */
function createShards(): Int32Array[] {
  const length = SHARD_CAPACITY_MIN * 2;
  const all = new Int32Array((SHARD_MASK + 1) * length);
  return Array.from({ length: SHARD_MASK + 1 }, (_, at) => all.subarray(at * length, (at + 1) * length));
}

/** Returns the offset of the first free entry for this hash. */
function findFreeEntry(shard: Int32Array, hash: number): number {
  const mask = shard.length / 2 - 1;
  let at = (hash >>> 8) & mask;
  while (shard[at * 2 + 1] !== 0) at = (at + 1) & mask;
  return at * 2;
}

function growShard(shard: Int32Array): Int32Array {
  const larger = new Int32Array(shard.length * 2);
  for (let at = 0; at < shard.length; at += 2) {
    if (shard[at + 1] === 0) continue;
    const to = findFreeEntry(larger, shard[at]!);
    larger[to] = shard[at]!;
    larger[to + 1] = shard[at + 1]!;
  }
  return larger;
}

/** Returns the number of elements in a key's block. */
function blockLength(keyLength: number): number {
  return (ROW_BYTES + keyLength + 7) >>> 3;
}
