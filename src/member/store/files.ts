/**
 * The few file operations that durability depends on. They are behind an interface so that tests can make them fail,
 * delay, tear or forget data. All are synchronous, as in disk.ts.
 */

import { ftruncateSync, mkdirSync, openSync, readdirSync, readSync, writeSync, writevSync } from 'node:fs';
import { dirname } from 'node:path';
import { plainBytes } from '../../base/bytes.js';
import { type BackgroundSync, beginSync, closeAfterSync } from '../../runtime/background-sync.js';
import { readWholeFile } from '../../runtime/file-errors.js';
import { type SyncMode, syncData, syncDirectory } from '../../runtime/file-sync.js';
import { renamePath } from '../../runtime/rename.js';
import { removePath } from './remove.js';

const FILL_CHUNK_BYTES = 1 << 20;

export interface Files {
  /** Opens a file for reading and writing; `create` creates or truncates it. Returns a handle. */
  open(file: string, create: boolean): number;
  /** Writes `bytes[0, length)` at `position`; returns the number of bytes written. */
  write(handle: number, bytes: Uint8Array, length: number, position: number): number;
  /** Like `write`, for several consecutive chunks. */
  writeChunks(handle: number, chunks: readonly Uint8Array[], position: number): number;
  /** Truncates a file to `length` bytes, which must not exceed its size. */
  truncate(handle: number, length: number): void;
  /** Makes the data and the metadata needed to read them durable. `mode` is `full` by default. */
  datasync(handle: number, mode?: SyncMode): void;
  /** Like `datasync`, but does not block. The handle must have no other sync in progress. */
  beginDatasync(handle: number, mode?: SyncMode): BackgroundSync;
  close(handle: number): void;
  /** Reads `length` bytes at `position`. Those after the end of the file are zeros. */
  readAt(handle: number, position: number, length: number): Uint8Array;
  /** The whole content; undefined if there is no such file. */
  read(file: string): Uint8Array | undefined;
  rename(from: string, to: string): void;
  /** Makes creations and renames in `directory` durable. */
  syncDirectory(directory: string, mode?: SyncMode): void;
  makeDirectory(directory: string): void;
  /** The names in `directory`; empty if it does not exist. */
  list(directory: string): string[];
  /** Removes a file or a directory with its content, if it exists. */
  remove(target: string): void;
}

/** The real disk. */
export const nodeFiles: Files = {
  open: (file, create) => openSync(file, create ? 'w+' : 'r+', 0o600),
  write: (handle, bytes, length, position) => writeRest(handle, bytes, 0, length, position),
  writeChunks: (handle, chunks, position) => {
    const written = writevSync(handle, chunks, position);
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    return written === length ? length : writeRest(handle, Buffer.concat(chunks), written, length, position);
  },
  truncate: (handle, length) => ftruncateSync(handle, length),
  datasync: syncData,
  beginDatasync: beginSync,
  close: closeAfterSync,
  readAt: (handle, position, length) => {
    const bytes = new Uint8Array(length);
    readSync(handle, bytes, 0, length, position);
    return bytes;
  },
  read: file => unlessMissing(() => plainBytes(readWholeFile(file)), undefined),
  rename: renamePath,
  syncDirectory,
  makeDirectory: directory => {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  },
  list: directory => unlessMissing(() => readdirSync(directory), []),
  remove: target => removePath(target),
};

/** The real disk without syncs, for data that may be lost with the machine. */
export const nodeFilesUnsynced: Files = {
  ...nodeFiles,
  datasync: () => {},
  beginDatasync: () => () => true,
  syncDirectory: () => {},
};

/** Writes a small file so that it is complete or missing after a crash. */
export function writeFileDurably(files: Files, file: string, bytes: Uint8Array): void {
  files.rename(writeTemporaryFile(files, file, bytes, 'full'), file);
  files.syncDirectory(dirname(file));
}

/** Writes and syncs the future content of a small file next to it. Returns the path to rename to `file`. */
export function writeTemporaryFile(files: Files, file: string, bytes: Uint8Array, mode: SyncMode): string {
  const temporary = `${file}.new`;
  const handle = files.open(temporary, true);
  try {
    writeFully(files, handle, bytes, bytes.length, 0);
    files.datasync(handle, mode);
  } finally {
    files.close(handle);
  }
  return temporary;
}

/** Writes `length` zeros at `start`, so that the file has blocks for them. */
export function fillWithZeros(files: Files, handle: number, start: number, length: number): void {
  const zeros = new Uint8Array(Math.min(FILL_CHUNK_BYTES, length));
  for (let done = 0; done < length; done += zeros.length) {
    writeFully(files, handle, zeros, Math.min(zeros.length, length - done), start + done);
  }
}

/** Like `files.write`, but throws after a short write. */
export function writeFully(files: Files, handle: number, bytes: Uint8Array, length: number, position: number): void {
  checkFullWrite(files.write(handle, bytes, length, position), length);
}

export function checkFullWrite(written: number, length: number): void {
  if (written !== length) throw new Error(`short write: ${written} of ${length} bytes`);
}

/** Continues after a short write, because only the next call reports its cause, such as a full disk. */
function writeRest(handle: number, bytes: Uint8Array, offset: number, length: number, position: number): number {
  const end = offset + writeSync(handle, bytes, offset, length - offset, position + offset);
  return end === length || end === offset ? end : writeRest(handle, bytes, end, length, position);
}

function unlessMissing<T>(action: () => T, otherwise: T): T {
  try {
    return action();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return otherwise;
    throw error;
  }
}
