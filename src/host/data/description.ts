/** `cluster.json`, which describes the cluster of a data directory, and the check that the members' files match it. */
import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { decodeStamp, FORMAT_VERSION, isStateFolder, STAMP_FILE, type Stamp, stampFault } from '../../base/format.js';
import { StartError } from '../../base/start-error.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { isMissingPath, pathExists } from '../../runtime/file-errors.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';
import { bootstrapIds } from '../../transport/derived-ids.js';
import { nameOf } from '../config/option-names.js';
import {
  type ClusterDescription,
  COPY_FILE,
  DESCRIPTION_FILE,
  type DescribedMember,
  readCopy,
  readDescriptionFile,
  writeDescription,
} from './description-file.js';
import { describeFileError, describeOwnership, LOST_AND_FOUND } from './files.js';
import { findMemberFile, isSetAside, setAside } from './member-directory.js';
import { ACCESS_REMEDY, saveRemedy } from './remedies.js';

export { type ClusterDescription, type DescribedMember, writeDescription } from './description-file.js';

/** A description, a problem with `cluster.json`, or both if the copy has replaced it. Neither for a new directory. */
interface FoundDescription {
  readonly description?: ClusterDescription | undefined;
  readonly problem?: string;
}

/** Reads and checks the description; undefined if there is no `cluster.json` and no copy. Throws StartError. */
export function readDescription(dataDir: string): ClusterDescription | undefined {
  const { description, problem } = findDescription(dataDir);
  const path = join(dataDir, DESCRIPTION_FILE);
  if (description !== undefined) checkMembers(dataDir, description);
  else if (problem !== undefined && pathExists(path)) {
    checkReadable(dataDir);
    throw new StartError('KVORUM_DATA_DIR_CORRUPT', `${path} ${problem}; start the cluster, which repairs it`);
  }
  return description;
}

/**
 * Replaces a missing or damaged `cluster.json` with its copy, or else with `initial` if the members' files belong to
 * that cluster. Later membership changes are then learned from the members. Returns a warning if it has replaced the
 * file. Throws StartError if it cannot.
 *
 * @param initial - The cluster that the caller's options would create.
 */
export function repairDescription(
  dataDir: string,
  initial: Omit<ClusterDescription, 'formatVersion'>,
  durable: boolean,
): string | undefined {
  const { description, problem } = findDescription(dataDir, initial);
  if (problem === undefined) {
    if (description !== undefined) refreshCopy(dataDir, description, durable);
    return undefined;
  }
  const path = join(dataDir, DESCRIPTION_FILE);
  const stores = listStores(dataDir);
  if (description === undefined && !stores.some(({ stamp }) => stamp?.clusterId === fromHex(initial.clusterId))) {
    checkReadable(dataDir);
    const folders = stores.map(({ folder }) => folder).join(', ');
    const remedy =
      stores.length === 0
        ? 'the directory has no member data: put the files back, or move that file away to create an empty cluster'
        : `the data in ${folders} are untouched: put the file back, or start once with the ${nameOf('members')}, ` +
          `names, peer URLs and ${nameOf('token')} with which the cluster was created; ${saveRemedy([dataDir])}`;
    throw new StartError('KVORUM_DATA_DIR_CORRUPT', `${path} ${problem}; ${remedy}`);
  }
  // The options lack the membership changes that an unreadable description may have.
  if (description === undefined) checkDescriptionReadable(dataDir);
  // A repair keeps the format, because the migration after it may fail.
  const formatVersion = Math.min(FORMAT_VERSION, ...stores.flatMap(({ stamp }) => stamp?.formatVersion ?? []));
  const repaired = description ?? { ...initial, formatVersion };
  checkMembers(dataDir, repaired);
  const previous = setAside(path);
  writeDescription(dataDir, repaired, durable, repaired.formatVersion);
  const source = description === undefined ? "the options and the members' data" : COPY_FILE;
  return `${path} ${problem}; restored it from ${source}${previous === undefined ? '' : `, and kept it as ${previous}`}`;
}

/**
 * Throws StartError if the description or a folder's stamp exists but cannot be read. The readers in this module skip
 * such files, so call this before you conclude that a directory lacks data.
 */
export function checkReadable(dataDir: string): void {
  checkDescriptionReadable(dataDir);
  checkRead(dataDir, readdirSync);
  for (const folder of listFolders(dataDir)) {
    checkRead(join(dataDir, folder), readdirSync);
    checkRead(findMemberFile(join(dataDir, folder), STAMP_FILE), readFile);
  }
}

/** Like {@link checkReadable}, for only the description. */
export function checkDescriptionReadable(dataDir: string): void {
  for (const name of [DESCRIPTION_FILE, COPY_FILE]) checkRead(join(dataDir, name), readFile);
}

function readFile(path: string): Buffer {
  return readBoundedFile(path, TEXT_FILE);
}

