/**
 * The lock of a data directory: a file that the kernel keeps locked until its owner exits.
 *
 *     lock    process id, start time, host name, 'temporary' if the directory is removed with its owner
 *
 * A process id is only valid in one container, but every process on the same file system sees the kernel's lock. That
 * lock belongs to the open file, so it is released when its owner exits.
 *
 * Some file systems have no locks. The lock file then has no host name, and the process id decides.
 *
 * Invariant: only the owner of the lock writes the file or removes it. A process that has just locked a file therefore
 * checks that the file is still in the directory: the previous owner may have removed it.
 */
import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  lstatSync,
  openSync,
  readFileSync,
  statSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { hostname } from 'node:os';
import { join, sep } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { isMissingPath } from '../../runtime/file-errors.js';
import { sleepSync } from '../../runtime/sleep-sync.js';
import type { LockResult } from '../../runtime/system-calls.js';
import { excludeFromCleaning } from './cleaners.js';
import { lockFile } from './file-lock.js';
import { describeFileError, describeOwnership } from './files.js';
import { identifyThisProcess, isAlive, type ProcessIdentity } from './process-identity.js';

export const LOCK_FILE = 'lock';
const LOCK_BYTES_MAX = 4096;
/** An attempt is repeated if the previous owner has just removed the file. */
const LOCK_ATTEMPTS_MAX = 100;
/** `findHolder` takes a free lock for an instant, so a start tries this often, a millisecond apart. */
const HELD_ATTEMPTS_MAX = 10;

/** The content of a lock file. */
interface Owner extends ProcessIdentity {
  /** Empty if the owner did not hold a kernel lock. */
  readonly host: string;
  readonly isTemporary: boolean;
}

/** The process that holds a lock. */
export interface LockHolder {
  /** Undefined if the process is in another container or on another machine. */
  readonly pid: number | undefined;
  /** Names the process in a message. */
  readonly description: string;
}

export class DirectoryLock {
  /** The open and locked file. */
  readonly #descriptor: number;
  /** The reason why only process ids protect this directory; undefined if a kernel lock does. */
  readonly fallbackReason: string | undefined;
  /** The file existed and was empty. It may be the user's, so it is emptied again instead of being removed. */
  readonly #wasEmpty: boolean;
  readonly #allowCleaning: () => void;

  private constructor(directory: string, descriptor: number, fallbackReason: string | undefined, wasEmpty = false) {
    this.#wasEmpty = wasEmpty;
    this.#allowCleaning = excludeFromCleaning(directory);
    this.#descriptor = descriptor;
    this.fallbackReason = fallbackReason;
  }

