/** Finds out whether data fit on a disk by writing them. Only that also covers quotas. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { isNoSpaceError } from '../../runtime/file-errors.js';
import { usableBytes } from './disk-space.js';
import type { Files } from './files.js';

/** btrfs and ZFS compress each block of this size by itself, so one random block can be repeated. */
const BLOCK_BYTES = 128 << 10;

/**
 * Creates a file without a name, which occupies `bytes` until it is closed or the process ends. Returns its handle, or
 * undefined if it does not fit. Throws any other error of the system.
 */
export function createUnnamedFile(files: Files, directory: string, bytes: number): number | undefined {
  const path = join(directory, 'space');
  const block = randomBytes(BLOCK_BYTES);
  let handle: number | undefined;
  try {
    handle = files.open(path, true);
    files.remove(path);
    for (let at = 0; at < bytes; at += BLOCK_BYTES) files.write(handle, block, BLOCK_BYTES, at);
    return handle;
  } catch (error) {
    if (handle !== undefined) files.close(handle);
    if (isNoSpaceError(error)) return undefined;
    throw error;
  }
}

/** Returns whether a new file of `bytes` fits in `directory`. Throws any other error of the system. */
export function canWrite(files: Files, directory: string, bytes: number): boolean {
  const handle = bytes <= usableBytes(directory) ? createUnnamedFile(files, directory, bytes) : undefined;
  if (handle !== undefined) files.close(handle);
  return handle !== undefined;
}
