/** The files of a cluster's description: `cluster.json`, and a copy with a checksum that replaces a damaged one. */
import { join } from 'node:path';
import { crc32cInJavaScript } from '../../base/crc32c.js';
import { FORMAT_VERSION } from '../../base/format.js';
import { StartError } from '../../base/start-error.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { isMissingPath } from '../../runtime/file-errors.js';
import { syncDirectory } from '../../runtime/file-sync.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';
import { replaceFile } from '../../runtime/rename.js';
import { describeFileError } from './files.js';

export const DESCRIPTION_FILE = 'cluster.json';
export const COPY_FILE = 'cluster.json.copy';

/**
 * A member of the cluster. It keeps its first name here, which is that of its folder, even if `kvorum-etcd` publishes
 * another one later. A member that was added and has never started has an empty name.
 */
export interface DescribedMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** A member that was added after the bootstrap. */
interface AddedMember extends DescribedMember {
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
  readonly members: readonly DescribedMember[];
  /** The ids of removed members. Without `peers`, earlier releases listed only initial members. */
  readonly removed?: readonly string[];
  readonly added?: readonly AddedMember[];
  /** The log index up to which membership changes are included. */
  readonly membersIndex?: number;
  /** Every member has created its store. If one is missing after that, it was lost and is not created again. */
  readonly complete: boolean;
  /** The name of the only member whose store is here. The others have their own directories and processes. */
  readonly standsFor?: string;
  /** With `standsFor`: all members as of `membersIndex`, once they differ from the initial ones. */
  readonly peers?: readonly DescribedMember[];
  /**
   * With `standsFor`: present if the member was added to a running cluster. `members` then has only this member, and
   * the ids cannot be derived from `token`. `origin` is that of the other members (see `originOf`).
   */
  readonly joined?: { readonly origin: string };
  /** The snapshot from which kvorum has restored the directory. Removed when all members start in one process. */
  readonly restored?: SnapshotSummary;
  /**
   * Present if the cluster was imported from the output of etcd's restore, which does not record its token. The ids
   * then cannot be derived from `token`.
   */
  readonly imported?: ImportedDatabase;
}

interface SnapshotSummary {
  readonly revision: number;
  readonly records: number;
}

/** The database of etcd from which a cluster was imported. */
interface ImportedDatabase extends SnapshotSummary {
  /** The file's fingerprint (etcd-files.ts). */
  readonly digest: string;
  readonly modifiedMs: number;
}

/** The content of `cluster.json`: a description, a newer format, or the reason why it is neither. */
type DescriptionFile =
  | { readonly description: ClusterDescription }
  | { readonly newerFormat: number }
  | { readonly problem: string; readonly isMissing: boolean };

export function readDescriptionFile(dataDir: string): DescriptionFile {
  let value: unknown;
  try {
    value = JSON.parse(readBoundedFile(join(dataDir, DESCRIPTION_FILE), TEXT_FILE).toString());
  } catch (error) {
    if (error instanceof SyntaxError) return { problem: 'is not valid JSON', isMissing: false };
    if (error instanceof StartError) return { problem: 'is too large', isMissing: false };
    const isMissing = isMissingPath(error);
    return { problem: isMissing ? 'is missing' : `cannot be read (${describeFileError(error)})`, isMissing };
  }
  const { formatVersion } = Object(value);
  if (Number.isInteger(formatVersion) && formatVersion > FORMAT_VERSION) return { newerFormat: formatVersion };
  return isDescription(value) ? { description: value } : { problem: 'does not describe a cluster', isMissing: false };
}

/** Returns the description in the copy; undefined if the copy is missing or damaged. */
export function readCopy(dataDir: string): ClusterDescription | undefined {
  try {
    const { checksum, description } = JSON.parse(readBoundedFile(join(dataDir, COPY_FILE), TEXT_FILE).toString());
    return checksum === checksumOf(description) && isDescription(description) ? description : undefined;
  } catch {
    return undefined;
  }
}

/** Replaces both files, each atomically. */
export function writeDescription(
  dataDir: string,
  current: Omit<ClusterDescription, 'formatVersion'>,
  durable: boolean,
  formatVersion = FORMAT_VERSION,
): void {
  const description = { ...current, formatVersion };
  const temporary = join(dataDir, `${DESCRIPTION_FILE}.new`);
  const write = (name: string, value: object, flush: boolean): void =>
    replaceFile(join(dataDir, name), `${JSON.stringify(value, undefined, 2)}\n`, { temporary, flush });
  write(DESCRIPTION_FILE, description, durable);
  // The copy needs no sync: a reader recognizes a torn one by its checksum, and an old one by its content.
  write(COPY_FILE, { checksum: checksumOf(description), description }, false);
  if (durable) syncDirectory(dataDir);
}

function checksumOf(description: unknown): number {
  return crc32cInJavaScript(Buffer.from(JSON.stringify(description)));
}

function isDescription(value: unknown): value is ClusterDescription {
  const { formatVersion, clusterId, token, members, complete, ...optional } = Object(value);
  const { removed = [], added = [], membersIndex = 0, standsFor = '', peers = [], joined = { origin: '' } } = optional;
  return (
    [formatVersion, membersIndex].every(Number.isInteger) &&
    [token, standsFor, joined?.origin].every(isString) &&
    typeof complete === 'boolean' &&
    isId(clusterId) &&
    isListOf(members, isMember) &&
    isListOf(peers, isMember) &&
    isListOf(removed, isId) &&
    isListOf(added, isAddedMember)
  );
}

function isMember(value: unknown): boolean {
  const { id, name, peerUrls } = Object(value);
  return isId(id) && isString(name) && isListOf(peerUrls, isString);
}

function isAddedMember(value: unknown): boolean {
  const { clientUrl, metricsUrl = clientUrl, complete } = Object(value);
  const hasUrls = [clientUrl, metricsUrl].every(url => isString(url) && /^(https?|unixs?):/.test(url));
  return isMember(value) && hasUrls && typeof complete === 'boolean';
}

function isId(value: unknown): boolean {
  return isString(value) && /^[0-9a-f]{1,16}$/.test(value);
}

function isString(value: unknown): value is string {
  return typeof value === 'string';
}

function isListOf(value: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(value) && value.every(isItem);
}
