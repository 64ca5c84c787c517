/** The memory and the file descriptors that bound a pool. */
import { readdirSync } from 'node:fs';
import { openFilesMax } from '../host/config/connection-limits.js';
import { readMemory } from '../runtime/machine.js';
import { platform } from '../runtime/platform.js';

/** About twice what a cluster of three members needs for a small test. */
const CLUSTER_BYTES = 128 << 20;
const CLUSTER_FILES = 100;
/** The rest is for the tests and for other programs. */
const POOL_SHARE = 0.75;
/** At most this much of that rest must still be available, because the other programs may already use it. */
const RESERVE_BYTES_MAX = 256 << 20;

/** Each method returns whether another cluster fits, besides those that are `starting`. */
export interface Resources {
  /** May be false although the cluster would fit. */
  hasMemory(starting: number): boolean;
  hasFiles(starting: number): boolean;
}

export const MACHINE_RESOURCES: Resources = { hasMemory, hasFiles };

function hasMemory(starting: number): boolean {
  const bytes = (starting + 1) * CLUSTER_BYTES;
  const { limitBytes, availableBytes } = readMemory();
  if (process.memoryUsage.rss() + bytes > limitBytes * POOL_SHARE) return false;
  return availableBytes - bytes >= Math.min(RESERVE_BYTES_MAX, limitBytes * (1 - POOL_SHARE));
}

function hasFiles(starting: number): boolean {
  const count = (starting + 1) * CLUSTER_FILES;
  try {
    return !platform.hasProcFileSystem || readdirSync('/proc/self/fd').length + count <= openFilesMax();
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EMFILE';
  }
}
