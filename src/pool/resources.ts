/** The memory and the file descriptors that bound a pool. */
import { readdirSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import { openFilesMax } from '../host/config/connection-limits.js';
import { platform } from '../runtime/platform.js';

/** About twice what a cluster of three members needs for a small test. */
const CLUSTER_BYTES = 128 << 20;
const CLUSTER_FILES = 100;
/** The rest is for the tests and for other programs. */
const POOL_SHARE = 0.75;
const FREE_BYTES_MIN = 512 << 20;

/** Returns whether another cluster fits, besides those that are `starting`. */
export function fitsAnotherCluster(starting: number): boolean {
  return hasMemory((starting + 1) * CLUSTER_BYTES) && hasFiles((starting + 1) * CLUSTER_FILES);
}

function hasMemory(bytes: number): boolean {
  // A container's limit. Without one, the value is 0 or larger than the machine's memory.
  const limitBytes = Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem());
  if (process.memoryUsage.rss() + bytes > limitBytes * POOL_SHARE) return false;
  return !platform.reportsAvailableMemory || freemem() - bytes >= FREE_BYTES_MIN;
}

function hasFiles(count: number): boolean {
  try {
    return !platform.hasProcFileSystem || readdirSync('/proc/self/fd').length + count <= openFilesMax();
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EMFILE';
  }
}
