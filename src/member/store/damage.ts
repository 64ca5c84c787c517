/** Separates damaged files, which a restart cannot fix, from the other failures of a member. */
import { DamagedFilesError, formatAccessProblem } from '../../transport/damaged-files.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

const DAMAGE_KINDS: ReadonlySet<StorageErrorKind> = new Set([
  StorageErrorKind.Corrupt,
  StorageErrorKind.Inconsistent,
  StorageErrorKind.OtherCluster,
  StorageErrorKind.OtherMember,
]);

/** Errors of the operating system for a path that has the wrong type. */
const WRONG_TYPE_CODES: ReadonlySet<unknown> = new Set(['EISDIR', 'ENOTDIR', 'EEXIST', 'ELOOP']);

/** Returns a DamagedFilesError if `failure` reports damaged files, and otherwise `failure` itself. */
export function classifyFailure(failure: unknown): unknown {
  const isDamage = failure instanceof StorageError && DAMAGE_KINDS.has(failure.kind);
  return isDamage ? new DamagedFilesError(failure.message) : failure;
}

/** Like `classifyFailure`, for an error from opening a member's files. A restart cannot fix a denied access either. */
export function classifyOpenFailure(failure: unknown): unknown {
  for (let error = failure; error instanceof Error; error = error.cause) {
    const { code, syscall, path } = error as NodeJS.ErrnoException;
    if (WRONG_TYPE_CODES.has(code)) return new DamagedFilesError((failure as Error).message);
    if (code === 'EACCES' || code === 'EPERM' || (code === 'EIO' && syscall === 'read')) {
      return new DamagedFilesError(formatAccessProblem(path === undefined ? (failure as Error) : error));
    }
  }
  return classifyFailure(failure);
}
