/**
 * Checks whether the disk has enough free space to migrate members' files to a newer format. All members write new
 * files next to the old ones at the same time.
 */
import { lstatSync, readdirSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { currentFolder, UNFINISHED_FOLDER } from '../../base/format.js';
import { LOST_AND_FOUND } from './files.js';

const MIB = 2 ** 20;
/** With less free space than this, members would reject writes. */
const MARGIN_BYTES = 16 * MIB;
/** The unit of `blocks` in the result of `stat`. */
const BLOCK_BYTES = 512;

/** Returns a one-line message if there is not enough space to migrate these member directories in `path`. */
export function checkMigrationSpace(path: string, members: readonly string[]): string | undefined {
  if (members.length === 0) return undefined;
  const { bavail, blocks, bsize } = statfsSync(path);
  if (blocks === 0) return undefined; // the file system does not report its size
  const freeBytes = bavail * bsize;
  const neededBytes = members.reduce((sum, member) => sum + migrationBytes(member), MARGIN_BYTES);
  if (freeBytes >= neededBytes) return undefined;
  const [needed, free] = [neededBytes, freeBytes].map(bytes => `${(bytes / MIB).toFixed(1)} MiB`);
  return (
    `data directory ${path} has an older format, and its migration needs ${needed} of temporary space on a disk ` +
    `where ${free} are free; free some space (nothing was changed)`
  );
}

/**
 * Returns the size of a member's files, without the leftovers of a killed migration, which the next one removes first.
 */
function migrationBytes(member: string): number {
  const unfinished = join(member, UNFINISHED_FOLDER);
  return diskUsage(join(member, currentFolder(readdirSync(member))), unfinished) - diskUsage(unfinished);
}

/** Returns the disk usage of a file or directory, without `except`. */
function diskUsage(path: string, except?: string): number {
  const found = path === except ? undefined : lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return 0;
  if (!found.isDirectory()) return found.blocks * BLOCK_BYTES;
  const names = readdirSync(path).filter(name => name !== LOST_AND_FOUND);
  return names.reduce((sum, name) => sum + diskUsage(join(path, name), except), 0);
}
