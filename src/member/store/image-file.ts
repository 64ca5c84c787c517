/**
 * The file with an image of the key index, in the directory of the state that it shows:
 *
 *   index-new ─> written ─> index-<checksum> ─> a commit of the state names it ─> the former one is removed
 *
 * A file only counts while the last commit of its own state names it (applied.ts). A file that is unfinished, torn by a
 * power cut, newer than the state or from another state is therefore ignored. Releases without images name none. The
 * file is not synced, because it is only a cache: without it a start reads all records.
 */
import { join } from 'node:path';
import { crc32c } from '../../base/crc32c.js';
import type { Files } from './files.js';

/** The name of an image in a commit. */
export interface ImageName {
  /** The image includes all changes up to this revision. */
  readonly revision: number;
  readonly bytes: number;
  /** The crc32c of the whole file. */
  readonly checksum: number;
}

const PREFIX = 'index-';
const UNFINISHED = `${PREFIX}new`;

/** An image that is being written. Its methods throw the errors of the operating system. */
export class ImageFile {
  readonly #files: Files;
  readonly #directory: string;
  readonly #handle: number;
  #bytes = 0;
  #checksum = 0;

  constructor(files: Files, directory: string) {
    this.#files = files;
    this.#directory = directory;
    this.#handle = files.open(join(directory, UNFINISHED), true);
  }

  write(piece: Uint8Array): void {
    for (let at = 0; at < piece.length; ) {
      const rest = piece.subarray(at);
      at += this.#files.write(this.#handle, rest, rest.length, this.#bytes + at);
    }
    this.#checksum = crc32c(piece, this.#checksum);
    this.#bytes += piece.length;
  }

  /** Completes the file, which includes all changes up to `revision`. The state can then name it. */
  finish(revision: number): ImageName {
    this.#files.close(this.#handle);
    const name = { revision, bytes: this.#bytes, checksum: this.#checksum };
    this.#files.rename(join(this.#directory, UNFINISHED), join(this.#directory, fileOf(name)));
    return name;
  }

  abandon(): void {
    this.#files.close(this.#handle);
    this.#files.remove(join(this.#directory, UNFINISHED));
  }
}

/** The bytes of an image, as an array with its own memory. Undefined if the file is missing, unreadable or damaged. */
export function readImageFile(files: Files, directory: string, name: ImageName): Uint8Array | undefined {
  try {
    const bytes = files.read(join(directory, fileOf(name)));
    return bytes?.length === name.bytes && crc32c(bytes) === name.checksum ? bytes : undefined;
  } catch {
    return undefined;
  }
}

/** Removes every image except the named one. */
export function removeOtherImages(files: Files, directory: string, name: ImageName | undefined): void {
  const kept = name === undefined ? undefined : fileOf(name);
  for (const file of files.list(directory)) {
    if (file.startsWith(PREFIX) && file !== kept) files.remove(join(directory, file));
  }
}

function fileOf({ checksum }: ImageName): string {
  return `${PREFIX}${checksum.toString(16).padStart(8, '0')}`;
}
