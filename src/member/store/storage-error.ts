/**
 * The one error type of a member's storage: log, state store and state transfer.
 *
 * Running out of space (`mapFull`, `noSpace`) leaves the stored data unchanged, so the operation can be retried
 * later. Any other error is fatal for the object that threw it. After an error of kind `io` the state of the page cache
 * is unknown: a later fsync may succeed although pages were dropped. The member therefore does not retry but stops, and
 * its files are reopened from what is known to be on disk. The message is for the operator, who sees it as the member's
 * exit reason; `kind` is for the code.
 */
import { AssertionError } from '../../base/assert.js';
import { NO_SPACE_REMEDY } from '../../transport/failure.js';

export const StorageErrorKind = {
  /** The directory belongs to another cluster. */
  OtherCluster: 'otherCluster',
  /** The directory belongs to another member of this cluster: directories were swapped or copied. */
  OtherMember: 'otherMember',
  /** The directory has a format that this version does not know. */
  Format: 'format',
  /** Durable bytes do not read back as written: wrong checksum, missing record, impossible length. */
  Corrupt: 'corrupt',
  /** Parts of the directory belong to different moments or are missing. */
  Inconsistent: 'inconsistent',
  /** A write, a sync or a commit failed. */
  Io: 'io',
  /** The change does not fit into the map of the environment. Nothing was written. */
  MapFull: 'mapFull',
  /** The change does not fit on the disk. Nothing was written. */
  NoSpace: 'noSpace',
  /** The object was used after close() or after an earlier failure. */
  Unusable: 'unusable',
} as const;
export type StorageErrorKind = (typeof StorageErrorKind)[keyof typeof StorageErrorKind];

export class StorageError extends Error {
  override readonly name = 'StorageError';
  readonly kind: StorageErrorKind;
  /** The advice with which the message ends, if any. */
  readonly remedy: string | undefined;

  constructor(kind: StorageErrorKind, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.kind = kind;
    this.remedy = kind === StorageErrorKind.NoSpace ? NO_SPACE_REMEDY : undefined;
  }
}

/** Returns the error for a file whose content is not what was written. `problem` is a clause without advice. */
export function damagedFile(file: string, problem: string): StorageError {
  return new StorageError(StorageErrorKind.Corrupt, `${file} is damaged: ${problem}`);
}

/** Returns whether the error reports damaged data. */
export function isCorruption(error: unknown): error is StorageError & { kind: typeof StorageErrorKind.Corrupt } {
  return error instanceof StorageError && error.kind === StorageErrorKind.Corrupt;
}

/** Returns whether the error reports a lack of space: nothing was written, and a later retry may succeed. */
export function isOutOfSpace(error: unknown): error is StorageError {
  return (
    error instanceof StorageError &&
    (error.kind === StorageErrorKind.NoSpace || error.kind === StorageErrorKind.MapFull)
  );
}

/**
 * Turns the error of a failed write into the one for the caller. StorageError and AssertionError stay as they are.
 * Anything else came from the system and becomes a StorageError `io` whose text starts with `what`.
 */
export function asStorageError(error: unknown, what: string): Error {
  if (error instanceof StorageError || error instanceof AssertionError) return error;
  const reason = error instanceof Error ? error.message : String(error);
  return new StorageError(StorageErrorKind.Io, `${what}: ${reason}`, error);
}
