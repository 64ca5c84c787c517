/**
 * Reads and writes snapshot files. This is the only module of the folder that performs I/O.
 *
 *   <database, a multiple of 512 bytes> <SHA-256 of the database, 32 bytes>
 *
 * A length of 32 modulo 512 indicates a digest; a database that was copied from a data directory has none. Reads go
 * through a small cache of fixed-size windows, so memory use depends on the largest value and not on the file size.
 * Files are written atomically: they appear under their final name only when they are complete and fsynced.
 */
import { createHash, randomBytes } from 'node:crypto';
import { closeSync, fstatSync, lstatSync, openSync, readdirSync, readSync, rmSync, writeSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { allocateAligned, equalBytes } from '../base/bytes.js';
import { isSyncUnsupported } from '../runtime/file-errors.js';
import { syncData, syncDirectory } from '../runtime/file-sync.js';
import { renamePath } from '../runtime/rename.js';
import { BboltError, type ByteSource, PAGE_SIZE_DEFAULT } from './bbolt/format.js';
import { DatabaseWriter } from './bbolt/writer.js';
import { SnapshotError } from './buckets.js';

export const DIGEST_BYTES = 32;
const SECTOR_BYTES = 512;
const WINDOW_BYTES = 64 << 10;
const WINDOWS_MAX = 64;
const COPY_BYTES = 1 << 20;
/** Maximum size of one read system call. */
const READ_BYTES_MAX = 1 << 30;
/** The suffix of an `AtomicFile` that is being written. */
const PART_SUFFIX = /\.kvorum-[0-9a-f]{12}\.part$/;
/** A temporary file that has not been written to for this long belongs to a process that was killed. */
const PART_STALE_MS = 3_600_000;

/** An open snapshot file. As a ByteSource, it exposes the database without the digest. */
export class SnapshotFile implements ByteSource {
  /** The length of the database in bytes. */
  readonly length: number;
  readonly hasDigest: boolean;
  readonly #descriptor: number;
  /** An LRU cache of windows by offset, least recently used first. */
  readonly #windows = new Map<number, Uint8Array>();

  private constructor(descriptor: number, length: number, hasDigest: boolean) {
    this.#descriptor = descriptor;
    this.length = length;
    this.hasDigest = hasDigest;
  }

  /** Opens a file. Throws SnapshotError if that fails or if the size is invalid for a snapshot. */
  static open(path: string): SnapshotFile {
    const descriptor = openForReading(path);
    const stat = fstatSync(descriptor);
    const hasDigest = stat.size % SECTOR_BYTES === DIGEST_BYTES;
    const isValidSize = hasDigest || (stat.size > 0 && stat.size % SECTOR_BYTES === 0);
    if (stat.isFile() && isValidSize) {
      return new SnapshotFile(descriptor, hasDigest ? stat.size - DIGEST_BYTES : stat.size, hasDigest);
    }
    closeSync(descriptor);
    if (!stat.isFile()) throw new SnapshotError(`${path} is not a file`);
    throw new SnapshotError(
      `${path} is not a snapshot, or is truncated: ${stat.size} bytes is not a multiple of the page size plus an optional digest`,
    );
  }

  read(offset: number, length: number): Uint8Array {
    if (offset < 0 || length < 0 || offset + length > this.length) {
      throw new BboltError(`${length} bytes at ${offset} are beyond the file's ${this.length} bytes`);
    }
    const start = Math.floor(offset / WINDOW_BYTES) * WINDOW_BYTES;
    if (offset + length > start + WINDOW_BYTES) return this.#readAt(offset, length);
    let window = this.#windows.get(start);
    if (window === undefined) window = this.#readAt(start, Math.min(WINDOW_BYTES, this.length - start));
    else this.#windows.delete(start);
    this.#windows.set(start, window);
    if (this.#windows.size > WINDOWS_MAX) this.#windows.delete(this.#windows.keys().next().value as number);
    return window.subarray(offset - start, offset - start + length);
  }

  /**
   * Verifies the digest by reading the entire file. Returns false if there is none; throws SnapshotError on a mismatch.
   */
  verifyDigest(): boolean {
    if (!this.hasDigest) return false;
    const digest = new Uint8Array(computeDigest(this.#descriptor, this.length));
    const stored = this.#readAt(this.length, DIGEST_BYTES);
    if (!equalBytes(digest, stored)) {
      throw new SnapshotError('SHA-256 digest mismatch: the file is corrupted or was modified');
    }
    return true;
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  #readAt(offset: number, length: number): Uint8Array {
    const bytes = allocateAligned(0, length);
    for (let done = 0; done < length; ) {
      const count = readSync(this.#descriptor, bytes, done, Math.min(length - done, READ_BYTES_MAX), offset + done);
      if (count === 0) throw new BboltError('the file was truncated while it was being read');
      done += count;
    }
    return bytes;
  }
}

/**
 * Writes a snapshot to an empty file that is open for reading and writing. Add the buckets and entries to `writer`, in
 * any number of steps, and then call `finish`.
 */
export class SnapshotFileWriter {
  readonly writer: DatabaseWriter;
  readonly #descriptor: number;
  #position = 2 * PAGE_SIZE_DEFAULT;

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
    this.writer = new DatabaseWriter(chunk => {
      writeFully(descriptor, chunk, this.#position);
      this.#position += chunk.length;
    });
  }

  /** Writes the meta pages at the start of the file. Returns the length of the database, which has no digest yet. */
  finish(): number {
    const { head, lengthBytes } = this.writer.finish();
    writeFully(this.#descriptor, head, 0);
    this.#position = lengthBytes;
    return lengthBytes;
  }

  /** Appends the digest. Call it after `finish`. It reads the file again, because the start was written last. */
  appendDigest(): void {
    writeFully(this.#descriptor, computeDigest(this.#descriptor, this.#position), this.#position);
  }
}

/**
 * A file that is renamed to its final path only when it is complete and fsynced. Its temporary name is random, so
 * that it cannot overwrite a file of the user or of a concurrent save.
 */
export class AtomicFile {
  /** Open for reading and writing. */
  readonly descriptor: number;
  readonly partPath: string;
  readonly #path: string;
  #isOpen = true;

  /** Also removes the temporary files that killed processes left for `path`. Throws the system error. */
  constructor(path: string) {
    this.#path = path;
    this.partPath = `${path}.kvorum-${randomBytes(6).toString('hex')}.part`;
    this.descriptor = openSync(this.partPath, 'wx+', 0o600);
    removeStaleParts(path);
  }

  write(bytes: Uint8Array, position: number): void {
    writeFully(this.descriptor, bytes, position);
  }

  /** Fsyncs the file and renames it. The file is durable under its final name when this method returns. */
  commit(): void {
    syncData(this.descriptor);
    this.#close();
    renamePath(this.partPath, this.#path);
    try {
      syncDirectory(dirname(this.#path));
    } catch (error) {
      // The content is synced, which is all that etcdctl does. Shared folders of virtual machines allow no more.
      if (!isSyncUnsupported(error)) throw error;
    }
  }

  /** Closes and deletes the partial file. Idempotent. */
  abandon(): void {
    this.#close();
    rmSync(this.partPath, { force: true });
  }

  #close(): void {
    if (this.#isOpen) closeSync(this.descriptor);
    this.#isOpen = false;
  }
}

function removeStaleParts(path: string): void {
  try {
    for (const name of readdirSync(dirname(path))) {
      if (!PART_SUFFIX.test(name) || name.replace(PART_SUFFIX, '') !== basename(path)) continue;
      const part = join(dirname(path), name);
      if (Date.now() - lstatSync(part).mtimeMs > PART_STALE_MS) rmSync(part);
    }
  } catch {
    // A failed clean-up must not prevent the snapshot.
  }
}

function writeFully(descriptor: number, bytes: Uint8Array, position: number): void {
  for (let done = 0; done < bytes.length; ) {
    done += writeSync(descriptor, bytes, done, bytes.length - done, position + done);
  }
}

function computeDigest(descriptor: number, length: number): Buffer {
  const hash = createHash('sha256');
  const chunk = new Uint8Array(COPY_BYTES);
  for (let position = 0; position < length; ) {
    const count = readSync(descriptor, chunk, 0, Math.min(chunk.length, length - position), position);
    if (count === 0) throw new SnapshotError('the file was truncated while it was being read');
    hash.update(chunk.subarray(0, count));
    position += count;
  }
  return hash.digest();
}

function openForReading(path: string): number {
  try {
    return openSync(path, 'r');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') throw new SnapshotError(`${path}: no such file or directory`);
    throw new SnapshotError(`cannot open ${path}: ${message}`, { cause: error });
  }
}
