/**
 * Finds a member's files, replaces its directory with a rebuilt one, and keeps the previous files.
 *
 *     .m2.rebuilding/  is filled  ──>  m2/ becomes m2.damaged-<time>/  ──>  .m2.rebuilding/ becomes m2/
 *
 * After a kill, m2/ has the previous files, is missing, or is complete. In the first two cases the member stays down and
 * the same command starts over. No member's directory begins with a dot (description.ts).
 */
import { lstatSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { currentFolder } from '../../base/format.js';
import { syncDirectory } from '../../runtime/file-sync.js';
import { realClock } from '../../runtime/real-clock.js';
import { renamePath } from '../../runtime/rename.js';

/** Returns the path of one of a member's files, which are in a subfolder after a migration. */
export function findMemberFile(memberDirectory: string, name: string): string {
  try {
    return join(memberDirectory, currentFolder(readdirSync(memberDirectory)), name);
  } catch {
    return join(memberDirectory, name);
  }
}

/** Returns whether `folder` holds the previous files of a member that was rebuilt. */
export function isSetAside(folder: string): boolean {
  return /\.damaged-\d{8}T\d{9}Z$/.test(folder);
}

/** Renames a file or directory to a name with the current time, and returns that path; undefined if it is missing. */
export function setAside(path: string): string | undefined {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return undefined;
  const aside = `${path}.damaged-${new Date(realClock.wallMs()).toISOString().replaceAll(/[-:.]/g, '')}`;
  renamePath(path, aside);
  return aside;
}

/** Returns the path of a hidden file or directory next to the member's files. */
export function siblingPath(memberDirectory: string, suffix: string): string {
  const path = followLink(memberDirectory);
  return join(dirname(path), `.${basename(path)}.${suffix}`);
}

/** Removes an unfinished rebuild, and returns the path at which the new files are to be created. */
export function clearStaging(memberDirectory: string): string {
  const staging = siblingPath(memberDirectory, 'rebuilding');
  rmSync(staging, { recursive: true, force: true });
  return staging;
}

/** Makes the new files the member's directory. Returns the path of the previous files; undefined if there were none. */
export function installStaging(memberDirectory: string, durable: boolean): string | undefined {
  const path = followLink(memberDirectory);
  const aside = setAside(path);
  renamePath(siblingPath(memberDirectory, 'rebuilding'), path);
  if (durable) syncDirectory(dirname(path));
  return aside;
}

/** A member's directory may be a symbolic link, whose target may be missing. */
function followLink(path: string): string {
  try {
    return resolve(dirname(path), readlinkSync(path));
  } catch {
    return path;
  }
}
