/** The real disk: the file system, and environments that LMDB keeps. */
import { platform } from '../../runtime/platform.js';
import { loadMacosCalls } from '../../runtime/system-calls.js';
import type { MemberBoot } from '../../transport/control.js';
import { SharedFlush } from '../../transport/shared-flush.js';
import type { Disk } from './disk.js';
import { checkSpace, hasAmpleSpace } from './disk-space.js';
import { nodeFiles, nodeFilesUnsynced } from './files.js';
import { LmdbEnvironment } from './lmdb-environment.js';
import { syncShared } from './shared-sync.js';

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

/** Returns the disk for a member. Members that share a thread cannot wait for each other, so they share no flush. */
export function chooseDisk({ settings, sharedFlush }: MemberBoot, sharesThread: boolean): Disk {
  if (!settings.durable) return lmdbDiskUnsynced;
  const canShare = sharedFlush !== undefined && !sharesThread && platform.hasFullSync && loadMacosCalls() !== undefined;
  return canShare ? lmdbDiskSharing(new SharedFlush(sharedFlush)) : lmdbDisk;
}

function lmdbDiskSharing(flush: SharedFlush): Disk {
  return {
    ...lmdbDisk,
    files: {
      ...nodeFiles,
      datasync: (handle, mode) =>
        mode === 'batched' ? nodeFiles.datasync(handle, mode) : syncShared(flush, 'wal', handle),
    },
    open: options => LmdbEnvironment.open(options, true, flush),
    announceAppends: members => flush.announceAppends(members),
  };
}
