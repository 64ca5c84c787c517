/** The disk space of a format migration, in which the old and the new files of all members exist at the same time. */
import { lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { UNFINISHED_FOLDER } from '../../base/format.js';
import { StartError } from '../../base/start-error.js';
import { readFreeBytes } from '../../runtime/file-systems.js';
import { findMemberFile } from './member-directory.js';

const MIB = 2 ** 20;
/** Covers the commits in progress. With much less free space, members would also reject writes. */
const MARGIN_BYTES = 16 * MIB;
/** The unit of `blocks` in the result of `stat`. */
const BLOCK_BYTES = 512;

/** Throws StartError if there is not enough space to migrate these member directories in `path`. */
export function checkMigrationSpace(path: string, members: readonly string[]): void {
  const freeBytes = readFreeBytes(path);
  const neededBytes = members.reduce((sum, member) => sum + migrationBytes(member), MARGIN_BYTES);
  if (freeBytes >= neededBytes) return;
  throw new StartError(
    'KVORUM_NO_SPACE',
    `data directory ${path} has an older format, and its migration needs ${formatMib(neededBytes)} of temporary space ` +
      `on a disk where ${formatMib(freeBytes)} are free; free some space (nothing was changed)`,
  );
}

/** Compares the new files in these member directories with the old ones, which may also have free pages. */
export function describeMigrationProgress(members: readonly string[]): string {
  const writtenBytes = members.reduce((sum, member) => sum + diskUsage(join(member, UNFINISHED_FOLDER)), 0);
  const totalBytes = members.reduce((sum, member) => sum + currentBytes(member), 0);
  return `${formatMib(writtenBytes)} of about ${formatMib(totalBytes)} written`;
}

function formatMib(bytes: number): string {
  return `${(bytes / MIB).toFixed(1)} MiB`;
}

/**
 * Returns the size of a member's files, without the leftovers of a killed migration, which the next one removes first.
 */
function migrationBytes(member: string): number {
  return currentBytes(member) - diskUsage(join(member, UNFINISHED_FOLDER));
}

function currentBytes(member: string): number {
  return diskUsage(findMemberFile(member, ''), join(member, UNFINISHED_FOLDER));
}

/** Returns the disk usage of a file or directory, without `except`. */
function diskUsage(path: string, except?: string): number {
  if (path === except) return 0;
  try {
    const found = lstatSync(path);
    if (!found.isDirectory()) return found.blocks * BLOCK_BYTES;
    return readdirSync(path).reduce((sum, name) => sum + diskUsage(join(path, name), except), 0);
  } catch {
    // The path is missing, was just removed, or is unreadable, as lost+found is.
    return 0;
  }
}
