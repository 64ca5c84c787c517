/**
 * Rewrites a member's state to a new file without the gaps that deletions have left, to reclaim disk space.
 *
 *   step()*    copies the small tables and then the records, in tree order, into a new environment; before each slice,
 *              recopies the already copied keys that commits have changed                 nothing refers to the copy yet
 *   finish()   copies the changes of the last commit, then the applied index and the stamp; compares the counts
 *   log.switchState(generation), store.adopt(environment)        makes the copy current, atomically
 *
 * Writes and compactions continue meanwhile: records are never modified, only removed, and every commit reports the
 * keys that it has touched. After a crash before the switch, the old state is current and the next open removes the new
 * directory. A state without a stamp is never opened.
 *
 * Pages are filled in the order of the keys. LMDB's own compacting copy leaves out free pages but copies half-empty
 * ones as they are.
 */
import { assert } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes.js';
import { decodeApplied, encodeApplied } from './applied.js';
import type { Disk, Environment } from './disk.js';
import type { Files } from './files.js';
import { encodeStamp, type Stamp } from './stamp.js';
import { stateDirectory } from './state-directory.js';
import type { StateStore } from './state-store.js';
import { APPLIED_KEY, beforeRevision, CHECKSUM_BYTES, mainOf, RECORD_PREFIX, STAMP_KEY, subOf } from './tables.js';

/** Selects the records up to a revision that are copied (mvcc/retained-revisions.ts). */
export interface CopiedRecords {
  readonly revision: number;
  /** The number of these records. */
  readonly count: number;
  nextMain(main: number): number;
  keeps(main: number, sub: number, record: Uint8Array): boolean;
}

export interface DefragmenterOptions {
  readonly disk: Disk;
  /** The member's data directory. */
  readonly directory: string;
  /** The new generation, which must be unused. A directory that already has this number is removed. */
  readonly generation: number;
  readonly stamp: Stamp;
  readonly mapSizeBytes: number;
  /** Undefined if every record is copied. */
  readonly retained?: CopiedRecords | undefined;
  readonly sliceBytes?: number | undefined;
}

/** The size of a slice. The member's other work waits for one or two slices, about 2 ms each. */
const SLICE_BYTES = 256 << 10;
const TUPLE_OVERHEAD_BYTES = 40;
/** Records that are left out are skipped one at a time; after this many revisions, a new search is faster. */
const SKIPPED_REVISIONS_MAX = 16;

interface Tuple {
  readonly key: Uint8Array;
  /** Undefined if the entry was removed. */
  readonly value: Uint8Array | undefined;
}

export class Defragmenter {
  readonly generation: number;
  readonly directory: string;
  readonly #store: StateStore;
  readonly #options: DefragmenterOptions;
  readonly #files: Files;
  readonly #environment: Environment;
  /** Everything up to this key is copied, except what is in `#touched`. The two keys before the tables come last. */
  #position: Uint8Array = STAMP_KEY;
  #touched: Uint8Array[] = [];
  /** Number of copied records up to `retained.revision`. */
  #retainedCopied = 0;
  /** StateStore.writtenBytes at the last slice. */
  #writtenBytes: number;
  #state: 'open' | 'finished' | 'abandoned' = 'open';

