/**
 * Provides LMDB's lock file for the opening of an environment. The environment must not be open elsewhere.
 *
 * LMDB writes to the file through a memory map. If such a write finds no space, Linux kills the process with SIGBUS, and
 * on a copy-on-write file system even an allocated page needs new space. So on Linux the file is in memory: LMDB opens a
 * temporary directory on a tmpfs, with a link to the data file. That directory is removed as soon as the files are open.
 * Without a usable tmpfs, the file is next to the data. In both places it gets all its blocks, which LMDB's would lack.
 *
 * Where LMDB locks with System V semaphores (semaphores.ts), it derives the key of its set from 16 bits of the file's
 * inode number, and adopts any set with that key. Two stores anywhere on the machine could then share a set, and
 * closing one would remove the locks of the other. The set is therefore created here, exclusively. If its key is taken,
 * the file is replaced by one with another inode.
 */
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { attempt, isNoSpaceError } from '../../runtime/file-errors.js';
import { isInMemory } from '../../runtime/file-systems.js';
import { platform } from '../../runtime/platform.js';
import { type CallResult, loadMacosCalls, type MacosCalls } from '../../runtime/system-calls.js';
import { dataFileIn } from './disk.js';
import { semaphoresUnavailable } from './semaphores.js';
import { RejectedWriteError } from './space-policy.js';

/** The full size of the file, which holds at least 126 readers. */
const FILE_BYTES = 12288;
/** The file's header (MDB_txbody in mdb.c). */
const MAGIC = 0xbeefc0de;
const SET_ID_OFFSET = 20;

/** The arguments of LMDB's own ftok and semget. */
const PROJECT_ID = 0x4d;
const SEMAPHORES_PER_SET = 3;
/** IPC_CREAT, IPC_EXCL and the permissions. */
const CREATE_EXCLUSIVELY = 0o1000 | 0o2000 | 0o600;
/** The errors for a key that is taken: by any set, by another user's, or by a smaller one. */
const KEY_TAKEN: readonly CallResult[] = ['EEXIST', 'EACCES', 'EINVAL'];
const INODES_MAX = 200;

/** Returns the path of the lock file of the environment in `directory`. */
export function lockFileIn(directory: string): string {
  return join(directory, 'lock.mdb');
}

/**
 * Calls `open` with the path under which LMDB must open the environment in `directory`. Throws StorageError `noSpace`,
 * or `io` if the system provides no semaphores.
 */
export function withLockFile<Result>(directory: string, open: (path: string) => Result): Result {
  // The set of semaphores that a killed process has left behind is only found through the same file.
  const temporary = platform.locksWithSemaphores ? undefined : createInMemory(directory);
  if (temporary === undefined) {
    prepareLockFile(directory);
    return open(directory);
  }
  try {
    return open(temporary);
  } finally {
    removeTemporary(temporary);
  }
}

/** Returns a new directory in memory with a lock file and a link to the data file; undefined if none can be created. */
function createInMemory(directory: string): string | undefined {
  for (const parent of ['/dev/shm', tmpdir()]) {
    const temporary = isInMemory(parent) ? attempt(() => mkdtempSync(join(parent, 'kvorum-lmdb-'))) : undefined;
    if (temporary === undefined) continue;
    const isComplete = attempt(() => {
      // Some systems create no file through a link.
      closeSync(openSync(dataFileIn(directory), 'a', 0o600));
      symlinkSync(resolve(dataFileIn(directory)), dataFileIn(temporary));
      return createLockFile(temporary);
    });
    if (isComplete) return temporary;
    removeTemporary(temporary);
  }
  return undefined;
}

function removeTemporary(temporary: string): void {
  attempt(() => rmSync(temporary, { recursive: true }));
}

function prepareLockFile(directory: string): void {
  const file = lockFileIn(directory);
  const found = statSync(file, { throwIfNoEntry: false });
  const isAllocated = found !== undefined && found.size >= FILE_BYTES && found.blocks * 512 >= found.size;
  if (!isAllocated) replaceLockFile(directory);
  const calls = platform.locksWithSemaphores ? loadMacosCalls() : undefined;
  if (calls !== undefined) chooseInode(calls, directory);
  // LMDB's own error for a denied access would have neither the code nor the path.
  closeSync(openSync(file, 'r+'));
}

function replaceLockFile(directory: string): void {
  rmSync(lockFileIn(directory), { force: true });
  if (!createLockFile(directory)) throw new RejectedWriteError(directory);
}

/** Creates the file with all its blocks. Returns false, and leaves no file, if the disk is full. */
function createLockFile(directory: string): boolean {
  try {
    writeFileSync(lockFileIn(directory), new Uint8Array(FILE_BYTES), { mode: 0o600 });
    return true;
  } catch (error) {
    if (!isNoSpaceError(error)) throw error;
    rmSync(lockFileIn(directory), { force: true });
    return false;
  }
}

function chooseInode(calls: MacosCalls, directory: string): void {
  const file = lockFileIn(directory);
  // A removed file that is still open keeps its inode, so the next file gets another.
  const rejected: number[] = [];
  try {
    for (;;) {
      const result = claimSet(calls, file);
      if (typeof result === 'number') return;
      if (!KEY_TAKEN.includes(result) || rejected.length === INODES_MAX) throw semaphoresUnavailable(result);
      rejected.push(openSync(file, 'r'));
      replaceLockFile(directory);
    }
  } finally {
    for (const descriptor of rejected) closeSync(descriptor);
  }
}

/** Creates the file's set, or finds the one that a killed process has left behind for it. Returns the set's id. */
function claimSet(calls: MacosCalls, file: string): CallResult {
  const key = calls.ftok(file, PROJECT_ID);
  if (typeof key === 'string') return key;
  const created = calls.semget(key, SEMAPHORES_PER_SET, CREATE_EXCLUSIVELY);
  if (created !== 'EEXIST') return created;
  const header = readFileSync(file);
  const previous = header.readUInt32LE(0) === MAGIC ? header.readInt32LE(SET_ID_OFFSET) : undefined;
  return previous !== undefined && calls.semget(key, SEMAPHORES_PER_SET, 0) === previous ? previous : created;
}
