/** Converts the errors of an export or import to one line with a remedy. */
import { KvorumError } from '../../base/errors.js';
import { StartError } from '../../base/start-error.js';
import { EtcdError } from '../../client/client.js';
import { hasEtcdMessage } from '../../client/errors.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { LOGIN_REMEDY } from '../connect/credentials.js';
import { isUnanswered, requiresLogin } from '../connect/probe.js';

/** Returns a StartError for an expected error, and any other as it is. `ifDenied` is the remedy for a permission. */
export function explainError(cause: unknown, failure: string, ifDenied = ''): unknown {
  if (cause instanceof KvorumError) return new StartError(cause.code, cause.message, { cause });
  if (!(cause instanceof EtcdError)) return cause;
  return new StartError('KVORUM_COMMAND_FAILED', `${failure}: ${cause.message}${findRemedy(cause, ifDenied)}`, {
    cause,
  });
}

function findRemedy(error: EtcdError, ifDenied: string): string {
  if (requiresLogin(error)) return LOGIN_REMEDY;
  if (hasEtcdMessage(error, EtcdErrorCode.PermissionDenied)) return `; ${ifDenied}`;
  if (hasEtcdMessage(error, EtcdErrorCode.NoSpace)) return '; run kvorum reclaim, and then this command again';
  if (hasEtcdMessage(error, EtcdErrorCode.Compacted)) return '; run this command again';
  return isUnanswered(error) ? '; check kvorum status, and run this command again' : '';
}
