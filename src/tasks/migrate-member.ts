/** The two steps of a format migration, for a member that is not running (host/data/migration.ts). */
import { FORMAT_VERSION } from '../base/format.js';
import * as migration from '../member/migration.js';
import { classifyOpenFailure } from '../member/store/damage.js';
import type { Disk } from '../member/store/disk.js';
import { lmdbDisk } from '../member/store/lmdb-disk.js';
import { ownedDisk } from '../member/store/owned-disk.js';
import { isDamagedFilesError } from '../transport/damaged-files.js';
import type { StoredMember, TaskOutcome } from '../transport/tasks.js';
import { formatProblem } from './problems.js';

/** Writes the new files next to the old ones. Returns the damage of the old files, if that prevents it. */
export function prepareMigration({
  clusterId,
  id,
  directory,
  lockFile,
}: StoredMember): TaskOutcome<string | undefined> {
  try {
    migration.prepareMigration(selectDisk(lockFile), directory, {
      clusterId,
      memberId: id,
      formatVersion: FORMAT_VERSION,
    });
    return { value: undefined };
  } catch (error) {
    const failure = classifyOpenFailure(error);
    return isDamagedFilesError(failure) ? { value: failure.message } : { problem: formatProblem(error) };
  }
}

/** Replaces the old files with the new ones. */
export function commitMigration({ directory, lockFile }: StoredMember): TaskOutcome<undefined> {
  try {
    migration.commitMigration(selectDisk(lockFile).files, directory);
    return { value: undefined };
  } catch (error) {
    return { problem: formatProblem(error) };
  }
}

function selectDisk(lockFile: StoredMember['lockFile']): Disk {
  return lockFile === undefined ? lmdbDisk : ownedDisk(lmdbDisk, lockFile);
}