function checkRead(path: string, read: (path: string) => unknown): void {
  try {
    read(path);
  } catch (cause) {
    // A file that exceeds its limit is damaged, but readable.
    if (cause instanceof StartError || isMissingPath(cause) || describeFileError(cause) === 'EISDIR') return;
    const message = `cannot read ${path}: ${describeOwnership(cause, path)}`;
    throw new StartError('KVORUM_FILE_ACCESS', message, { cause, remedy: ACCESS_REMEDY });
  }
}

/** Rewrites a copy that is damaged or out of date. */
function refreshCopy(dataDir: string, description: ClusterDescription, durable: boolean): void {
  const copy = statSync(join(dataDir, COPY_FILE), { throwIfNoEntry: false });
  if (copy?.isFile() !== true || isDeepStrictEqual(readCopy(dataDir), description)) return;
  checkMembers(dataDir, description);
  writeDescription(dataDir, description, durable, description.formatVersion);
}

/** Chooses between `cluster.json` and its copy. Throws StartError for a newer format. */
function findDescription(dataDir: string, initial?: Omit<ClusterDescription, 'formatVersion'>): FoundDescription {
  const file = readDescriptionFile(dataDir);
  const copy = readCopy(dataDir);
  if ('newerFormat' in file) throw newerFormatError(dataDir, file.newerFormat, copy !== undefined);
  if ('description' in file && isDeepStrictEqual(file.description, copy)) return file;
  const stores = listStores(dataDir);
  const hasData = ({ clusterId }: ClusterDescription) =>
    stores.some(({ stamp }) => stamp?.clusterId === fromHex(clusterId));
  if ('problem' in file) {
    if (file.isMissing && stores.length === 0) return {};
    const isUsable = copy !== undefined && (hasData(copy) || stores.every(({ stamp }) => stamp === undefined));
    return { description: isUsable ? copy : undefined, problem: file.problem };
  }
  if (copy !== undefined && hasData(copy)) {
    return isNewerThan(file.description, copy) ? file : { description: copy, problem: `differs from ${COPY_FILE}` };
  }
  const isWrong =
    stores.some(({ stamp }) => stamp !== undefined) &&
    (!hasData(file.description) || !hasDerivedIds(file.description) || isMisnamed(file.description, initial, stores));
  return isWrong ? { problem: "does not match the members' data" } : file;
}

/** Whether `description` was written after `copy`: before a power cut, or by a release that writes no copy. */
function isNewerThan(description: ClusterDescription, copy: ClusterDescription): boolean {
  const identity = ({ clusterId, token, members }: ClusterDescription) => [clusterId, token, members];
  const membership = (each: ClusterDescription) => each.peers ?? currentMembers(each).map(({ id }) => id);
  const created = ({ complete, added = [] }: ClusterDescription) =>
    Number(complete) + added.filter(member => member.complete).length;
  if (!isDeepStrictEqual(identity(description), identity(copy))) return false;
  if (isProcessLayoutChange(description, copy)) return true;
  return isDeepStrictEqual(membership(description), membership(copy))
    ? created(description) > created(copy)
    : (description.membersIndex ?? 0) > (copy.membersIndex ?? 0);
}

/** Whether `description` is exactly `copy` after a start of all its members in one process, or of only one of them. */
function isProcessLayoutChange(description: ClusterDescription, copy: ClusterDescription): boolean {
  const { standsFor, peers, restored, ...whole } = copy;
  const assigned = { ...copy, standsFor: standsFor ?? description.standsFor };
  return isDeepStrictEqual(description, whole) || isDeepStrictEqual(description, assigned);
}

/** Whether the ids are those that the peer URLs and the token give. This finds most changed bits without a copy. */
function hasDerivedIds(description: ClusterDescription): boolean {
  if (description.imported !== undefined || description.joined !== undefined) return true;
  const { clusterId, token, members } = description;
  const ids = bootstrapIds(
    members.map(({ peerUrls }) => peerUrls),
    token,
  );
  return ids.clusterId === fromHex(clusterId) && members.every(({ id }, at) => ids.memberIds[at] === fromHex(id));
}

/** Whether a member's files are under the name from the options, while `description` has another name for it. */
function isMisnamed(
  description: ClusterDescription,
  initial: Omit<ClusterDescription, 'formatVersion'> | undefined,
  stores: readonly Store[],
): boolean {
  return (initial?.members ?? []).some(
    ({ id, name }) =>
      description.members.some(member => member.id === id && member.name !== name) &&
      stores.some(({ folder, stamp }) => folder === memberFolderName(name) && stamp?.memberId === fromHex(id)),
  );
}

function newerFormatError(dataDir: string, format: number, hasCopy: boolean): StartError {
  const versions = `format ${format}, this kvorum knows up to ${FORMAT_VERSION}`;
  const mayBeDamaged =
    hasCopy || listStores(dataDir).some(({ stamp }) => stamp && stamp.formatVersion <= FORMAT_VERSION);
  const ifDamaged = `; if no newer kvorum has used it, ${DESCRIPTION_FILE} is damaged: move it away and start again`;
  return new StartError(
    'KVORUM_DATA_DIR_MISMATCH',
    `data directory ${dataDir} was written by a newer kvorum (${versions}); upgrade kvorum${mayBeDamaged ? ifDamaged : ''}`,
  );
}

