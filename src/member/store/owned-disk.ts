/**
 * Keeps a member of a permanent cluster from using files that are no longer its own.
 *
 * The user may delete, move or replace the data directory or the member's folder at any time. Writes to open files
 * still succeed, and harm no other cluster, so they are not checked; a periodic check ends them. A change by path could
 * destroy the files of another cluster, so each one is checked first.
 */

import { join } from 'node:path';
import { currentFolder } from '../../base/format.js';
import { type FileIdentity, identifyFile, isFileLost } from '../../runtime/file-identity.js';
import { type Disk, dataFileIn } from './disk.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

export interface OwnedDisk extends Disk {
  /** Includes the log of the member in `directory` in the checks. Its file stays open for as long as the member runs. */
  trackLog(directory: string): void;
  /** Returns an error if the lock of the data directory or the member's log is no longer at its path. */
  findLoss(): StorageError | undefined;
}

/** Returns a disk that throws StorageError `inconsistent` instead of changing a path after a loss. */
export function ownedDisk(disk: Disk, lockFile: FileIdentity): OwnedDisk {
  const { files } = disk;
  let log: FileIdentity | undefined;
  const findLoss = (): StorageError | undefined => {
    const lost = [lockFile, log].find(file => file !== undefined && isFileLost(file));
    return lost && new StorageError(StorageErrorKind.Inconsistent, `${lost.path} was deleted, moved or replaced`);
  };
  function checked<Args extends unknown[], Result>(change: (...args: Args) => Result): (...args: Args) => Result {
    return (...args) => {
      const loss = findLoss();
      if (loss !== undefined) throw loss;
      return change(...args);
    };
  }
  return {
    ...disk,
    findLoss,
    trackLog: directory => {
      log = identifyFile(dataFileIn(join(directory, currentFolder(files.list(directory)), 'log')));
    },
    files: {
      ...files,
      open: checked(files.open),
      rename: checked(files.rename),
      makeDirectory: checked(files.makeDirectory),
      remove: checked(files.remove),
    },
    open: checked(options => disk.open({ ...options, ownsPath: () => findLoss() === undefined })),
  };
}
