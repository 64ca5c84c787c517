/** Describes the expected failures of a task, which are not bugs: invalid files and disk errors. */
import { classifyMemberError } from '../member/store/damage.js';
import { StorageError } from '../member/store/storage-error.js';
import { BboltError } from '../snapshot/bbolt/format.js';
import { SnapshotError } from '../snapshot/buckets.js';
import type { Failure } from '../transport/failure.js';

/**
 * Returns the failure for an error. Its message begins with `file` if the snapshot file caused it. Rethrows any error
 * that is not a file or disk error.
 */
export function describeProblem(error: unknown, file = ''): Failure {
  const failure = classifyMemberError(error);
  if (error instanceof SnapshotError || error instanceof BboltError) {
    return error.message.includes(file) ? failure : withSubject(file, failure);
  }
  if (error instanceof StorageError || failure.kind !== 'other') return failure;
  throw error;
}

/** Returns `failure` with a message that begins with `subject`. */
export function withSubject(subject: string, failure: Failure): Failure {
  return { ...failure, message: `${subject}: ${failure.message}` };
}
