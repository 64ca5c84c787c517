/**
 * The receiving side of a state transfer: writes the frames into a new state directory, one generation after the
 * current one.
 *
 *   write(frame)*   verifies and indexes tuples, and commits them in bounded transactions    nothing refers to them yet
 *   finish()        checks the end, the count and the checksum; the last commit adds the identity header
 *   log.installSnapshot(metadata, importer.generation)      makes the new state current, atomically
 *
 * The key index grows with each frame and the environment stays open, so the last step neither reads the records nor
 * validates the file. Either would block the member for a time that grows with the state.
 *
 * After a crash before the last step, the old state is still current, and the next open removes the new directory. A
 * state without an identity header is never opened.
 */
import { assert } from '../../base/assert.js';
import { encodeApplied, isAppliedAt } from '../store/applied.js';
import type { Disk, Environment } from '../store/disk.js';
import { encodeStamp, type Stamp } from '../store/stamp.js';
import { stateDirectory } from '../store/state-directory.js';
import { APPLIED_KEY, RECORD_PREFIX, STAMP_KEY } from '../store/tables.js';
import { ContentLoader } from './content-loader.js';
import { brokenStream, TupleStream } from './tuples.js';

interface StateImporterOptions {
  readonly disk: Disk;
  /** The member's data directory. */
  readonly directory: string;
  /** The new generation, one above the log's current one. A directory that already has this number is removed. */
  readonly generation: number;
  readonly stamp: Stamp;
  readonly mapSizeBytes: number;
  /** The page size of the state that is replaced. */
  readonly pageBytes?: number;
}

/** A complete state on disk, with its keys and leases in memory. */
export interface ImportedState {
  readonly generation: number;
  readonly environment: Environment;
  readonly content: ContentLoader;
}

const COMMIT_BYTES_MAX = 1 << 20;
const TUPLE_OVERHEAD_BYTES = 40;

interface Tuple {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export class StateImporter {
  readonly generation: number;
  readonly #options: StateImporterOptions;
  readonly #target: string;
  readonly #environment: Environment;
  readonly #content = new ContentLoader();
  readonly #stream = new TupleStream((key, value) => {
    this.#content.add(key, value);
    this.#pending.push({ key, value });
    this.#pendingBytes += key.length + value.length + TUPLE_OVERHEAD_BYTES;
  });
  #pending: Tuple[] = [];
  #pendingBytes = 0;
  #state: 'open' | 'finished' | 'abandoned' = 'open';

  /** Creates the directory and removes leftovers with the same number. Throws StorageError `io`. */
  constructor(options: StateImporterOptions) {
    this.generation = options.generation;
    this.#options = options;
    this.#target = stateDirectory(options.directory, options.generation);
    const { disk, mapSizeBytes, pageBytes } = options;
    disk.files.remove(this.#target);
    this.#environment = disk.open({ what: 'state', directory: this.#target, mapSizeBytes, pageBytes });
  }

  /**
   * Handles the next frame, which is copied. Commits at most about 1 MiB per call. Throws StorageError `corrupt`, after
   * which the import must be abandoned, `mapFull` or `io`.
   */
  write(frame: Uint8Array): void {
    assert(this.#state === 'open', 'state importer used after finish or abandon');
    this.#stream.write(frame.slice());
    if (this.#pendingBytes >= COMMIT_BYTES_MAX) this.#commitPending();
  }

  /**
   * Verifies and completes the state. On return it is on disk, and log.installSnapshot() can make it current. Its
   * environment is open until the caller closes it or calls abandon(). Throws StorageError `corrupt` if a part is missing.
   */
  finish(): ImportedState {
    assert(this.#state === 'open', 'state importer used after finish or abandon');
    const end = this.#stream.finish();
    this.#commitPending();
    const applied = this.#environment.getCopy(APPLIED_KEY);
    if (applied === undefined) throw brokenStream('it has no applied index');
    const { appliedIndex: index, appliedTerm: term } = end;
    if (!isAppliedAt(applied, index, term)) {
      throw brokenStream('its applied index differs from the one in the end frame');
    }
    this.#environment.commit(0, writer => {
      writer.put(APPLIED_KEY, encodeApplied({ index, term }));
      writer.put(STAMP_KEY, encodeStamp(this.#options.stamp));
    });
    this.#environment.commitSync.sync();
    this.#state = 'finished';
    const { files } = this.#options.disk;
    files.syncDirectory(this.#target);
    files.syncDirectory(this.#options.directory);
    return { generation: this.generation, environment: this.#environment, content: this.#content };
  }

  /** Abandons an import that the log has not installed, finished or not, and removes its directory. */
  abandon(): void {
    if (this.#state === 'abandoned') return;
    this.#state = 'abandoned';
    this.#environment.discard();
  }

  #commitPending(): void {
    if (this.#pending.length === 0) return;
    this.#environment.commit(this.#pendingBytes, writer => {
      for (const { key, value } of this.#pending) {
        if (key[0]! >= RECORD_PREFIX) writer.append(key, value);
        else writer.put(key, value);
      }
    });
    // The sync at the end then has little left to write.
    this.#environment.commitSync.advance();
    this.#pending = [];
    this.#pendingBytes = 0;
  }
}
