/**
 * Makes files and directories durable. No other module calls Node's syncs: on macOS, libuv follows any failure of
 * F_FULLFSYNC with weaker syncs, which can succeed although the data are lost.
 */
import { closeSync, fdatasync, fdatasyncSync, fsyncSync, openSync } from 'node:fs';
import { promisify } from 'node:util';
import { withPath } from './file-errors.js';
import { platform } from './platform.js';
import { type CallResult, loadMacosCalls } from './system-calls.js';

/**
 * A `full` sync is durable on return. A `batched` one may be durable only after the next full sync on the same disk.
 * That is much faster on macOS, where a full sync flushes the drive's cache; elsewhere the two are the same.
 */
export type SyncMode = 'full' | 'batched';

/** How macOS says that a file system lacks a sync. SMB reports ENOTSUP, and WebDAV reports ENOTTY. */
const UNSUPPORTED_ERRORS = ['ENOTSUP', 'EOPNOTSUPP', 'ENOTTY', 'EINVAL', 'ENOSYS'];

let macosSync = callMacosSync;

/** Makes the content of a file durable. */
export function syncFile(path: string): void {
  sync(path, platform.syncsReadOnlyFiles ? 'r' : 'r+', 'full');
}

/** Makes the content of an open file durable, with the metadata that is needed to read it. */
export function syncData(descriptor: number, mode: SyncMode = 'full'): void {
  if (!trySyncOnMacos(descriptor, mode)) fdatasyncSync(descriptor);
}

/** Like {@link syncData}, in Node's thread pool. The descriptor must stay open meanwhile. */
export async function syncDataAsync(descriptor: number, mode: SyncMode = 'full'): Promise<void> {
  const calls = platform.hasFullSync ? loadMacosCalls() : undefined;
  let result: CallResult | undefined;
  do result = await calls?.[mode === 'full' ? 'fullSyncAsync' : 'fsyncAsync'](descriptor);
  while (result === 'EINTR');
  if (!hasSynced(result)) await promisify(fdatasync)(descriptor);
}

/** Makes the creations, renames and removals in a directory durable. */
export function syncDirectory(path: string, mode: SyncMode = 'full'): void {
  if (platform.syncsDirectories) sync(path, 'r', mode);
}

function sync(path: string, flags: 'r' | 'r+', mode: SyncMode): void {
  const descriptor = openSync(path, flags);
  try {
    if (!trySyncOnMacos(descriptor, mode)) fsyncSync(descriptor);
  } catch (error) {
    throw withPath(error, path);
  } finally {
    closeSync(descriptor);
  }
}

function trySyncOnMacos(descriptor: number, mode: SyncMode): boolean {
  if (!platform.hasFullSync) return false;
  let result: CallResult | undefined;
  do result = macosSync(descriptor, mode);
  while (result === 'EINTR');
  return hasSynced(result);
}

/** Returns false if Node must make the sync: on other systems, without koffi, and if the file system lacks the call. */
function hasSynced(result: CallResult | undefined): boolean {
  if (typeof result !== 'string') return result !== undefined;
  if (UNSUPPORTED_ERRORS.includes(result)) return false;
  throw Object.assign(new Error(`${result}: fsync failed`), { code: result, syscall: 'fsync' });
}

/** Makes the system call in this thread. Returns undefined without koffi. */
export function callMacosSync(descriptor: number, mode: SyncMode): CallResult | undefined {
  return loadMacosCalls()?.[mode === 'full' ? 'fullSync' : 'fsync'](descriptor);
}

/** Replaces {@link callMacosSync} in a thread that must not load koffi. */
export function delegateMacosSyncs(delegate: typeof callMacosSync): void {
  macosSync = delegate;
}
