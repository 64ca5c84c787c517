/** Separates damaged files, which a restart cannot fix, from the other failures of a member. */
import { DamagedFilesError } from '../../transport/damaged-files.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

const DAMAGE_KINDS: ReadonlySet<StorageErrorKind> = new Set([
  StorageErrorKind.Corrupt,
  StorageErrorKind.Inconsistent,
  StorageErrorKind.OtherCluster,
  StorageErrorKind.OtherMember,
]);

/** Errors of the operating system for a path that has the wrong type or permissions. */
const UNREADABLE_CODES: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM', 'EISDIR', 'ENOTDIR', 'EEXIST', 'ELOOP']);

/** Returns a DamagedFilesError if `failure` reports damaged files, and otherwise `failure` itself. */
export function classifyFailure(failure: unknown): unknown {
  const isDamage = failure instanceof StorageError && DAMAGE_KINDS.has(failure.kind);
  return isDamage ? new DamagedFilesError(failure.message) : failure;
}

/** Like `classifyFailure`, for an error from opening a member's files. An unreadable file also counts as damage. */
export function classifyOpenFailure(failure: unknown): unknown {
  return isUnreadable(failure) ? new DamagedFilesError(failure.message) : classifyFailure(failure);
}

function isUnreadable(error: unknown): error is Error {
  if (!(error instanceof Error)) return false;
  const { code, syscall, cause } = error as NodeJS.ErrnoException;
  return UNREADABLE_CODES.has(code) || (code === 'EIO' && syscall === 'read') || isUnreadable(cause);
}
