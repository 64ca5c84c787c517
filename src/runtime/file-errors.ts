/** Handles errors of the file system. Unlike `existsSync`, it separates a missing path from an unreadable one. */
import { readFileSync, statSync } from 'node:fs';

/** Returns whether a system error says that nothing exists at its path. */
export function isMissingPath(error: unknown): boolean {
  const { code } = Object(error);
  return code === 'ENOENT' || code === 'ENOTDIR';
}

/** Returns whether a system call has failed because the disk or the user's disk quota is full. */
export function isNoSpaceError(error: unknown): boolean {
  const { code } = Object(error);
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** Returns whether a sync has failed because the file system has no such operation, and not because data were lost. */
export function isSyncUnsupported(error: unknown): boolean {
  const { code, syscall } = Object(error);
  return ['fsync', 'fdatasync'].includes(syscall) && ['EINVAL', 'ENOTSUP', 'ENOSYS'].includes(code);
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

/** Returns undefined if `action` throws. For optional work on files, whose failure must not disturb the caller. */
export function attempt<Result>(action: () => Result): Result | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
