/**
 * The data directory: a directory for each member, a lock file, and the description of the cluster.
 *
 *     kvorum.data/
 *       lock           held by the host that uses the directory (lock.ts)
 *       cluster.json   cluster id, token and founding members; written before any member exists, and again whenever a
 *                      member was added or removed
 *       cluster.json.copy  the same with a checksum, from which a start repairs it (description-file.ts)
 *       tls/           certificates made by --auto-tls (tls/auto.ts)
 *       m1/ m2/ m3/    the store of each member; deleted when the member is removed, because its id can never come back
 *       member/        etcd's files, if the cluster was imported from them (etcd-files.ts)
 *
 * The cluster opens the directory before its members start; `kvorum snapshot restore` creates one (restore.ts). Only
 * one host may use it at a time, because two would write to the same stores. The directory of an ephemeral cluster is
 * removed with its host (temporary.ts).
 */
import { existsSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FORMAT_VERSION, STAMP_FILE } from '../../base/format.js';
import { nameOf } from '../config/option-names.js';
import { StartError } from '../start-error.js';
import {
  type ClusterDescription,
  folderOf,
  readDescription,
  repairDescription,
  writeDescription,
} from './description.js';
import { checkEtcdFiles } from './etcd-files.js';
import { LOST_AND_FOUND, makeDirectories, reason, syncPath } from './files.js';
import { DirectoryLock } from './lock.js';
import { sweepTemporaryDirectories } from './temporary.js';
import { checkNoUnfinishedRestore } from './unfinished-restore.js';

export class DataDirectory {
  readonly #lock: DirectoryLock;
  #path: string;
  #isEphemeral: boolean;
  #etcdWarning: string | undefined;

  private constructor(path: string, lock: DirectoryLock, isEphemeral: boolean) {
    this.#path = path;
    this.#lock = lock;
    this.#isEphemeral = isEphemeral;
  }

  /**
   * Creates the directory if necessary and locks it. Throws StartError if it is in use, is not writable, belongs to
   * an etcd or holds an interrupted restore. With `ephemeral` it is removed when it is closed, or by another process
   * once this one has ended.
   */
  static open(path: string, options: { readonly ephemeral: boolean }): DataDirectory {
    const etcdWarning = checkEtcdFiles(path);
    const directory = DataDirectory.lock(path, options);
    directory.#etcdWarning = etcdWarning;
    try {
      checkNoUnfinishedRestore(path);
    } catch (error) {
      directory.close();
      throw error;
    }
    return directory;
  }

  /** Like `open`, for a restore: does not look at the directory's content. */
  static lock(path: string, { ephemeral }: { readonly ephemeral: boolean }): DataDirectory {
    try {
      makeDirectories(path);
    } catch (error) {
      throw new StartError(
        'KVORUM_FILE_ACCESS',
        `cannot create data directory ${path}: ${reason(error)}; choose another with ${nameOf('dataDir')}`,
      );
    }
    // In a directory with a cluster, a lock file with other content is merely damaged.
    if (!ephemeral && !existsSync(join(path, 'cluster.json')) && DirectoryLock.isForeign(path)) {
      throw foreignFile(join(path, 'lock'), 'its lock');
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

  /** A warning for the operator: only process ids protect the directory, or a restore of etcd in it is ignored. */
  get warning(): string | undefined {
    const { weakness } = this.#lock;
    if (weakness === undefined) return this.#etcdWarning;
    return (
      `data directory ${this.#path} cannot be locked (${weakness}): make sure that no other kvorum uses it, ` +
      'in another container or on another machine'
    );
  }

  memberDirectory(name: string): string {
    return join(this.path, folderOf(name));
  }

  /** Throws StartError if the folder of a new member holds files of the user, which its removal would delete. */
  checkMemberDirectory(name: string): void {
    const path = this.memberDirectory(name);
    const found = statSync(path, { throwIfNoEntry: false });
    if (found === undefined) return;
    if (found.isDirectory()) {
      const names = readdirSync(path).filter(entry => entry !== LOST_AND_FOUND);
      // A member creates its log first and its stamp last.
      const isStore = [STAMP_FILE, join('log', 'data.mdb')].some(file => existsSync(join(path, file)));
      if (names.length === 0 || isStore) return;
    }
    throw foreignFile(path, `the store of member ${name}`);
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
   * Replaces a missing or damaged description, and returns a warning if it has. `initial` is the cluster that the
   * caller's options would create. Throws StartError if the directory has data that neither it nor the copy describes.
   */
  repair(initial: Omit<ClusterDescription, 'formatVersion'>): string | undefined {
    return repairDescription(this.path, initial, !this.#isEphemeral);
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

  /** Removes everything except the lock and the file `except`. */
  clear(except?: string): void {
    if (!existsSync(this.#path)) return;
    for (const name of readdirSync(this.#path)) {
      if (name === except || DirectoryLock.isLock(name)) continue;
      rmSync(join(this.#path, name), { recursive: true, force: true });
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

/** Returns the error for a file of the user that has a name which kvorum needs for `purpose`. */
function foreignFile(path: string, purpose: string): StartError {
  return new StartError(
    'KVORUM_FILE_EXISTS',
    `${path} was not created by kvorum, which needs that name for ${purpose}; move it away or choose another ${nameOf('dataDir')}`,
  );
}
