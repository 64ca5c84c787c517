/** Names the checker that detected a failure, for comparison with a mutant's expected checkers. */
import { AssertionError } from '../../src/base/assert.js';
import { StorageError } from '../../src/member/store/storage-error.js';
import { isDamagedFilesError } from '../../src/transport/damaged-files.js';
import { Violation } from './history.js';

/** Returns a checker's name, `invariant` for an assertion, `disk` for unusable data, or else the error's name. */
export function identifyChecker(error: unknown): string {
  if (error instanceof Violation) return error.checker;
  if (error instanceof AssertionError) return 'invariant';
  if (error instanceof StorageError || isDamagedFilesError(error)) return 'disk';
  if (!(error instanceof Error)) return 'error';
  return error.cause === undefined ? error.name : identifyChecker(error.cause);
}
