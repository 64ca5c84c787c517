/** The real disk: the file system, and environments that LMDB keeps. */
import type { Disk } from './disk.js';
import { checkSpace, hasAmpleSpace } from './disk-space.js';
import { nodeFiles, nodeFilesUnsynced } from './files.js';
import { LmdbEnvironment } from './lmdb-environment.js';

export const lmdbDisk: Disk = {
  durable: true,
  files: nodeFiles,
  open: options => LmdbEnvironment.open(options, true),
  checkSpace,
  hasAmpleSpace,
};

/** Like `lmdbDisk`, but without syncs, for data that may be lost with the machine. */
export const lmdbDiskUnsynced: Disk = {
  ...lmdbDisk,
  durable: false,
  files: nodeFilesUnsynced,
  open: options => LmdbEnvironment.open(options, false),
};
