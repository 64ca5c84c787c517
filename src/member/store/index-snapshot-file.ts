/**
 * The file that holds an index snapshot, in the directory of its state:
 *
 *   index-new ─> written ─> index-<checksum> ─> a durable commit references it ─> the previous one is removed
 *
 * A file is valid only while the last commit of its own state references it (applied.ts). A file that is unfinished,
 * torn by a power cut, newer than the state or from another state is therefore ignored. Releases without index
 * snapshots reference none. The file need not be durable, because without it startup reads all records.
 *
 * A large file is synced in steps. The system would otherwise write hundreds of megabytes at once, and the fsyncs of all
 * members would wait for that.
 */
import { join } from 'node:path';
import { crc32c } from '../../base/crc32c.js';
import type { BackgroundSync } from '../../runtime/background-sync.js';
import { isNoSpaceError } from '../../runtime/file-errors.js';
import type { Files } from './files.js';
import { asStorageError } from './storage-error.js';

/** A commit's reference to an index snapshot. */
export interface IndexSnapshotRef {
  /** The snapshot includes all changes up to this revision. */
  readonly revision: number;
  readonly bytes: number;
  /** The crc32c of the whole file. */
  readonly checksum: number;
}

const PREFIX = 'index-';
const UNFINISHED = `${PREFIX}new`;
/** A step occupies a disk for a few milliseconds at most. */
const SYNC_STEP_BYTES = 1 << 20;

/** An index snapshot that is being written. Its methods throw operating system errors. */
export class IndexSnapshotFile {
  readonly #files: Files;
  readonly #directory: string;
  readonly #handle: number;
  #bytes = 0;
  #syncedBytes = 0;
  #hasSynced: BackgroundSync = () => true;
  #checksum = 0;

  constructor(files: Files, directory: string) {
    this.#files = files;
    this.#directory = directory;
    this.#handle = files.open(join(directory, UNFINISHED), true);
  }

  write(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length; ) {
      const rest = chunk.subarray(at);
      at += this.#files.write(this.#handle, rest, rest.length, this.#bytes + at);
    }
    this.#checksum = crc32c(chunk, this.#checksum);
    this.#bytes += chunk.length;
  }

  /** Syncs in the background every `stepScale` steps. Any failure but a full disk is a StorageError, as elsewhere. */
  syncIfDue(stepScale = 1): void {
    try {
      if (this.#bytes - this.#syncedBytes < SYNC_STEP_BYTES * stepScale || !this.#hasSynced()) return;
      this.#syncedBytes = this.#bytes;
      this.#hasSynced = this.#files.beginDatasync(this.#handle, 'batched');
    } catch (error) {
      throw isNoSpaceError(error) ? error : asStorageError(error, 'sync of the index snapshot failed');
    }
  }

  /** Completes the file, which includes all changes up to `revision`. The state can then reference it. */
  finish(revision: number): IndexSnapshotRef {
    this.#files.close(this.#handle);
    const ref = { revision, bytes: this.#bytes, checksum: this.#checksum };
    this.#files.rename(join(this.#directory, UNFINISHED), join(this.#directory, fileOf(ref)));
    return ref;
  }

  abandon(): void {
    this.#files.close(this.#handle);
    this.#files.remove(join(this.#directory, UNFINISHED));
  }
}

/** Reads an index snapshot into an unshared array. Returns undefined if the file is missing, unreadable or damaged. */
export function readIndexSnapshotFile(files: Files, directory: string, ref: IndexSnapshotRef): Uint8Array | undefined {
  try {
    const bytes = files.read(join(directory, fileOf(ref)));
    return bytes?.length === ref.bytes && crc32c(bytes) === ref.checksum ? bytes : undefined;
  } catch {
    return undefined;
  }
}

/** Removes every index snapshot except the referenced one. */
export function removeOtherIndexSnapshots(files: Files, directory: string, ref: IndexSnapshotRef | undefined): void {
  const kept = ref === undefined ? undefined : fileOf(ref);
  for (const file of files.list(directory)) {
    if (file.startsWith(PREFIX) && file !== kept) files.remove(join(directory, file));
  }
}

function fileOf({ checksum }: IndexSnapshotRef): string {
  return `${PREFIX}${checksum.toString(16).padStart(8, '0')}`;
}
