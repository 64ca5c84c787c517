/**
 * Retries a membership change while etcd's checks reject it for transient reasons: the members must have been connected
 * for five seconds, and a learner must be in sync.
 */
import { EtcdError } from '../../client/client.js';
import { hasEtcdMessage } from '../../client/errors.js';
import { realClock } from '../../runtime/real-clock.js';
import { retry } from '../../runtime/retry.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';

const RETRY_MS = 100;
const TRANSIENT_ERRORS = [EtcdErrorCode.Unhealthy, EtcdErrorCode.LearnerNotReady];

/**
 * Calls `change` with the time remaining until `deadlineMs` (of performance.now), until it is accepted. Rejects
 * immediately with any other error, with the transient error at the deadline, and when `signal` aborts.
 */
export function retryUntilHealthy<T>(
  deadlineMs: number,
  signal: AbortSignal,
  change: (remainingMs: number) => Promise<T>,
): Promise<T> {
  let lastRejection: EtcdError | undefined;
  const shouldRetry = (error: unknown): boolean => {
    if (!(error instanceof EtcdError)) return false;
    if (lastRejection !== undefined && error.code === GrpcCode.DeadlineExceeded) {
      // The last attempt has hardly any time. It may still take effect, so the code stays that of a timeout.
      throw new EtcdError(error.code, `${error.message}; until then: ${lastRejection.message}`, { cause: error });
    }
    lastRejection = error;
    return TRANSIENT_ERRORS.some(code => hasEtcdMessage(error, code)) && realClock.nowMs() + RETRY_MS < deadlineMs;
  };
  const attempt = (): Promise<T> => change(Math.max(1, deadlineMs - realClock.nowMs()));
  return retry(realClock, attempt, { delayMs: RETRY_MS, shouldRetry, signal });
}
