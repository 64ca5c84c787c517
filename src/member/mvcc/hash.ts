/**
 * HashKV: a checksum of the store's contents at a revision. It is equal on all members, whatever their file layout.
 *
 *   crc32c over "key", then for every record in order that counts: its revision bytes, its value
 *
 *   counts at revision R of a store compacted at C:
 *     main <= R
 *     and, when any key exists at R: main > C, or it is the newest put of its key at R    (what compaction may remove)
 *     and it is not a tombstone at exactly C                          (older etcd removes those, newer ones keep them)
 *
 * If no key exists at R, etcd counts every remaining record at or below C, which depends on the progress of the
 * compaction at C. kvorum omits the records that the compaction will remove, so that the result is stable.
 *
 * Every value is read and verified. With the stored checksums or a cached result, the hash would miss the damage that
 * it exists to find.
 */

import { utf8Encode } from '../../base/bytes.js';
import { crc32c, crc32cRebase } from '../../base/crc32c.js';
import type { KeyIndex } from './key-index.js';
import type { Mvcc } from './mvcc.js';
import { recordKey } from './record.js';
import { RecordWalk } from './record-walk.js';
import { revisionBytes, writeRevision } from './storage.js';

export interface KvHash {
  readonly hash: number;
  /** The compact revision when the hash was taken. */
  readonly compactRevision: number;
  /** The revision that was hashed. */
  readonly revision: number;
}

const CACHED_MAX = 10;
const BUCKET_NAME = utf8Encode('key');

/** An incremental checksum of records. The caller decides which records to include. */
export class RecordHasher {
  readonly #key = revisionBytes(0, 0, false);
  readonly #tombstoneKey = revisionBytes(0, 0, true);
  #crc = crc32c(BUCKET_NAME);

  get value(): number {
    return this.#crc;
  }

  /** Adds a record from a walk, reusing the value checksum that was computed when the record was read. */
  add(main: number, sub: number, tombstone: boolean, valueBytes: number, checksum: number, seed: number): void {
    const key = tombstone ? this.#tombstoneKey : this.#key;
    writeRevision(key, main, sub);
    this.#crc = crc32cRebase(crc32c(key, this.#crc), checksum, seed, valueBytes);
  }
}

/**
 * A HashKV that is computed a slice at a time. Writes may continue, because their revisions are above R. Compactions
 * above C must not remove records until it is done.
 */
export class HashJob {
  readonly #mvcc: Mvcc;
  readonly #revision: number;
  readonly #compactRevision: number;
  /** Whether the compaction at the compact revision still has records to remove. */
  readonly #unfinished: boolean;
  readonly #anyLive: boolean;
  readonly #hasher = new RecordHasher();
  readonly #walk: RecordWalk;

  /** `revision` must be readable. */
  constructor(mvcc: Mvcc, revision: number) {
    this.#mvcc = mvcc;
    this.#revision = revision;
    this.#compactRevision = mvcc.compactRevision;
    this.#unfinished = mvcc.finishedCompactRevision < mvcc.compactRevision;
    this.#anyLive = mvcc.index.anyLive(revision);
    this.#walk = new RecordWalk(mvcc.storage, revision);
  }

  /** Hashes up to `recordsMax` records. Returns the result after the last slice. */
  step(recordsMax: number): KvHash | undefined {
    const isLast = this.#walk.step(recordsMax, (main, sub, tombstone, value, checksum, seed) => {
      if (!this.#counts(main, sub, tombstone, value)) return;
      this.#hasher.add(main, sub, tombstone, value.length, checksum, seed);
    });
    if (!isLast) return undefined;
    return { hash: this.#hasher.value, compactRevision: this.#compactRevision, revision: this.#revision };
  }

  #counts(main: number, sub: number, tombstone: boolean, value: Uint8Array): boolean {
    const compactRevision = this.#compactRevision;
    if (main > compactRevision) return true;
    if (main === compactRevision && tombstone) return false;
    const { index } = this.#mvcc;
    if (this.#anyLive) return !tombstone && isNewest(index, value, this.#revision, main, sub);
    return !this.#unfinished || isKept(index, value, compactRevision, main, sub);
  }
}

function isNewest(index: KeyIndex, record: Uint8Array, atMain: number, main: number, sub: number): boolean {
  const slot = index.find(recordKey(record));
  return slot !== -1 && index.newestAt(slot, atMain, main, sub) !== -1;
}

function isKept(index: KeyIndex, record: Uint8Array, atMain: number, main: number, sub: number): boolean {
  const slot = index.find(recordKey(record));
  return slot !== -1 && index.keptAt(slot, atMain, main, sub);
}

/** Hashes computed by recent compactions. As in etcd, HashKV returns these for their revisions. */
export class HashCache {
  #hashes: KvHash[] = [];

  /** Cached hashes in ascending order of revision. */
  get hashes(): readonly KvHash[] {
    return this.#hashes;
  }

  get(revision: number): KvHash | undefined {
    return this.#hashes.find(hash => hash.revision === revision);
  }

  add(hash: KvHash): void {
    this.#hashes.push(hash);
    this.#hashes.sort((left, right) => left.revision - right.revision);
    this.#hashes = this.#hashes.slice(-CACHED_MAX);
  }
}
