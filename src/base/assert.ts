/**
 * Assertions that stay on in production.
 *
 * There are two kinds of failure. An expected one (bad input, no leader, full disk) is a return value or a typed error
 * that the caller handles. A violated invariant is an AssertionError, which is never caught in order to continue: the
 * thread exits, and the host reports it and restarts the member. An incorrect response therefore never reaches a
 * client.
 */
import type { KvorumErrorCode } from './errors.js';

export class AssertionError extends Error {
  override readonly name = 'AssertionError';
  readonly code: KvorumErrorCode = 'KVORUM_ASSERTION_FAILED';
}

/** Throws AssertionError with `message` and the numbers in `details` unless `condition` holds. Keep it O(1). */
export function assert(condition: boolean, message: string, details?: Record<string, unknown>): asserts condition {
  if (!condition) fail(message, details);
}

/** Throws AssertionError. Use it for unreachable branches. */
export function fail(message: string, details?: Record<string, unknown>): never {
  throw new AssertionError(details === undefined ? message : `${message} ${describe(details)}`);
}

function describe(details: Record<string, unknown>): string {
  return Object.entries(details)
    .map(([name, value]) => `${name}=${typeof value === 'bigint' ? value.toString(16) : String(value)}`)
    .join(' ');
}
