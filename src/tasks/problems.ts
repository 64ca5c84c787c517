/** Formats the expected failures of a task, which are not bugs: invalid files and disk errors. */
import { StorageError } from '../member/store/storage-error.js';
import { BboltError } from '../snapshot/bbolt/format.js';
import { SnapshotError } from '../snapshot/buckets.js';

/**
 * Returns a one-line message for the error, prefixed with `file` if the snapshot file caused it. Rethrows any error
 * that is not a file or disk error.
 */
export function formatProblem(error: unknown, file = ''): string {
  if (error instanceof SnapshotError || error instanceof BboltError) {
    return error.message.includes(file) ? error.message : `${file}: ${error.message}`;
  }
  // An operating system error: no space, no permission, or a failing disk.
  const isSystemError = error instanceof Error && typeof (error as NodeJS.ErrnoException).syscall === 'string';
  if (error instanceof StorageError || isSystemError) return (error as Error).message;
  throw error;
}