  /**
   * Starts with what is committed. Throws StorageError `noSpace` if the disk has no space for a second state, and `io`
   * if the new environment cannot be created.
   */
  constructor(store: StateStore, options: DefragmenterOptions) {
    this.generation = options.generation;
    this.#store = store;
    this.#writtenBytes = store.writtenBytes;
    this.#options = options;
    const { disk, mapSizeBytes } = options;
    this.#files = disk.files;
    this.directory = stateDirectory(options.directory, options.generation);
    this.#files.remove(this.directory);
    disk.space.requireSpace(options.directory, store.sizeInUseBytes(), 'file');
    this.#environment = disk.open({
      what: 'state',
      directory: this.directory,
      mapSizeBytes,
      pageBytes: store.pageBytes(),
    });
    store.setCommitListener(keys => {
      for (const key of keys) this.#touched.push(key);
    });
  }

  /**
   * Copies a slice. Returns false when everything committed is copied. After a StorageError the run must be abandoned.
   */
  step(): boolean {
    assert(this.#state === 'open', 'defragmenter used after finish or abandon');
    const changes: Tuple[] = [];
    let bytes = 0;
    const add = (key: Uint8Array, value: Uint8Array | undefined): void => {
      changes.push({ key, value });
      bytes += key.length + (value?.length ?? 0) + TUPLE_OVERHEAD_BYTES;
    };
    for (const key of this.#touched.splice(0)) {
      if (compareBytes(key, this.#position) <= 0) add(key, this.#store.readTree(key));
    }
    const { retained, sliceBytes: baseBytes = SLICE_BYTES } = this.#options;
    // The slice grows with the changes since the last one, so that the copy catches up under any load.
    const sliceBytes = bytes + baseBytes + this.#store.writtenBytes - this.#writtenBytes;
    this.#writtenBytes = this.#store.writtenBytes;
    for (let seeks = true; seeks; ) {
      seeks = false;
      this.#store.scanTree(this.#position, (key, value) => {
        if (bytes >= sliceBytes) return false;
        this.#position = key;
        if (retained === undefined || key[0]! < RECORD_PREFIX || mainOf(key) > retained.revision) {
          add(key, value.slice());
          return true;
        }
        if (retained.keeps(mainOf(key), subOf(key), value.subarray(0, value.length - CHECKSUM_BYTES))) {
          this.#retainedCopied += 1;
          add(key, value.slice());
          return true;
        }
        bytes += TUPLE_OVERHEAD_BYTES;
        const next = retained.nextMain(mainOf(key));
        if (next - mainOf(key) <= SKIPPED_REVISIONS_MAX) return true;
        this.#position = beforeRevision(next);
        seeks = true;
        return false;
      });
    }
    if (changes.length > 0) this.#commit(changes, bytes);
    return bytes >= sliceBytes;
  }

  /**
   * Copies the rest, completes the new state and returns its environment, which is durable and ready for the log and
   * the store to switch to. Must be called in the same turn as a commit of the store. After a StorageError the run must
   * be abandoned.
   */
  finish(): Environment {
    while (this.step());
    const applied = this.#store.readTree(APPLIED_KEY);
    assert(applied !== undefined, 'a state has an applied index');
    // The index snapshot stays in the old directory.
    const { index, term } = decodeApplied(applied);
    this.#environment.commit(0, writer => {
      writer.put(APPLIED_KEY, encodeApplied({ index, term }));
      writer.put(STAMP_KEY, encodeStamp(this.#options.stamp));
    });
    const { retained } = this.#options;
    const [copied, expected] =
      retained === undefined
        ? [this.#environment.entries(), this.#store.treeEntries()]
        : [this.#retainedCopied, retained.count];
    if (copied !== expected) {
      throw this.#store.damaged(`a copy has ${copied} entries where the state has ${expected}`);
    }
    this.#environment.commitSync.sync();
    this.#files.syncDirectory(this.directory);
    this.#files.syncDirectory(this.#options.directory);
    this.#state = 'finished';
    this.#store.setCommitListener(undefined);
    return this.#environment;
  }

  /** Aborts the run before the log has switched to the copy, and removes the copy. Idempotent. */
  abandon(): void {
    if (this.#state === 'abandoned') return;
    this.#state = 'abandoned';
    this.#store.setCommitListener(undefined);
    this.#environment.discard();
  }

  #commit(changes: readonly Tuple[], bytes: number): void {
    this.#environment.commit(bytes, writer => {
      for (const { key, value } of changes) {
        // Only records found by the scan are above everything copied. A touched record is one that was removed.
        if (value === undefined) writer.remove(key);
        else if (key[0]! >= RECORD_PREFIX) writer.append(key, value);
        else writer.put(key, value);
      }
    });
    // The sync at the end then has little left to write.
    this.#environment.commitSync.advance();
  }
}
