/** Handles errors of the file system. Unlike `existsSync`, it separates a missing path from an unreadable one. */
import { readFileSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { StartError } from '../base/start-error.js';
import { platform } from './platform.js';

/**
 * Returns the name of a system error. Node reports those that libuv does not know, such as EDQUOT and ESTALE, as
 * `UNKNOWN` or `Unknown system error -122`, so their number decides. LMDB has the number in `code`.
 */
export function findErrorCode(error: unknown): string | undefined {
  const { code, errno } = Object(error);
  const reported = typeof code === 'string' ? code : undefined;
  if (!platform.reportsErrno || (reported !== undefined && !/^unknown/i.test(reported))) return reported;
  const number = typeof code === 'number' ? code : -errno;
  return Object.entries(constants.errno).find(([, each]) => each === number)?.[0] ?? reported;
}

/** Returns whether a system error says that nothing exists at its path. */
export function isMissingPath(error: unknown): boolean {
  const { code } = Object(error);
  return code === 'ENOENT' || code === 'ENOTDIR';
}

/** Returns whether a system call has failed because the disk or the user's disk quota is full. */
export function isNoSpaceError(error: unknown): boolean {
  const code = findErrorCode(error);
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** Returns whether a sync has failed because the file system has no such operation, and not because data were lost. */
export function isSyncUnsupported(error: unknown): boolean {
  const isSync = ['fsync', 'fdatasync'].includes(Object(error).syscall);
  // On macOS, EOPNOTSUPP is not the same as ENOTSUP.
  return isSync && ['EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'].includes(findErrorCode(error) ?? '');
}

/** Returns whether something exists at `path`. Throws the system error if that is unknown. */
export function pathExists(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (error) {
    if (isMissingPath(error)) return false;
    throw error;
  }
}

/** Like `readFileSync`, but every system error has the path. Node omits it if the file opens and the read fails. */
export function readWholeFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw withPath(error, path);
  }
}

/** Adds `path` to the error of a call on a descriptor, in Node's format, and returns the error. */
export function withPath(thrown: unknown, path: string): Error {
  const error = thrown as NodeJS.ErrnoException;
  return error.path === undefined ? Object.assign(error, { path, message: `${error.message} '${path}'` }) : error;
}

/** Returns a StartError if `error` is a system error about a file, such as EACCES, and otherwise `error` itself. */
export function explainFileError(error: unknown): unknown {
  const code = findErrorCode(error);
  const { syscall, path } = (error ?? {}) as NodeJS.ErrnoException;
  if (syscall === undefined || typeof path !== 'string') return error;
  const remedy = code === 'EACCES' ? 'give this user access to it, or use another path' : 'use another path';
  return new StartError('KVORUM_FILE_ACCESS', `cannot access ${path}: ${code} in ${syscall}`, { cause: error, remedy });
}

/** Returns undefined if `action` throws. For optional work on files, whose failure must not disturb the caller. */
export function attempt<Result>(action: () => Result): Result | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
