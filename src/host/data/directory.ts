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
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FORMAT_VERSION } from '../../base/format.js';
import { nameOf } from '../cluster-options.js';
import { StartError } from '../start-error.js';
import { type ClusterDescription, folderOf, readDescription, writeDescription } from './description.js';
import { makeDirectories, reason, syncPath } from './files.js';
import { DirectoryLock, isLockedElsewhere } from './lock.js';
import { sweepTemporaryDirectories } from './temporary.js';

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
    return readDescription(this.path);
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
    writeDescription(this.path, description, !this.#isEphemeral);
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
