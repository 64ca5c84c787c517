/**
 * Checks free disk space before LMDB writes, so that clients' writes are rejected while the accepted ones still fit.
 * space-guard.ts handles the writes that fail nevertheless.
 *
 *   free space on the disk:
 *     ------------- 1 GiB -------------- 4 MiB -------------------- 1 MiB ------------------ 0
 *      LMDB writes  |  blocks are        |  clients' writes are     |  nothing is committed,
 *      directly     |  reserved before   |  rejected; accepted ones |  reads are served
 *                   |  each write        |  are committed           |
 *
 * Below 1 GiB another process may fill the disk while a commit writes. The file is therefore first extended with zeros.
 * No other process can take these blocks, and a failed extension is an ordinary error. With more free space this would
 * be wasted work, except for a commit that cannot wait.
 *
 * The margins cover what six environments and the write-ahead files of three members may write at the same time.
 */
import { closeSync, fstatSync, ftruncateSync, openSync, rmSync, statfsSync, writeSync } from 'node:fs';
import { attempt, isNoSpaceError } from '../../runtime/file-errors.js';
import { NO_SPACE_REMEDY } from '../../transport/failure.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

const MEBIBYTE = 2 ** 20;
const AMPLE_SPACE_BYTES = 1024 * MEBIBYTE;
/** The free space that clients' writes must leave. */
const RESERVE_BYTES = 4 * MEBIBYTE;
const WRITE_AMPLIFICATION = 16;
/** The free space that commits must leave, for the host's own files and for file systems that never write in place. */
const MARGIN_BYTES = 1 * MEBIBYTE;
/** The increment by which a file is extended. */
const STEP_BYTES = 128 * 1024;

/** The free bytes for this process on the disk of a directory. Infinity if the system does not report them. */
function freeBytes(directory: string): number {
  try {
    const { bavail, bfree, blocks, bsize } = statfsSync(directory);
    // Root may use the reserved blocks. If it turns out that it may not, writing the zeros fails.
    return blocks === 0 ? Number.POSITIVE_INFINITY : (process.geteuid?.() === 0 ? bfree : bavail) * bsize;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Returns the free bytes above those that clients' writes must leave. */
export function usableBytes(directory: string): number {
  return freeBytes(directory) - RESERVE_BYTES;
}

/**
 * Returns how many bytes clients may add before the disk must be checked again. Each byte is written by several
 * members, to the log and to the state, and pages are not full.
 */
export function admissibleBytes(directory: string): number {
  return usableBytes(directory) / WRITE_AMPLIFICATION;
}

/** Whether optional data of `bytes` would leave plenty of free space. */
export function hasAmpleSpace(directory: string, bytes: number): boolean {
  return freeBytes(directory) >= AMPLE_SPACE_BYTES + bytes;
}

/** Returns the reason why `bytes` of new data do not fit in the directory, or undefined if they do. */
export function checkSpace(directory: string, bytes: number): string | undefined {
  const free = freeBytes(directory);
  return free >= bytes + RESERVE_BYTES ? undefined : formatNoSpace(directory, free, bytes + RESERVE_BYTES);
}

/** Like `checkSpace`, for `bytes` of client data, including write amplification. */
export function explainRejection(directory: string, bytes: number): string | undefined {
  return checkSpace(directory, bytes * WRITE_AMPLIFICATION);
}

/** Reserves disk space for one file that LMDB extends. */
export class FileReservation {
  readonly #directory: string;
  readonly #file: string;
  readonly #ownsPath: () => boolean;
  #handle: number | undefined;
  /** The file has blocks up to here; 0 if that is not known yet. */
  #allocatedBytes = 0;

  constructor(directory: string, file: string, ownsPath = () => true) {
    this.#ownsPath = ownsPath;
    this.#directory = directory;
    this.#file = file;
  }

  /**
   * Makes sure that `bytes` can be written now, all before `endBytes` of the file. Unless `isRequired`, ample free space
   * is enough. Throws StorageError `noSpace`, after which nothing has changed, or the system's error.
   */
  take(bytes: number, endBytes: number, isRequired: boolean): void {
    const free = freeBytes(this.#directory);
    if (free >= AMPLE_SPACE_BYTES + bytes && !isRequired) return;
    if (free >= bytes + MARGIN_BYTES) this.#preallocate(endBytes);
    else throw new StorageError(StorageErrorKind.NoSpace, formatNoSpace(this.#directory, free, bytes + MARGIN_BYTES));
  }

  close(): void {
    if (this.#handle !== undefined) closeSync(this.#handle);
    this.#handle = undefined;
  }

  #preallocate(endBytes: number): void {
    if (endBytes <= this.#allocatedBytes) return;
    // The member's next check of its files reports the loss.
    if (this.#handle === undefined && !this.#ownsPath()) return;
    this.#handle ??= openSync(this.#file, 'r+');
    const handle = this.#handle;
    const from = fstatSync(handle).size;
    const to = Math.ceil(endBytes / STEP_BYTES) * STEP_BYTES;
    if (from < to && !writeZeros(handle, from, to)) {
      attempt(() => ftruncateSync(handle, from));
      throw new RejectedWriteError(this.#directory);
    }
    this.#allocatedBytes = Math.max(from, to);
  }
}

/** The system has rejected a write for lack of space, although it had reported enough. No data have changed. */
export class RejectedWriteError extends StorageError {
  constructor(directory: string) {
    super(StorageErrorKind.NoSpace, formatRejectedWrite(directory));
  }
}

/** Returns the message of {@link RejectedWriteError}. */
export function formatRejectedWrite(directory: string): string {
  return `no space left on the disk of ${directory}: it is full, or a quota is used up; ${NO_SPACE_REMEDY}`;
}

/** Creates a file of `bytes` zeros with all its blocks. Returns false, and leaves no file, if the disk is full. */
export function createPreallocatedFile(file: string, bytes: number): boolean {
  const handle = openSync(file, 'w', 0o600);
  try {
    if (writeZeros(handle, 0, bytes)) return true;
  } finally {
    closeSync(handle);
  }
  rmSync(file);
  return false;
}

/** Returns false if the disk is full. */
function writeZeros(handle: number, from: number, to: number): boolean {
  const zeros = new Uint8Array(Math.min(to - from, MEBIBYTE));
  try {
    for (let at = from; at < to; ) at += writeSync(handle, zeros, 0, Math.min(zeros.length, to - at), at);
    return true;
  } catch (error) {
    if (isNoSpaceError(error)) return false;
    throw error;
  }
}

function formatNoSpace(directory: string, free: number, needed: number): string {
  const [has, wants] = [free, needed].map(bytes => (bytes / MEBIBYTE).toFixed(1));
  const detail = `${has} MiB are free, ${wants} MiB are needed`;
  return `no space left on the disk of ${directory}: ${detail}; ${NO_SPACE_REMEDY}`;
}