/** A folder with a member's files. */
interface Store {
  readonly folder: string;
  readonly stamp: Stamp | undefined;
}

/** Returns the readable folders that have a stamp, a WAL file or a state. */
export function listStores(dataDir: string): Store[] {
  const hasData = (folder: string): boolean => {
    const current = findMemberFile(join(dataDir, folder), '');
    const isState = (name: string) => isStateFolder(name) && listReadable(join(current, name)).includes('data.mdb');
    return listReadable(current).some(name => name === 'wal-1' || isState(name));
  };
  return listFolders(dataDir)
    .map(folder => ({ folder, stamp: readMemberStamp(join(dataDir, folder)) }))
    .filter(({ folder, stamp }) => stamp !== undefined || hasData(folder));
}

/** Returns the names in a data directory that may be those of members. */
function listFolders(dataDir: string): string[] {
  return listReadable(dataDir).filter(name => !name.startsWith('.') && !isSetAside(name) && name !== LOST_AND_FOUND);
}

function listReadable(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

type Membership = Pick<ClusterDescription, 'members' | 'removed' | 'added' | 'peers' | 'standsFor'>;

/** Returns the members that have a directory: the remaining initial members, then those that were added. */
export function currentMembers({
  members,
  removed = [],
  added = [],
  peers,
}: Membership): ClusterDescription['members'] {
  return peers?.filter(({ name }) => name !== '') ?? [...members.filter(({ id }) => !removed.includes(id)), ...added];
}

/** Returns the member that has its store in the folder of `name`. Another member may have the same name. */
export function findStoredMember(description: Membership, name: string | undefined): DescribedMember | undefined {
  const current = currentMembers(description);
  const { members, removed = [] } = description;
  // The table of a member that is still joining may lack that member. A new member may take the name of a removed one.
  const stored = [...members.filter(({ id }) => !removed.includes(id)), ...current, ...members].find(
    member => member.name === name,
  );
  return current.find(({ id }) => id === stored?.id) ?? stored;
}

/** Whether other members have their own directories and processes. */
export function hasRemoteMembers(description: Membership): boolean {
  const { standsFor, members } = description;
  const ownId = members.find(({ name }) => name === standsFor)?.id;
  return standsFor !== undefined && currentMembers(description).some(({ id }) => id !== ownId);
}

/**
 * Returns a text for the data with which the cluster began: empty, or from a snapshot. Those data are in no log, so
 * members that differ in them would diverge unnoticed.
 */
export function originOf({ imported, restored, joined }: Omit<ClusterDescription, 'formatVersion'>): string {
  const snapshot = imported ?? restored;
  return joined?.origin ?? (snapshot === undefined ? '' : `${snapshot.revision}-${snapshot.records}`);
}

function checkMembers(dataDir: string, description: ClusterDescription): void {
  const { clusterId } = description;
  for (const { id, name } of currentMembers(description)) {
    const expected = { clusterId: fromHex(clusterId), memberId: fromHex(id), formatVersion: FORMAT_VERSION };
    const directory = join(dataDir, memberFolderName(name));
    const found = readMemberStamp(directory);
    if (found === undefined) continue;
    const fault = stampFault(expected, found, directory);
    // Any other fault only keeps this member down; the member reports it.
    if (fault?.fault === 'format') throw new StartError('KVORUM_DATA_DIR_MISMATCH', fault.text);
  }
}

/** Returns the number of initial members in a data directory; undefined if it has no readable description. */
export function initialMemberCount(path: string): number | undefined {
  return peekDescription(path)?.members.length;
}

/**
 * Returns the description in a data directory without locking or checking it; undefined if there is no readable one.
 */
export function peekDescription(path: string): ClusterDescription | undefined {
  try {
    const { description } = findDescription(path);
    return description?.members.length ? description : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the folder name of a member: its name, or a hash if the name is reserved or not a valid file name. */
export function memberFolderName(name: string): string {
  const isPlain =
    /^[\w-][\w.-]{0,63}$/.test(name) &&
    !['lock', 'tls', DESCRIPTION_FILE, `${DESCRIPTION_FILE}.new`, COPY_FILE].includes(name);
  return isPlain ? name : `member.${createHash('sha1').update(name).digest('hex')}`;
}

/** Reads the identity header of a member's files; undefined if it is missing or damaged. */
export function readMemberStamp(directory: string): Stamp | undefined {
  try {
    const file = findMemberFile(directory, STAMP_FILE);
    const stamp = decodeStamp(readFile(file), file);
    return 'fault' in stamp ? undefined : stamp;
  } catch {
    return undefined;
  }
}

function fromHex(id: string): bigint {
  return BigInt(`0x${id}`);
}
