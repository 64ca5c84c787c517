/** The memory, temporary space and file descriptors that bound a pool. */
import { readdirSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { openFilesMax } from '../host/config/connection-limits.js';
import { findEtcdCommand } from '../runtime/etcd-variable.js';
import { attempt } from '../runtime/file-errors.js';
import { readMemory } from '../runtime/machine.js';
import { platform } from '../runtime/platform.js';

/** About twice what a cluster of three members needs for a small test. */
const CLUSTER_BYTES = 128 << 20;
const CLUSTER_FILES = 100;
/** Each of three etcd processes preallocates two WAL files of 64 MB. */
const ETCD_DISK_BYTES = 384 << 20;
/** The rest is for the tests and for other programs. */
const POOL_SHARE = 0.75;
/** At most this much of that rest must still be available, because the other programs may already use it. */
const RESERVE_BYTES_MAX = 256 << 20;

/** Each method returns whether another cluster fits, besides those that are `starting`. */
export interface Resources {
  /** Covers etcd's temporary space too. `total` counts all clusters. May be false although the cluster would fit. */
  hasMemory(starting: number, total: number): boolean;
  hasFiles(starting: number): boolean;
}

export const MACHINE_RESOURCES: Resources = { hasMemory, hasFiles };

function hasMemory(starting: number, total: number): boolean {
  const isEtcd = findEtcdCommand() !== undefined;
  if (isEtcd && !hasTemporarySpace((starting + 1) * ETCD_DISK_BYTES)) return false;
  const usedBytes = process.memoryUsage.rss() + (isEtcd ? (total - starting) * CLUSTER_BYTES : 0);
  const bytes = (starting + 1) * CLUSTER_BYTES;
  const { limitBytes, availableBytes } = readMemory();
  if (usedBytes + bytes > limitBytes * POOL_SHARE) return false;
  return availableBytes - bytes >= Math.min(RESERVE_BYTES_MAX, limitBytes * (1 - POOL_SHARE));
}

function hasTemporarySpace(bytes: number): boolean {
  const disk = attempt(() => statfsSync(tmpdir()));
  return disk === undefined || disk.bavail * disk.bsize >= bytes;
}

function hasFiles(starting: number): boolean {
  const count = (starting + 1) * CLUSTER_FILES;
  try {
    return !platform.hasProcFileSystem || readdirSync('/proc/self/fd').length + count <= openFilesMax();
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EMFILE';
  }
}
