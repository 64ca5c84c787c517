/**
 * Tells whether a path still leads to a file that this process has open. Writes to a deleted or moved file succeed, so
 * only such a check notices the loss. The inode of an open file is not given to another one.
 */
import { statSync } from 'node:fs';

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

/** Whether the file was deleted, moved or replaced. False after an error such as EIO, which leaves that unknown. */
export function isFileLost({ path, inode }: FileIdentity): boolean {
  try {
    return identifyFile(path).inode !== inode;
  } catch (error) {
    return ['ENOENT', 'ENOTDIR', 'ESTALE'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}
