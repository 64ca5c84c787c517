/**
 * Migrates a member's directory from any older format to the current one, before the log or the state is opened.
 *
 *     m1/  --migration-->  m1/unfinished/  --rename-->  m1/format-3/  -->  the older files in m1/ are removed
 *
 * The rename is the commit point. After a kill before it, the next start finds the old files complete and starts over.
 * After it the new files are complete, and the next start removes the old ones. Before a start, the host prepares the
 * new files of all its members, and renames them only if that has succeeded (host/data/migration.ts).
 *
 * For a new format, raise FORMAT_VERSION (base/format.ts), and keep the tests of all older formats.
 */
import { join } from 'node:path';
import { assert } from '../base/assert.js';
import { currentFolder, formatFolder, type Stamp, UNFINISHED_FOLDER } from '../base/format.js';
import { rewriteMember } from './rewrite-member.js';
import type { Disk } from './store/disk.js';
import type { Files } from './store/files.js';
import { checkOwner, inspectStamp } from './store/stamp.js';

/** The files of a member in any format. Its directory may also have a user's files, or the lost+found of a mount. */
const OWN_NAME = /^(stamp|log|uncertain-term|(wal|state|format)-\d+)(\.new)?$/;

/**
 * Returns the directory with the member's files in the expected format, after migrating them if necessary. A new
 * directory is not changed. Throws StorageError `otherCluster`, `otherMember` or `format` (a newer one), and what a
 * migration throws.
 */
export function migrateDirectory(disk: Disk, directory: string, expected: Stamp): string {
  if (prepareMigration(disk, directory, expected)) commitMigration(disk.files, directory);
  return findCurrentDirectory(disk.files, directory);
}

/**
 * Writes the member's files in the expected format, and leaves the present ones current. Returns false if those have
 * that format. Throws like migrateDirectory, and then leaves no new files.
 */
export function prepareMigration(disk: Disk, directory: string, expected: Stamp): boolean {
  const { files } = disk;
  const unfinished = join(directory, UNFINISHED_FOLDER);
  const current = findCurrentDirectory(files, directory);
  const stamp = inspectStamp(files, current);
  if (stamp !== undefined) checkOwner(expected, stamp, current);
  removeLeftovers(directory, current, files);
  if (stamp === undefined || stamp.formatVersion === expected.formatVersion) return false;
  files.makeDirectory(unfinished);
  try {
    rewriteMember(disk, { directory: current, stamp }, { directory: unfinished, stamp: expected });
  } catch (error) {
    files.remove(unfinished);
    throw error;
  }
  return true;
}

/** Makes the files of prepareMigration current, and removes the previous ones. */
export function commitMigration(files: Files, directory: string): void {
  const unfinished = join(directory, UNFINISHED_FOLDER);
  const stamp = inspectStamp(files, unfinished);
  assert(stamp !== undefined, 'a migration leaves a complete directory');
  const current = join(directory, formatFolder(stamp.formatVersion));
  files.rename(unfinished, current);
  removeLeftovers(directory, current, files);
}

/** Returns the directory with the member's files, which is a subfolder after a migration. */
export function findCurrentDirectory(files: Files, directory: string): string {
  return join(directory, currentFolder(files.list(directory)));
}

/** Removes the leftovers of a finished or unfinished migration. */
function removeLeftovers(directory: string, current: string, files: Files): void {
  const names = files.list(directory).filter(name => OWN_NAME.test(name) || name === UNFINISHED_FOLDER);
  // The rename must be durable before the old files are removed, also if the process that made it was killed.
  if (current !== directory && names.length > 1) files.syncDirectory(directory);
  for (const name of names) {
    const isObsolete = current !== directory && join(directory, name) !== current;
    if (isObsolete || name === UNFINISHED_FOLDER) files.remove(join(directory, name));
  }
}
