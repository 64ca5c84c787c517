/**
 * Finds the members of a stopped cluster, and makes temporary copies of their files for `snapshot save`.
 *
 * The directories are not locked: they may be read-only or on a full disk, and a backup must not make a start fail.
 * Instead, the copies are rejected if a file has changed meanwhile.
 */
import { join, resolve } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { isMissingPath } from '../../runtime/file-errors.js';
import { platform } from '../../runtime/platform.js';
import { classifySystemError, describeInaccessible, type Failure } from '../../transport/failure.js';
import type { SalvageTask, StoredMember } from '../../transport/tasks.js';
import { runTask } from '../tasks.js';
import {
  checkReadable,
  currentMembers,
  findStoredMember,
  listStores,
  memberFolderName,
  peekDescription,
} from './description.js';
import { copyMemberFiles, fingerprintMemberFiles } from './member-copy.js';
import { checkNoUnfinishedRestore } from './unfinished-restore.js';

/** The folder of a member. Without a description of the cluster, only the member's files have its ids. */
interface MemberFolder extends Pick<SalvageTask, 'initialMembers'> {
  readonly dataDir: string;
  readonly name: string;
  readonly directory: string;
  readonly ids?: Pick<StoredMember, 'clusterId' | 'id'>;
}

export interface MemberCopy {
  readonly original: MemberFolder;
  readonly member: StoredMember;
  /** The first problem that was found in the member's files. */
  damage: Failure | undefined;
}

/** The id of a folder in which no file has a stamp. */
const UNKNOWN_ID = 0n;

/** Copies the readable files of all members to `scratch`, and restores their stamps. Rejects with StartError. */
export async function copyMembers(dataDirs: readonly string[], scratch: string): Promise<MemberCopy[]> {
  const folders = dataDirs.flatMap(findMembers);
  const before = folders.map(({ directory }) => fingerprintMemberFiles(directory));
  const copies: MemberCopy[] = [];
  for (const folder of folders) copies.push(await copyMember(folder, join(scratch, String(copies.length))));
  const changed = folders.find(({ directory }, at) => fingerprintMemberFiles(directory) !== before[at]);
  if (changed !== undefined) {
    const message = `${changed.directory} has changed while it was read; run the command again`;
    throw new StartError('KVORUM_DATA_DIR_IN_USE', message);
  }
  const [first, ...others] = copies.filter(({ member }) => member.clusterId !== UNKNOWN_ID);
  const foreign = others.find(({ member }) => member.clusterId !== first?.member.clusterId)?.original;
  if (foreign === undefined) return copies;
  const problem =
    foreign.dataDir === first?.original.dataDir
      ? `${foreign.directory} belongs to another cluster than ${first.original.directory}; move one of them away`
      : `${foreign.dataDir} belongs to another cluster; drop that --data-dir`;
  throw new StartError('KVORUM_DATA_DIR_MISMATCH', problem);
}

/** Throws StartError if `cause` is a lack of space for a copy, which must not count as damage of the member. */
export function rejectIfFull(cause: unknown, { directory }: MemberFolder): void {
  if (classifySystemError(cause).kind !== 'noSpace') return;
  const remedy = `set ${platform.temporaryDirectoryVariable} to a directory with more free space`;
  throw new StartError('KVORUM_NO_SPACE', `no space left for a temporary copy of ${directory}; ${remedy}`);
}

function findMembers(dataDir: string): MemberFolder[] {
  checkNoUnfinishedRestore(dataDir);
  const description = peekDescription(dataDir);
  if (description === undefined) {
    const names = listStores(dataDir).map(({ folder }) => folder);
    if (names.length > 0)
      return names.map(name => ({ dataDir, name, directory: resolve(dataDir, name), initialMembers: [] }));
    checkReadable(dataDir);
    throw new StartError('KVORUM_DATA_DIR_MISMATCH', `${dataDir} has no valid cluster.json; drop that --data-dir`);
  }
  const { clusterId, standsFor, members, joined } = description;
  const current = currentMembers(description);
  const own = findStoredMember(description, standsFor);
  const initialMembers = joined ? [] : members.map(member => ({ ...member, id: BigInt(`0x${member.id}`) }));
  return (own === undefined ? current : [own]).map(({ id, name }) => ({
    dataDir,
    name,
    directory: resolve(dataDir, memberFolderName(name)),
    ids: { clusterId: BigInt(`0x${clusterId}`), id: BigInt(`0x${id}`) },
    initialMembers: members.some(initial => initial.id === id) ? initialMembers : [],
  }));
}

async function copyMember(original: MemberFolder, directory: string): Promise<MemberCopy> {
  const errors: Error[] = [];
  copyMemberFiles(original.directory, directory, error => errors.push(error));
  const stamp = await runTask('restoreStamp', { directory }).catch(error => void errors.push(error));
  for (const error of errors) rejectIfFull(error, original);
  const unreadable = errors.find(error => !isMissingPath(error));
  const ids = original.ids ?? { clusterId: stamp?.clusterId ?? UNKNOWN_ID, id: stamp?.memberId ?? UNKNOWN_ID };
  const damage = unreadable === undefined ? stamp?.damage : describeInaccessible(unreadable);
  return { original, member: { ...ids, name: original.name, directory }, damage };
}
