/** `cluster.json`, which describes the cluster of a data directory, and the check that the members' files match it. */
import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { currentFolder, decodeStamp, FORMAT_VERSION, STAMP_FILE, type Stamp, stampFault } from '../../base/format.js';
import { sha1 } from '../../base/sha1.js';
import { StartError } from '../start-error.js';
import { reason, syncPath } from './files.js';
import { migrationShortage } from './migration-room.js';

/** A member that was added after the founding. */
export interface AddedMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** The address of its endpoint. */
  readonly clientUrl: string;
  /** The additional address for its metrics; undefined if the cluster had no metrics URLs when it was added. */
  readonly metricsUrl?: string;
  /** The member has created its store. */
  readonly complete: boolean;
}

/** The cluster of a data directory. Ids are lower-case hexadecimal without leading zeros, as etcd prints them. */
export interface ClusterDescription {
  /** No member's files have a newer format (base/format.ts). */
  readonly formatVersion: number;
  readonly clusterId: string;
  readonly token: string;
  readonly members: readonly { readonly id: string; readonly name: string; readonly peerUrls: readonly string[] }[];
  /** The ids of founding members that were removed. */
  readonly removed?: readonly string[];
  readonly added?: readonly AddedMember[];
  /** The log index up to which membership changes are included. */
  readonly membersIndex?: number;
  /** Every member has created its store. If one is missing after that, it was lost and is not created again. */
  readonly complete: boolean;
  /** The name of the only member whose store is here. The others have their own directories and processes. */
  readonly standsFor?: string;
  /**
   * Present if the cluster was imported from the output of etcd's restore, which does not record its token. The ids
   * then cannot be derived from `token`.
   */
  readonly imported?: ImportedDatabase;
}

/** The database of etcd from which a cluster was imported. */
interface ImportedDatabase {
  readonly revision: number;
  readonly records: number;
  /** The file's fingerprint (etcd-files.ts). */
  readonly digest: string;
  readonly modifiedMs: number;
}

/** Reads and checks the description; undefined for a new directory. Throws StartError. */
export function readDescription(dataDir: string): ClusterDescription | undefined {
  const path = join(dataDir, 'cluster.json');
  if (!existsSync(path)) return undefined;
  let description: ClusterDescription;
  try {
    description = JSON.parse(readFileSync(path, 'utf8')) as ClusterDescription;
  } catch (error) {
    throw new StartError(
      'KVORUM_DATA_DIR_CORRUPT',
      `${path} is not readable as a cluster description: ${reason(error)}; restore or remove it`,
    );
  }
  if (description.formatVersion > FORMAT_VERSION) {
    const versions = `format ${description.formatVersion}, this kvorum knows up to ${FORMAT_VERSION}`;
    throw new StartError(
      'KVORUM_DATA_DIR_MISMATCH',
      `data directory ${dataDir} was written by a newer kvorum (${versions}); upgrade kvorum`,
    );
  }
  checkMembers(dataDir, description);
  return description;
}

/** Replaces the description atomically. */
export function writeDescription(
  dataDir: string,
  description: Omit<ClusterDescription, 'formatVersion'>,
  durable: boolean,
): void {
  const path = join(dataDir, 'cluster.json');
  const text = `${JSON.stringify({ ...description, formatVersion: FORMAT_VERSION }, undefined, 2)}\n`;
  writeFileSync(`${path}.new`, text, { mode: 0o600, flush: durable });
  renameSync(`${path}.new`, path);
  if (durable) syncPath(dataDir);
}

function checkMembers(dataDir: string, { clusterId, members, removed = [], added = [] }: ClusterDescription): void {
  const older: string[] = [];
  for (const { id, name } of [...members.filter(member => !removed.includes(member.id)), ...added]) {
    const expected = { clusterId: fromHex(clusterId), memberId: fromHex(id), formatVersion: FORMAT_VERSION };
    const directory = join(dataDir, folderOf(name));
    const found = memberStamp(directory);
    if (found === undefined) continue;
    const fault = stampFault(expected, found, directory);
    // Any other fault only keeps this member down; the member reports it.
    if (fault?.fault === 'format') throw new StartError('KVORUM_DATA_DIR_MISMATCH', fault.text);
    if (fault === undefined && found.formatVersion < FORMAT_VERSION) older.push(directory);
  }
  const shortage = migrationShortage(dataDir, older);
  if (shortage !== undefined) throw new StartError('KVORUM_NO_SPACE', shortage);
}

/** How many founding members the cluster in a data directory has; undefined if there is no readable description. */
export function foundingMembers(path: string): number | undefined {
  return clusterIn(path)?.members.length;
}

/** The description of the cluster in a data directory, without opening the directory; undefined likewise. */
export function clusterIn(path: string): ClusterDescription | undefined {
  try {
    const description = JSON.parse(readFileSync(join(path, 'cluster.json'), 'utf8')) as ClusterDescription;
    return description.members.length > 0 ? description : undefined;
  } catch {
    return undefined;
  }
}

/** The directory of a member: its name, if that can be a directory and is not used for something else here. */
export function folderOf(name: string): string {
  const isPlain =
    /^[\w-][\w.-]{0,63}$/.test(name) && !['lock', 'tls', 'cluster.json', 'cluster.json.new'].includes(name);
  return isPlain ? name : `member.${Buffer.from(sha1(Buffer.from(name))).toString('hex')}`;
}

/** The stamp of a member's files; undefined if it is missing or damaged. */
function memberStamp(directory: string): Stamp | undefined {
  try {
    const file = join(directory, currentFolder(readdirSync(directory)), STAMP_FILE);
    const stamp = decodeStamp(readFileSync(file), file);
    return 'fault' in stamp ? undefined : stamp;
  } catch {
    return undefined;
  }
}

function fromHex(id: string): bigint {
  return BigInt(`0x${id}`);
}
