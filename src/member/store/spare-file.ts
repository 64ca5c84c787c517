/**
 * A file without a name, which occupies disk space until it is freed or the process ends. Only writing such a file shows
 * whether data fit within a quota.
 */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { attempt, isNoSpaceError } from '../../runtime/file-errors.js';
import type { Files } from './files.js';

/** btrfs and ZFS compress each block of this size by itself, so one random block can be repeated. */
const BLOCK_BYTES = 128 << 10;

export class SpareFile {
  readonly #files: Files;
  readonly #path: string;
  #handle: number | undefined;
  #bytes = 0;

  constructor(files: Files, directory: string) {
    this.#files = files;
    this.#path = join(directory, 'space');
  }

  /** Extends the file to the whole blocks of `bytes`. Returns false if they do not fit. */
  extend(bytes: number): boolean {
    if (this.#bytes + BLOCK_BYTES > bytes) return true;
    try {
      if (this.#handle === undefined) {
        this.#handle = this.#files.open(this.#path, true);
        this.#files.remove(this.#path);
      }
      const block = randomBytes(BLOCK_BYTES);
      for (; this.#bytes + BLOCK_BYTES <= bytes; this.#bytes += BLOCK_BYTES) {
        this.#files.write(this.#handle, block, BLOCK_BYTES, this.#bytes);
      }
    } catch (error) {
      if (isNoSpaceError(error)) return false;
      // Some shared folders cannot remove an open file. The member's own writes report a disk that has failed.
      this.#bytes = bytes;
    }
    return true;
  }

  free(): void {
    const handle = this.#handle;
    this.#handle = undefined;
    this.#bytes = 0;
    // NFS reports the errors of earlier writes here.
    if (handle !== undefined) attempt(() => this.#files.close(handle));
  }
}
