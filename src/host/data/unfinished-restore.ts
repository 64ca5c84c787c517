/** Finds and removes the files of a restore that was interrupted inside a data directory (staging.ts). */

import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { pathExists } from '../../runtime/file-errors.js';
import { syncDirectory } from '../../runtime/file-sync.js';
import { renamePath } from '../../runtime/rename.js';
import { type ClusterDescription, memberFolderName, peekDescription } from './description.js';
import { DESCRIPTION_FILE } from './description-file.js';

/** Returns a name for a staging directory. No member's folder begins with a dot. */
export function newStagingName(): string {
  return `.kvorum-restore-${randomBytes(8).toString('hex')}`;
}

/** Whether a name in a data directory is that of a staging directory. */
export function isStagingName(name: string): boolean {
  return /^\.kvorum-restore-[0-9a-f]{16}$/.test(name);
}

/** Returns the folders of the stores that a restore creates. */
export function storeFolders({ members, standsFor }: Pick<ClusterDescription, 'members' | 'standsFor'>): string[] {
  return (standsFor === undefined ? members.map(({ name }) => name) : [standsFor]).map(memberFolderName);
}

/** Removes all staging directories, and the stores that they have moved out. The caller holds the lock. */
export function removeUnfinishedRestores(dataDir: string, durable: boolean): void {
  for (const path of stagingDirectories(dataDir)) {
    rollBack(dataDir, path, durable);
    rmSync(path, { recursive: true, force: true });
  }
}

/**
 * Throws StartError if a restore was interrupted, because a start would create an empty cluster instead of the restored
 * one. The caller holds the lock.
 */
export function checkNoUnfinishedRestore(dataDir: string, durable = true): void {
  const [path] = stagingDirectories(dataDir);
  if (path === undefined) return;
  if (pathExists(join(dataDir, DESCRIPTION_FILE))) return removeUnfinishedRestores(dataDir, durable);
  rollBack(dataDir, path, durable);
  throw new StartError(
    'KVORUM_DATA_DIR_MISMATCH',
    `a restore into ${dataDir} was interrupted; repeat it, or remove ${path} to start an empty cluster`,
  );
}

function stagingDirectories(dataDir: string): string[] {
  return readdirSync(dataDir)
    .filter(isStagingName)
    .map(name => join(dataDir, name));
}

/** Moves the stores of an incomplete publication back. It can be interrupted and repeated. */
function rollBack(dataDir: string, staging: string, durable: boolean): void {
  const description = peekDescription(staging);
  if (description === undefined || pathExists(join(dataDir, DESCRIPTION_FILE))) return;
  for (const folder of storeFolders(description)) {
    const [published, staged] = [join(dataDir, folder), join(staging, folder)];
    if (!pathExists(staged) && pathExists(published)) renamePath(published, staged);
  }
  if (durable) syncDirectory(dataDir);
  rmSync(join(staging, DESCRIPTION_FILE), { force: true });
  if (durable) syncDirectory(staging);
}
