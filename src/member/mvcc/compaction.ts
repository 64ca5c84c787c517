/**
 * The physical part of a compaction at R: removes records that can no longer be read, a slice at a time.
 *
 *   scheduledCompactRev written, reads below R fail ─> slices ─> finishedCompactRev written
 *   |__ logical step, with the log entry __|           |__ between other work, resumed after a restart __|
 *
 * A slice walks through the records in revision order. Of each key it keeps the newest record at or below R, unless
 * that is a tombstone older than R. All earlier records are removed:
 *
 *   R = 9    k: 5.0 put, 7.0 put     -> 5.0 is removed, 7.0 stays
 *            l: 3.0 put, 6.0 delete  -> both are removed, and so is the key
 *            m: 4.0 put, 9.0 delete  -> 4.0 is removed; 9.0 stays for a watch that starts at 9
 *
 * The index drops a key's revisions when the walk reaches the newest one at R. Until then it still lists records that
 * are already removed, but no read can request them.
 *
 * The walk also computes the HashKV at R with the previous compact revision P, which etcd calls the hash of the
 * compaction.
 *
 * That hash covers every record, so the walk reads them all. Cached checksums would let it skip unchanged records, and
 * save most of its CPU time in a large store with few changes. They do not lower the p99 under load if the store is not
 * in the page cache, because scattered page faults then replace one sequential read.
 */
import { assert } from '../../base/assert.js';
import { type KvHash, RecordHasher } from './hash.js';
import type { Mvcc } from './mvcc.js';
import { recordKey } from './record.js';
import { RecordWalk } from './record-walk.js';

interface ObsoleteRecord {
  readonly main: number;
  readonly sub: number;
  readonly tombstone: boolean;
}

export class CompactionJob {
  readonly revision: number;
  readonly #mvcc: Mvcc;
  readonly #previous: number;
  readonly #hasher = new RecordHasher();
  /** Whether compaction keeps any record; decided when the walk begins, if the hash depends on it. */
  #keepsAny: boolean | undefined;
  readonly #walk: RecordWalk;

  /** `previous` is the compact revision before this compaction. */
  constructor(mvcc: Mvcc, revision: number, previous: number) {
    this.#mvcc = mvcc;
    this.revision = revision;
    this.#previous = previous;
    this.#walk = new RecordWalk(mvcc.storage, revision);
  }

  /** Processes up to `recordsMax` records. Returns the hash after the last slice, when the compaction is finished. */
  step(recordsMax: number): KvHash | undefined {
    // Finding out may visit every key.
    if (this.#previous > 0) this.#keepsAny ??= this.#keepsAnything();
    const obsolete: ObsoleteRecord[] = [];
    const isLast = this.#walk.step(recordsMax, (main, sub, tombstone, value, checksum, seed) => {
      const kept = this.#visit(main, sub, tombstone, value);
      if (!kept) obsolete.push({ main, sub, tombstone });
      if (!this.#counts(main, tombstone, kept)) return;
      this.#hasher.add(main, sub, tombstone, value.length, checksum, seed);
    });
    for (const { main, sub, tombstone } of obsolete) this.#mvcc.storage.deleteRecord(main, sub, tombstone);
    this.#mvcc.countCompacted(obsolete.length);
    if (!isLast) return undefined;
    this.#mvcc.finishCompaction(this.revision);
    return { hash: this.#hasher.value, compactRevision: this.#previous, revision: this.revision };
  }

  /** Returns whether the record is retained. If it is the newest of its key at R, also updates the index. */
  #visit(main: number, sub: number, tombstone: boolean, value: Uint8Array): boolean {
    const { index } = this.#mvcc;
    const slot = index.find(recordKey(value));
    assert(slot !== -1, 'every stored record is in the index', { main, sub });
    const position = index.newestAt(slot, this.revision, main, sub);
    if (position === -1) return false;
    const kept = !tombstone || main === this.revision;
    index.dropOldest(slot, kept ? position : position + 1);
    return kept;
  }

  /** Whether the record is included in the hash: the rule in hash.ts, with P as the compact revision C. */
  #counts(main: number, tombstone: boolean, kept: boolean): boolean {
    if (main > this.#previous) return true;
    if (main === this.#previous && tombstone) return false;
    return kept || this.#keepsAny === false;
  }

  #keepsAnything(): boolean {
    if (this.#mvcc.index.anyLive(this.revision)) return true;
    let tombstoneAtRevision = false;
    this.#mvcc.storage.scanRecords({ main: this.revision, sub: 0 }, (main, _sub, tombstone) => {
      tombstoneAtRevision = main === this.revision && tombstone;
      return main === this.revision && !tombstone;
    });
    return tombstoneAtRevision;
  }
}
