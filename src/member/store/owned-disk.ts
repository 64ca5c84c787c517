/**
 * Keeps a member of a permanent cluster from using files that are no longer its own.
 *
 * The user may delete, move or replace the data directory or the member's files at any time. Writes to open files
 * still succeed, and harm no other cluster, so they are not checked; a periodic check ends them. A change by path could
 * destroy the files of another cluster, so each one is checked first.
 *
 * The open lock file identifies the directory, so a check compares that file with its path. Node has no `openat`, so a
 * check and its change are not one atomic step.
 */

import { type ExpectedFile, type FileIdentity, identifyFile, isFileLost } from '../../runtime/file-identity.js';
import type { Disk, RequiredFile } from './disk.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

export interface OwnedDisk extends Disk {
  /** Requires this file, like the lock, before each change by path. It stays open for as long as the member runs. */
  trackLog(path: string): void;
  /**
   * Returns the paths of the lost files, among the lock of the data directory and `required`. Call it between two turns,
   * when the member is not changing its files.
   */
  listLost(required: readonly RequiredFile[]): string[];
}

/** Returns the error that ends a member which has lost a file. */
export function lostFileError(path: string): StorageError {
  return new StorageError(StorageErrorKind.Inconsistent, `${path} was deleted, moved, replaced or truncated`);
}

/** Returns a disk that throws StorageError `inconsistent` instead of changing a path after a loss. */
export function ownedDisk(disk: Disk, lockFile: FileIdentity): OwnedDisk {
  const { files } = disk;
  const owned = [lockFile];
  let expected: readonly ExpectedFile[] = [];
  const findInode = (path: string): bigint | undefined => {
    try {
      return expected.find(file => file.path === path)?.inode ?? identifyFile(path).inode;
    } catch {
      // The check that follows decides whether this error is a loss.
      return undefined;
    }
  };
  function checked<Args extends unknown[], Result>(change: (...args: Args) => Result): (...args: Args) => Result {
    return (...args) => {
      const lost = owned.find(isFileLost);
      if (lost !== undefined) throw lostFileError(lost.path);
      return change(...args);
    };
  }
  return {
    ...disk,
    trackLog: path => void owned.push(identifyFile(path)),
    listLost: required => {
      expected = required.map(({ path, isOpen, bytesMin = 1 }) => ({
        path,
        bytesMin,
        inode: isOpen ? findInode(path) : undefined,
      }));
      return [lockFile, ...expected].filter(isFileLost).map(({ path }) => path);
    },
    files: {
      ...files,
      open: checked(files.open),
      rename: checked(files.rename),
      makeDirectory: checked(files.makeDirectory),
      remove: checked(files.remove),
    },
    open: checked(options => disk.open({ ...options, ownsPath: () => !owned.some(isFileLost) })),
  };
}
