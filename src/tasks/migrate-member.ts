/** The two steps of a format migration, for a member that is not running (host/data/migration.ts). */
import { FORMAT_VERSION } from '../base/format.js';
import * as migration from '../member/migration.js';
import { classifyOpenError } from '../member/store/damage.js';
import type { Disk } from '../member/store/disk.js';
import { lmdbDisk, lmdbDiskUnsynced } from '../member/store/lmdb-disk.js';
import { ownedDisk } from '../member/store/owned-disk.js';
import { type Failure, isFileFailure } from '../transport/failure.js';
import type { StoredMember, TaskOutcome } from '../transport/tasks.js';
import { describeProblem } from './problems.js';

/** Writes the new files next to the old ones. Returns the damage of the old files, if that prevents it. */
export function prepareMigration(member: StoredMember): TaskOutcome<Failure | undefined> {
  const { clusterId, id, directory } = member;
  try {
    migration.prepareMigration(selectDisk(member), directory, {
      clusterId,
      memberId: id,
      formatVersion: FORMAT_VERSION,
    });
    return { value: undefined };
  } catch (error) {
    const failure = classifyOpenError(error);
    return isFileFailure(failure) ? { value: failure } : { failure: describeProblem(error) };
  }
}

/** Replaces the old files with the new ones. */
export function commitMigration(member: StoredMember): TaskOutcome<undefined> {
  try {
    migration.commitMigration(selectDisk(member).files, member.directory);
    return { value: undefined };
  } catch (error) {
    return { failure: describeProblem(error) };
  }
}

function selectDisk({ lockFile, durable = true }: StoredMember): Disk {
  const disk = durable ? lmdbDisk : lmdbDiskUnsynced;
  return lockFile === undefined ? disk : ownedDisk(disk, lockFile);
}
