/**
 * The data directory: a directory for each member, a lock file, and the description of the cluster.
 *
 *     kvorum.data/
 *       lock           held by the host that uses the directory (lock.ts)
 *       cluster.json   cluster id, token and founding members; written before any member exists, and again whenever a
 *                      member was added or removed
 *       tls/           certificates made by --auto-tls (tls/auto.ts)
 *       m1/ m2/ m3/    the store of each member; deleted when the member is removed, because its id can never come back
 *
 * The cluster opens the directory before its members start; `kvorum snapshot restore` creates one (restore.ts). Only
 * one host may use it at a time, because two would write to the same stores. The directory of an ephemeral cluster is
 * removed with its host (temporary.ts).
 */
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import {
  currentFolder,
  decodeStamp,
  FORMAT_VERSION,
  STAMP_FILE,
  type Stamp,
  type StampFault,
  stampFault,
} from '../../base/format.js';
import { sha1 } from '../../base/sha1.js';
import { nameOf } from '../cluster-options.js';
import { StartError } from '../start-error.js';
import { DirectoryLock, isLockedElsewhere } from './lock.js';
import { migrationShortage } from './migration-room.js';
import { sweepTemporaryDirectories } from './temporary.js';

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
}

export class DataDirectory {
  readonly #lock: DirectoryLock;
  #path: string;
  #isEphemeral: boolean;

  private constructor(path: string, lock: DirectoryLock, isEphemeral: boolean) {
    this.#path = path;
    this.#lock = lock;
    this.#isEphemeral = isEphemeral;
  }

  /**
   * Creates the directory if necessary and locks it. Throws StartError if it is in use, not writable, or belongs to a
   * real etcd. With `ephemeral` it is removed when it is closed, or by another process once this one has ended.
   */
  static open(path: string, { ephemeral }: { readonly ephemeral: boolean }): DataDirectory {
    refuseEtcds(path);
    try {
      makeDirectories(path);
    } catch (error) {
      throw new StartError(
        'KVORUM_FILE_ACCESS',
        `cannot create data directory ${path}: ${reason(error)}; choose another with ${nameOf('dataDir')}`,
      );
    }
    let lock: DirectoryLock | string;
    try {
      lock = DirectoryLock.take(path, ephemeral);
    } catch (error) {
      if (ephemeral) rmSync(path, { recursive: true, force: true });
      throw new StartError(
        'KVORUM_FILE_ACCESS',
        `data directory ${path} is not writable: ${reason(error)}; choose another with ${nameOf('dataDir')}`,
      );
    }
    if (typeof lock === 'string') {
      throw new StartError(
        'KVORUM_DATA_DIR_IN_USE',
        `data directory ${path} is in use by ${lock}; stop that kvorum or choose another with ${nameOf('dataDir')}`,
      );
    }
    if (ephemeral) void sweepTemporaryDirectories();
    return new DataDirectory(path, lock, ephemeral);
  }

  get path(): string {
    return this.#path;
  }

  /**
   * The descriptor of the lock file. A child process that inherits it keeps the directory locked as long as it lives.
   */
  get lockDescriptor(): number {
    return this.#lock.descriptor;
  }

  /** A warning for the operator if only process ids protect the directory; undefined if the kernel's lock does. */
  get warning(): string | undefined {
    const { weakness } = this.#lock;
    if (weakness === undefined) return undefined;
    return (
      `data directory ${this.#path} cannot be locked (${weakness}): make sure that no other kvorum uses it, ` +
      'in another container or on another machine'
    );
  }

  memberDirectory(name: string): string {
    return join(this.path, folderOf(name));
  }

  /** Deletes the directory of a removed member. */
  removeMemberDirectory(name: string): void {
    rmSync(this.memberDirectory(name), { recursive: true, force: true });
  }

