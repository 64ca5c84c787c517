/**
 * The file `uncertain-term`, which exists while the log may lack acknowledged entries (raft/uncertain-log.ts).
 *
 *     0  u64  term     8  u32 crc32c of bytes 0..8
 */
import { join } from 'node:path';
import { crc32c } from '../../base/crc32c.js';
import type { RequiredFile } from '../store/disk.js';
import { type Files, writeFileDurably } from '../store/files.js';
import { getUint64, setUint64, viewOf } from '../store/numbers.js';

const FILE_NAME = 'uncertain-term';
const FILE_BYTES = 12;

export class UncertainTermFile {
  readonly #files: Files;
  readonly #path: string;
  #term = 0;

  /** Reads the file, if there is one. If it is damaged, `currentTerm` replaces it, which is never too low. */
  constructor(files: Files, directory: string, currentTerm: number) {
    this.#files = files;
    this.#path = join(directory, FILE_NAME);
    const bytes = files.read(this.#path);
    if (bytes === undefined) return;
    const view = viewOf(bytes);
    const isValid = bytes.length === FILE_BYTES && view.getUint32(8, true) === crc32c(bytes.subarray(0, 8));
    if (isValid) this.#term = getUint64(view, 0);
    else this.write(currentTerm);
  }

  /** The stored term; 0 if there is none. */
  get term(): number {
    return this.#term;
  }

  get requiredFiles(): RequiredFile[] {
    return this.#term === 0 ? [] : [{ path: this.#path, isOpen: false }];
  }

  /** Stores `term`. Durable on return. */
  write(term: number): void {
    const bytes = new Uint8Array(FILE_BYTES);
    const view = viewOf(bytes);
    setUint64(view, 0, term);
    view.setUint32(8, crc32c(bytes.subarray(0, 8)), true);
    writeFileDurably(this.#files, this.#path, bytes);
    this.#term = term;
  }

  /** Removes the file. The removal need not be durable, because a term that is out of date has no effect. */
  remove(): void {
    this.#files.remove(this.#path);
    this.#term = 0;
  }
}
