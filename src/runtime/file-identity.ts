/**
 * Tells whether a path still leads to a file that this process has open. Writes to a deleted or moved file succeed, so
 * only such a check notices the loss. The inode of an open file is not given to another one.
 */
import { type BigIntStats, closeSync, constants, fstatSync, openSync, statSync } from 'node:fs';
import { isMissingPath } from './file-errors.js';

/** Can be sent to another thread. */
export interface FileIdentity {
  readonly path: string;
  readonly inode: bigint;
}

/** The interval at which the host checks its data directory, and each member its own files. */
export const IDENTITY_CHECK_INTERVAL_MS = 1_000;

/** Identifies the file at `path`, which must stay open while the result is used. Throws the system error. */
export function identifyFile(path: string): FileIdentity {
  return { path, inode: statSync(path, { bigint: true }).ino };
}

/** What a path must lead to. */
export interface ExpectedFile {
  readonly path: string;
  /** Undefined if another file may take its place. */
  readonly inode?: bigint | undefined;
  readonly bytesMin?: number;
}

/**
 * Returns whether the file was deleted, moved, replaced or truncated. An error such as EIO or ESTALE leaves that
 * unknown, and is no loss. A loss is confirmed by opening the file: `stat` may use the cache of a network file system,
 * or be a test's stub.
 */
export function isFileLost(file: ExpectedFile): boolean {
  const stat = (path: string) => statSync(path, { bigint: true });
  return examine(file, stat) === 'lost' && examine(file, openAndStat) !== 'intact';
}

function examine(
  { path, inode, bytesMin = 0 }: ExpectedFile,
  stat: (path: string) => BigIntStats,
): 'intact' | 'lost' | 'unknown' {
  try {
    const { ino, size } = stat(path);
    return ino === (inode ?? ino) && size >= bytesMin ? 'intact' : 'lost';
  } catch (error) {
    return isMissingPath(error) ? 'lost' : 'unknown';
  }
}

function openAndStat(path: string): BigIntStats {
  // A named pipe at the path would block the thread.
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return fstatSync(descriptor, { bigint: true });
  } finally {
    closeSync(descriptor);
  }
}
