/**
 * Saves the snapshot of a stopped cluster, from temporary copies of its members.
 *
 * An acknowledged write is in the logs of a majority, so the most recent log of any majority has it (I4, I6). That log
 * is applied to its own state, or to that of another member if its own is damaged.
 *
 * The directories are not locked: they may be read-only or on a full disk, and a backup must not make a start fail.
 * Instead, the copies are rejected if a file has changed meanwhile.
 */
import { join, resolve } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { platform } from '../../runtime/platform.js';
import type { ExportedMember, InspectedMember, LogEnd, StoredMember } from '../../transport/tasks.js';
import { runTask } from '../tasks.js';
import { currentMembers, memberFolderName, peekDescription } from './description.js';
import { DataDirectory } from './directory.js';
import { describeFileError, isNoSpaceMessage } from './files.js';
import { copyMemberFiles, fingerprintMemberFiles } from './member-copy.js';
import { compareLogs, hasEntriesBeyond, isCertain, RESTORE_REMEDY } from './stopped-cluster.js';
import { temporaryPath } from './temporary.js';
import { checkNoUnfinishedRestore } from './unfinished-restore.js';

/** A snapshot that was saved. */
interface OfflineSnapshot {
  readonly revision: number;
  readonly warnings: readonly string[];
  /** Why the file lacks entries that a log has; undefined if it lacks none. */
  readonly omission: string | undefined;
}

interface MemberCopy {
  readonly original: StoredMember;
  readonly member: StoredMember;
  damage?: string;
  /** Undefined if the log is unreadable. */
  log?: LogEnd | undefined;
  appliedIndex: number;
}

type ReadableCopy = MemberCopy & { readonly log: LogEnd };

/**
 * Saves the data in `dataDirs` at `path`: the cluster's directory, or those of `kvorum-etcd` processes. Rejects with
 * StartError; then `path` is unchanged.
 */
export async function saveOfflineSnapshot(dataDirs: readonly string[], path: string): Promise<OfflineSnapshot> {
  const members = findMembers(dataDirs);
  const scratch = DataDirectory.lock(temporaryPath(), { ephemeral: true });
  try {
    const copies = copyMembers(members, scratch.path);
    for (const copy of copies) if (copy.damage === undefined) await inspect(copy);
    const readable = copies
      .filter((copy): copy is ReadableCopy => copy.log !== undefined)
      .sort((a, b) => compareLogs(b.log, a.log) || b.appliedIndex - a.appliedIndex);
    for (const source of readable.filter(({ damage, log }) => damage === undefined && log.lastIndex > 0)) {
      const newerLogs = readable.filter(({ log }) => compareLogs(log, source.log) > 0).map(({ member }) => member);
      const saved = await runTask('exportMember', { member: source.member, newerLogs, path: resolve(path) });
      if ('damage' in saved) {
        source.damage = saved.damage;
        continue;
      }
      const warnings = [...copies.flatMap(describeDamage), ...describeMinority(saved, readable)];
      return { revision: saved.revision, warnings, omission: saved.failure ?? describeUnusedLog(saved, readable) };
    }
    const causes = [`cannot save ${path}: no intact member has data`, ...copies.flatMap(describeDamage)];
    throw new StartError('KVORUM_DATA_DIR_CORRUPT', [...causes, RESTORE_REMEDY].join('; '));
  } finally {
    scratch.close();
  }
}

function findMembers(dataDirs: readonly string[]): StoredMember[] {
  let expectedId: string | undefined;
  return dataDirs.flatMap(dataDir => {
    checkNoUnfinishedRestore(dataDir);
    const description = peekDescription(dataDir);
    expectedId ??= description?.clusterId;
    if (description === undefined || description.clusterId !== expectedId) {
      const problem = description === undefined ? 'has no valid cluster.json' : 'belongs to another cluster';
      throw new StartError('KVORUM_DATA_DIR_MISMATCH', `${dataDir} ${problem}; drop that --data-dir`);
    }
    const { clusterId, standsFor, members } = description;
    const current = currentMembers(description);
    // The table of a member that is still joining may lack that member.
    const own = [...current, ...members].find(({ name }) => name === standsFor);
    const stored = own === undefined ? current : [own];
    return stored.map(({ id, name }) => ({
      clusterId: BigInt(`0x${clusterId}`),
      id: BigInt(`0x${id}`),
      name,
      directory: resolve(dataDir, memberFolderName(name)),
    }));
  });
}

function copyMembers(members: readonly StoredMember[], scratch: string): MemberCopy[] {
  const before = members.map(({ directory }) => fingerprintMemberFiles(directory));
  const copies = members.map((original, at) => copyMember(original, join(scratch, String(at))));
  const changed = members.find(({ directory }, at) => fingerprintMemberFiles(directory) !== before[at]);
  if (changed === undefined) return copies;
  const message = `${changed.directory} has changed while it was read; run the command again`;
  throw new StartError('KVORUM_DATA_DIR_IN_USE', message);
}

function copyMember(original: StoredMember, directory: string): MemberCopy {
  const copy = { original, member: { ...original, directory }, appliedIndex: 0 };
  try {
    copyMemberFiles(original.directory, directory);
    return copy;
  } catch (error) {
    const { message, path } = error as NodeJS.ErrnoException;
    rejectIfFull(message, original);
    return { ...copy, damage: `cannot read ${path}: ${describeFileError(error)}` };
  }
}

async function inspect(copy: MemberCopy): Promise<void> {
  const found = await runTask('inspectMember', copy.member).catch(({ message }: Error): InspectedMember => {
    rejectIfFull(message, copy.original);
    return { damage: message };
  });
  Object.assign(copy, 'damage' in found ? found : { log: found, appliedIndex: found.appliedIndex });
}

/** A lack of space for the copy must not count as damage of the member. */
function rejectIfFull(cause: string, { directory }: StoredMember): void {
  if (!isNoSpaceMessage(cause)) return;
  const remedy = `set ${platform.temporaryDirectoryVariable} to a directory with more free space`;
  throw new StartError('KVORUM_NO_SPACE', `no space left for a temporary copy of ${directory}; ${remedy}`);
}

function describeDamage({ original, member, damage }: MemberCopy): string[] {
  if (damage === undefined) return [];
  return [`member ${member.name} is damaged: ${damage.split(member.directory).join(original.directory)}`];
}

function describeMinority(saved: ExportedMember, readable: readonly ReadableCopy[]): string[] {
  const { voterIds } = saved;
  const read = voterIds.filter(id => readable.some(({ member, log }) => member.id === id && isCertain(log, saved)));
  if (read.length > voterIds.length / 2) return [];
  return [
    `the snapshot may lack the latest writes, because only ${read.length} of ${voterIds.length} voters have a ` +
      'complete log here; if other members have their own directories, add a --data-dir for each',
  ];
}

function describeUnusedLog(saved: ExportedMember, readable: readonly ReadableCopy[]): string | undefined {
  const newer = readable.find(({ log }) => hasEntriesBeyond(log, saved));
  return newer && `the log of member ${newer.member.name} has further entries, which do not continue the saved state`;
}
