/** Makes files and directories durable. */
import { closeSync, fdatasyncSync, fsyncSync, openSync } from 'node:fs';
import { withPath } from './file-errors.js';
import { platform } from './platform.js';
import { loadMacosCalls } from './system-calls.js';

/**
 * A `full` sync is durable on return. A `batched` one may be durable only after the next full sync on the same disk.
 * That is much faster on macOS, where a full sync flushes the drive's cache; elsewhere the two are the same.
 */
export type SyncMode = 'full' | 'batched';

/** Makes the content of a file durable. */
export function syncFile(path: string): void {
  sync(path, platform.syncsReadOnlyFiles ? 'r' : 'r+', 'full');
}

/** Makes the content of an open file durable, with the metadata that is needed to read it. */
export function syncData(descriptor: number, mode: SyncMode = 'full'): void {
  if (!trySyncBatched(descriptor, mode)) fdatasyncSync(descriptor);
}

/** Makes the creations, renames and removals in a directory durable. */
export function syncDirectory(path: string, mode: SyncMode = 'full'): void {
  if (platform.syncsDirectories) sync(path, 'r', mode);
}

function sync(path: string, flags: 'r' | 'r+', mode: SyncMode): void {
  const descriptor = openSync(path, flags);
  try {
    if (!trySyncBatched(descriptor, mode)) fsyncSync(descriptor);
  } catch (error) {
    throw withPath(error, path);
  } finally {
    closeSync(descriptor);
  }
}

/** Returns false if the caller must make a full sync instead. */
function trySyncBatched(descriptor: number, mode: SyncMode): boolean {
  const code = mode === 'batched' && platform.hasFullSync ? loadMacosCalls()?.fsync(descriptor) : undefined;
  // After any other error a second sync could succeed although the data are lost.
  if (typeof code !== 'string' || ['EINTR', 'EINVAL', 'ENOTSUP'].includes(code)) return code === 0;
  throw Object.assign(new Error(`${code}: fsync failed`), { code, syscall: 'fsync' });
}
