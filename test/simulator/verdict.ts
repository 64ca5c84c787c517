/** Names the checker that detected a failure, for comparison with a mutant's expected checkers. */
import { AssertionError } from '../../src/base/assert.js';
import { StorageError } from '../../src/member/store/storage-error.js';
import { FailureError } from '../../src/transport/failure.js';
import { Violation } from './history.js';

/** Returns a checker's name, `invariant` for an assertion, `disk` for unusable data, or else the error's name. */
export function identifyChecker(error: unknown): string {
  if (error instanceof Violation) return error.checker;
  if (error instanceof AssertionError) return 'invariant';
  if (error instanceof StorageError || error instanceof FailureError) return 'disk';
  if (!(error instanceof Error)) return 'error';
  return error.cause === undefined ? error.name : identifyChecker(error.cause);
}