  /**
   * The description of the cluster; undefined for a new directory. Throws StartError, before anything is written, if it
   * or the files of a member have a newer format or do not belong together, or if there is no room to migrate an older
   * format.
   */
  describe(): ClusterDescription | undefined {
    const path = join(this.path, 'cluster.json');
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
        `data directory ${this.path} was written by a newer kvorum (${versions}); upgrade kvorum`,
      );
    }
    this.#checkMembers(description);
    return description;
  }

  /**
   * To be called before members open, and thereby migrate, older files. From then on, releases that only know the older
   * format refuse the directory.
   */
  raiseFormat(description: ClusterDescription): void {
    if (description.formatVersion < FORMAT_VERSION) this.record(description);
  }

  /** Writes the description, durably and atomically: before any founding member is created, and again when all are. */
  record(description: Omit<ClusterDescription, 'formatVersion'>): void {
    const path = join(this.path, 'cluster.json');
    const text = `${JSON.stringify({ ...description, formatVersion: FORMAT_VERSION }, undefined, 2)}\n`;
    writeFileSync(`${path}.new`, text, { mode: 0o600, flush: !this.#isEphemeral });
    renameSync(`${path}.new`, path);
    if (!this.#isEphemeral) syncPath(this.path);
  }

  #checkMembers({ clusterId, members, removed = [], added = [] }: ClusterDescription): void {
    const older: string[] = [];
    for (const { id, name } of [...members.filter(member => !removed.includes(member.id)), ...added]) {
      const expected = { clusterId: fromHex(clusterId), memberId: fromHex(id), formatVersion: FORMAT_VERSION };
      const directory = this.memberDirectory(name);
      const found = memberStamp(directory);
      if (found === undefined) continue;
      const fault = 'fault' in found ? found : stampFault(expected, found, directory);
      if (fault !== undefined) throw new StartError('KVORUM_DATA_DIR_MISMATCH', fault.text);
      if ('formatVersion' in found && found.formatVersion < FORMAT_VERSION) older.push(directory);
    }
    const shortage = migrationShortage(this.path, older);
    if (shortage !== undefined) throw new StartError('KVORUM_NO_SPACE', shortage);
  }

  /** Removes everything except the lock. */
  clear(): void {
    if (!existsSync(this.#path)) return;
    for (const name of readdirSync(this.#path)) {
      if (!DirectoryLock.isLock(name)) rmSync(join(this.#path, name), { recursive: true, force: true });
    }
  }

  /**
   * Gives the directory its final name, durably, and keeps it when it is closed. Throws the system's error if there is
   * a directory with that name that is not empty.
   */
  publish(path: string): void {
    // Nothing of it was synced while it was ephemeral.
    syncPath(join(this.#path, 'cluster.json'));
    syncPath(this.#path);
    this.#lock.keepDirectory();
    renameSync(this.#path, path);
    this.#path = path;
    this.#isEphemeral = false;
    syncPath(dirname(path));
  }

  /** Releases the lock. An ephemeral directory is removed. */
  close(): void {
    // The lock is removed last. If the process is killed before that, the next one can still tell that the directory is
    // temporary.
    if (this.#isEphemeral) this.clear();
    this.#lock.release(this.#path);
    if (this.#isEphemeral) rmSync(this.#path, { recursive: true, force: true });
  }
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

/**
 * Throws StartError if a directory belongs to a real etcd. The error has the commands that take over the data.
 * `members` is the size of the cluster that is to have them, if it is not the default.
 */
export function refuseEtcds(path: string, members?: number): void {
  const database = join(path, 'member', 'snap', 'db');
  if (!existsSync(database) || existsSync(join(path, 'cluster.json'))) return;
  const flags = `--data-dir ${inShell(`${path}.kvorum`)}${members === undefined ? '' : ` --members ${members}`}`;
  const restore = (file: string): string => `kvorum snapshot restore ${file} ${flags}`;
  const [state, commands] = isLockedElsewhere(database)
    ? // A database that is being written has no state that could be read.
      [' that runs', `kvorum snapshot save etcd.db --endpoints HOST:PORT && ${restore('etcd.db')}`]
    : ['', `${restore(inShell(database))} --skip-hash-check`];
  throw new StartError(
    'KVORUM_DATA_DIR_MISMATCH',
    `${path} belongs to an etcd${state}; to take its data over: ${commands}`,
  );
}

/** Quotes a word for a shell, if necessary. */
export function inShell(word: string): string {
  return /^[\w./:@%+=-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** The directory of a member: its name, if that can be a directory and is not used for something else here. */
export function folderOf(name: string): string {
  const isPlain =
    /^[\w-][\w.-]{0,63}$/.test(name) && !['lock', 'tls', 'cluster.json', 'cluster.json.new'].includes(name);
  return isPlain ? name : `member.${Buffer.from(sha1(Buffer.from(name))).toString('hex')}`;
}

/** The stamp of a member's files; undefined if there are none yet. */
function memberStamp(directory: string): Stamp | StampFault | undefined {
  if (!existsSync(directory)) return undefined;
  const file = join(directory, currentFolder(readdirSync(directory)), STAMP_FILE);
  if (!existsSync(file)) return undefined;
  return decodeStamp(readFileSync(file), file);
}

function fromHex(id: string): bigint {
  return BigInt(`0x${id}`);
}

/** Unlike mkdir's own `recursive`, this returns if a parent cannot have directories (/proc). */
export function makeDirectories(path: string): void {
  if (existsSync(path)) return;
  const parent = dirname(path);
  if (parent !== path) makeDirectories(parent);
  mkdirSync(path, { mode: 0o700 });
}

/** Syncs a file or a directory. */
function syncPath(path: string): void {
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

function reason(error: unknown): string {
  const { code = String(error) } = error as NodeJS.ErrnoException;
  return code === 'ENOSPC' ? 'no space left on its disk' : code;
}