  /**
   * Locks an existing directory. If another process holds the lock, returns that process. Throws the
   * system error if the directory is not writable. With `isTemporary`, any process may remove the directory after its
   * owner has exited.
   */
  static take(directory: string, isTemporary: boolean): DirectoryLock | LockHolder {
    const path = join(directory, LOCK_FILE);
    for (let attempt = 0; attempt < LOCK_ATTEMPTS_MAX; attempt += 1) {
      const wasEmpty = statSync(path, { throwIfNoEntry: false })?.size === 0;
      const file = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o644);
      let isTaken = false;
      try {
        const result = lockFile(file);
        if (result === 'locked elsewhere') {
          if (attempt >= HELD_ATTEMPTS_MAX) return toHolder(readOwner(path));
          sleepSync(1);
          continue;
        }
        if (!isSameFile(path, file)) continue;
        const holder = identifyHolder(path, result);
        if (holder !== undefined) return holder;
        writeOwner(file, result === 'locked', isTemporary);
        isTaken = true;
        return new DirectoryLock(directory, file, result === 'locked' ? undefined : result.reason, wasEmpty);
      } finally {
        if (!isTaken) closeSync(file);
      }
    }
    throw new Error('its file system does not keep the identity of the lock file');
  }

  /** Locks a temporary directory of this machine whose owner has exited; undefined for any other directory. */
  static takeAbandoned(directory: string): DirectoryLock | undefined {
    const path = join(directory, LOCK_FILE);
    const owner = readOwner(path);
    // A file is complete once its owner has locked it, so one that is being written is never locked here.
    if (!owner.isTemporary || owner.host !== hostName()) return undefined;
    const file = openSync(path, constants.O_RDWR);
    if (lockFile(file) === 'locked' && isSameFile(path, file)) return new DirectoryLock(directory, file, undefined);
    closeSync(file);
    return undefined;
  }

  /**
   * Returns the process that holds the lock. Unlike the file's content, the kernel's lock is not copied with a directory,
   * and does not pass to a process with a reused id. Writes nothing. Throws StartError if the file is not readable,
   * because a cluster may then be running.
   */
  static findHolder(directory: string): LockHolder | undefined {
    const path = join(directory, LOCK_FILE);
    try {
      return identifyHolder(path, probeLock(path));
    } catch (error) {
      if (isMissingPath(error)) return undefined;
      const cause = `cannot tell whether a cluster runs in ${directory}: ${describeOwnership(error, directory)}`;
      throw new StartError('KVORUM_FILE_ACCESS', `${cause}; check the path, or run the command as the cluster's user`);
    }
  }

  /**
   * False while a test has replaced this thread's file system, with mock-fs or with stubs. Even the open lock file or
   * the root directory then seems missing.
   */
  get isVisible(): boolean {
    try {
      const found = [fstatSync(this.#descriptor, { bigint: true }), statSync(sep, { bigint: true })];
      return found.every(({ ino }) => typeof ino === 'bigint');
    } catch (error) {
      // On NFS, the descriptor of a file that another machine has deleted is stale.
      return describeFileError(error) === 'ESTALE';
    }
  }

  /** Marks the directory as no longer temporary. */
  keepDirectory(): void {
    writeOwner(this.#descriptor, this.fallbackReason === undefined, false);
  }

  /** Removes the lock file from `directory`, which may have been renamed since `take`, and unlocks it. */
  release(directory: string): void {
    const path = join(directory, LOCK_FILE);
    if (this.#wasEmpty) ftruncateSync(this.#descriptor, 0);
    else if (isSameFile(path, this.#descriptor)) unlinkSync(path);
    this.abandon();
  }

  /** Unlocks the directory but leaves the file, as if the owner had died. */
  abandon(): void {
    this.#allowCleaning();
    closeSync(this.#descriptor);
  }

  /** Whether a directory has an entry named like the lock file that kvorum did not write. */
  static isForeign(directory: string): boolean {
    const path = join(directory, LOCK_FILE);
    try {
      const found = lstatSync(path);
      if (!found.isFile() || found.size > LOCK_BYTES_MAX) return true;
      // A power cut can leave zeros. A kill before the truncation leaves the end of the previous owner's line.
      return !/^(\0*$|\d+ \d*( \S+( temporary)?)?\n)/.test(readFileSync(path, 'utf8'));
    } catch {
      // There is no file, or `take` will report why it is not accessible.
      return false;
    }
  }

  /** Whether this name in a data directory belongs to the lock. */
  static isLock(name: string): boolean {
    return name === LOCK_FILE;
  }
}

/** Whether another process has locked a file, as etcd locks its database. False if locks are not supported. */
export function isLockedElsewhere(path: string): boolean {
  return probeLock(path) === 'locked elsewhere';
}

/** Locks a file and unlocks it again. */
function probeLock(path: string): LockResult {
  const file = openSync(path, constants.O_RDONLY);
  try {
    return lockFile(file);
  } finally {
    closeSync(file);
  }
}

/**
 * Whether `path` still refers to the open file. Devices are not compared: on Windows, libuv 1.49 and 1.50 report
 * different ones for a path and for an open file.
 */
function isSameFile(path: string, file: number): boolean {
  return statSync(path, { bigint: true, throwIfNoEntry: false })?.ino === fstatSync(file, { bigint: true }).ino;
}

function writeOwner(file: number, isLocked: boolean, isTemporary: boolean): void {
  const { pid, startTime } = identifyThisProcess();
  const fields: (string | number)[] = [pid, startTime];
  if (isLocked) fields.push(hostName());
  if (isLocked && isTemporary) fields.push('temporary');
  const length = writeSync(file, `${fields.join(' ')}\n`, 0);
  ftruncateSync(file, length);
}

function readOwner(path: string): Owner {
  let text = '';
  try {
    text = readFileSync(path, 'utf8');
  } catch {
    // There is no file, or it is not readable.
  }
  const [pidText, startTime = '', host = '', kind] = text.trim().split(' ');
  const pid = Number(pidText);
  return { pid: Number.isInteger(pid) && pid > 0 ? pid : 0, startTime, host, isTemporary: kind === 'temporary' };
}

/** Returns the process that holds the lock file at `path`, given the result of an attempt to lock it. */
function identifyHolder(path: string, result: LockResult): LockHolder | undefined {
  const owner = readOwner(path);
  const hadKernelLock = owner.host !== '' && result === 'locked';
  return result === 'locked elsewhere' || (!hadKernelLock && isAlive(owner)) ? toHolder(owner) : undefined;
}

function toHolder(owner: Owner): LockHolder {
  const isLocal = isAlive(owner);
  return { pid: isLocal ? owner.pid : undefined, description: describeOwner(owner, isLocal) };
}

function describeOwner({ pid, host }: Owner, isLocal: boolean): string {
  if (pid === 0) return 'another process';
  if (host !== '' && host !== hostName()) return `process ${pid} of host ${host}`;
  return isLocal ? `process ${pid}` : `process ${pid}, in another container or outside this one`;
}

function hostName(): string {
  return hostname().replaceAll(/\s/g, '') || 'localhost';
}
