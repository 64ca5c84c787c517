/** The properties of the file system that a directory is on. */
import { statfsSync } from 'node:fs';
import { attempt } from './file-errors.js';
import { platform } from './platform.js';

/** The magic numbers of tmpfs and ramfs. */
const IN_MEMORY = [0x01021994, 0x858458f6];

/** Returns whether the files in `directory` are only in memory, as on tmpfs; undefined if it cannot be examined. */
export function isInMemory(directory: string): boolean | undefined {
  return platform.identifiesFileSystems && inspectFileSystem(directory)?.isInMemory;
}

/** Returns the free bytes for this process on the disk of `directory`; Infinity if the system does not report them. */
export function readFreeBytes(directory: string): number {
  return inspectFileSystem(directory)?.freeBytes ?? Number.POSITIVE_INFINITY;
}

function inspectFileSystem(directory: string): { isInMemory: boolean; freeBytes: number | undefined } | undefined {
  const found = attempt(() => statfsSync(directory));
  if (found === undefined) return undefined;
  // `bsize` is the preferred size of a transfer, which virtiofs sets to 256 blocks. Node.js 20 reports no `frsize`.
  const blockBytes = (found as { frsize?: number }).frsize || found.bsize;
  // Root may use the reserved blocks. If it turns out that it may not, a write is rejected.
  const freeBlocks = process.geteuid?.() === 0 ? found.bfree : found.bavail;
  const freeBytes = found.blocks === 0 ? undefined : freeBlocks * blockBytes;
  return { isInMemory: IN_MEMORY.includes(found.type), freeBytes };
}
