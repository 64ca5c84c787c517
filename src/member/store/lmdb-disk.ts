/** The real disk: the file system, and environments that LMDB keeps. */
import { readFreeBytes } from '../../runtime/file-systems.js';
import { platform } from '../../runtime/platform.js';
import { loadMacosCalls } from '../../runtime/system-calls.js';
import type { MemberBoot } from '../../transport/control.js';
import { SharedFlush } from '../../transport/shared-flush.js';
import type { Disk } from './disk.js';
import { type Files, nodeFiles, nodeFilesUnsynced } from './files.js';
import { LmdbEnvironment } from './lmdb-environment.js';
import { beginSharedSync, syncShared } from './shared-sync.js';
import { SpacePolicy } from './space-policy.js';

/** The disk for work outside a running member. */
export const lmdbDisk = createDisk(true, new SpacePolicy({ readFreeBytes }));

/** Like `lmdbDisk`, but without syncs, for data that may be lost with the machine. */
export const lmdbDiskUnsynced = createDisk(false, lmdbDisk.space);

/** Returns the disk for a member. Members that share a thread cannot wait for each other, so they share no flush. */
export function chooseDisk({ settings, sharedFlush }: MemberBoot, space: SpacePolicy, sharesThread: boolean): Disk {
  if (!settings.durable) return createDisk(false, space);
  const canShare = sharedFlush !== undefined && !sharesThread && platform.hasFullSync && loadMacosCalls() !== undefined;
  return canShare ? createSharingDisk(space, new SharedFlush(sharedFlush)) : createDisk(true, space);
}

function createDisk(durable: boolean, space: SpacePolicy, files = durable ? nodeFiles : nodeFilesUnsynced): Disk {
  const open: Disk['open'] = options =>
    LmdbEnvironment.open(options, { durable, space, files: options.files ?? files });
  return { durable, files, space, open };
}

function createSharingDisk(space: SpacePolicy, flush: SharedFlush): Disk {
  const files: Files = {
    ...nodeFiles,
    datasync: (handle, mode) => (mode === 'batched' ? nodeFiles.datasync(handle, mode) : syncShared(flush, handle)),
    beginDatasync: (handle, mode) =>
      mode === 'batched' ? nodeFiles.beginDatasync(handle, mode) : beginSharedSync(flush, handle),
  };
  return { ...createDisk(true, space, files), announceAppends: members => flush.announceAppends(members) };
}
