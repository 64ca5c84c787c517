/** Determines the kind of a member's failure. Damaged files are separate, because a restart cannot fix them. */
import { findErrorCode } from '../../runtime/file-errors.js';
import {
  classifySystemError,
  describeInaccessible,
  type Failure,
  type FailureKind,
  findSystemKind,
  listCauses,
} from '../../transport/failure.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

const KINDS: Readonly<Partial<Record<StorageErrorKind, FailureKind>>> = {
  [StorageErrorKind.Corrupt]: 'damaged',
  [StorageErrorKind.Inconsistent]: 'damaged',
  [StorageErrorKind.OtherCluster]: 'damaged',
  [StorageErrorKind.OtherMember]: 'damaged',
  [StorageErrorKind.NoSpace]: 'noSpace',
};

/** Errors of the operating system for a path that has the wrong type. */
const WRONG_TYPE_CODES: ReadonlySet<unknown> = new Set(['EISDIR', 'ENOTDIR', 'EEXIST', 'ELOOP']);

/** Like `classifySystemError`, but also knows the errors of a member's storage and of LMDB. */
export function classifyMemberError(thrown: unknown): Failure {
  return classifySystemError(thrown, error => {
    if (!(error instanceof StorageError)) return findSystemKind(error);
    return KINDS[error.kind] ?? findLmdbKind(error.cause);
  });
}

/** Like `classifyMemberError`, for an error from opening a member's files. A restart cannot fix a denied access either. */
export function classifyOpenError(thrown: unknown): Failure {
  const failure = classifyMemberError(thrown);
  for (const error of listCauses(thrown)) {
    const { code, syscall, path } = error;
    if (WRONG_TYPE_CODES.has(code)) return { ...failure, kind: 'damaged' };
    if (code === 'EACCES' || code === 'EPERM' || (code === 'EIO' && syscall === 'read')) {
      return describeInaccessible(path === undefined ? (thrown as Error) : error);
    }
  }
  return failure;
}

/** LMDB reports the error of a system call by its number, and does not name the call. */
function findLmdbKind(cause: unknown): FailureKind | undefined {
  const { code: errno } = Object(cause);
  if (typeof errno !== 'number' || errno <= 0) return undefined;
  return findSystemKind(Object.assign(new Error(), { code: findErrorCode(cause) })) ?? 'system';
}
