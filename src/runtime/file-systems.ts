/** The properties of the file system that a directory is on. */
import { statfsSync } from 'node:fs';
import { attempt } from './file-errors.js';
import { platform } from './platform.js';

/** The magic numbers of tmpfs and ramfs. */
const IN_MEMORY = [0x01021994, 0x858458f6];
/** The magic numbers of btrfs, ZFS and bcachefs. */
const COPY_ON_WRITE = [0x9123683e, 0x2fc12fc1, 0xca451a4e];

/** Returns whether the files in `directory` are only in memory, as on tmpfs; undefined if it cannot be examined. */
export function isInMemory(directory: string): boolean | undefined {
  return hasType(directory, IN_MEMORY);
}

/** Returns whether overwriting a file in `directory` needs free space. */
export function copiesOnWrite(directory: string): boolean {
  return platform.usuallyCopiesOnWrite || hasType(directory, COPY_ON_WRITE) === true;
}

function hasType(directory: string, types: readonly number[]): boolean | undefined {
  return attempt(() => platform.identifiesFileSystems && types.includes(statfsSync(directory).type));
}
