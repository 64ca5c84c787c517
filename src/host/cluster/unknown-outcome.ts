/**
 * The error of an operation that the cluster has stopped serving midway.
 *
 * Invariant: if a restore, a release, an advance or an incident fails because the cluster does not respond, it has either
 * changed nothing, or its error is KVORUM_OUTCOME_UNKNOWN.
 */
import { StartError } from '../../base/start-error.js';
import { ClosedError, EtcdError } from '../../client/client.js';

const OUTAGE_CODES: readonly StartError['code'][] = ['KVORUM_NO_LEADER', 'KVORUM_MEMBER_UNRESPONSIVE'];

/**
 * Returns the error for a step that has failed after the operation may have changed something. `progress` says what is
 * known, and `next` what to do once the cluster responds. An error with another cause than an outage is returned as it is.
 */
export function toUnknownOutcome(error: unknown, progress: string, next: string): unknown {
  const isOutage =
    error instanceof StartError
      ? OUTAGE_CODES.includes(error.code)
      : error instanceof EtcdError && !(error instanceof ClosedError);
  if (!isOutage) return error;
  const message = `${progress}: ${(error as Error).message}; then ${next}`;
  return new StartError('KVORUM_OUTCOME_UNKNOWN', message, { cause: error });
}
