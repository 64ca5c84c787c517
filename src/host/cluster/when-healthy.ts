/**
 * Retries a membership change while etcd's checks reject it for transient reasons: the members must have been connected
 * for five seconds, and a learner must be in sync.
 */
import { EtcdError } from '../../client/client.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';

const RETRY_MS = 100;

/**
 * Calls `change` with the time remaining until `deadlineMs` (of performance.now), until it is accepted. Rejects
 * immediately with any other error, with the transient error at the deadline, and when `signal` aborts.
 */
export async function retryUntilHealthy<T>(
  deadlineMs: number,
  signal: AbortSignal,
  change: (remainingMs: number) => Promise<T>,
): Promise<T> {
  let lastRejection: EtcdError | undefined;
  for (;;) {
    try {
      return await change(Math.max(1, deadlineMs - realClock.nowMs()));
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (lastRejection !== undefined && error.code === GrpcCode.DeadlineExceeded) {
        // The last attempt has hardly any time. It may still take effect, so the code stays that of a timeout.
        throw new EtcdError(error.code, `${error.message}; until then: ${lastRejection.message}`, { cause: error });
      }
      if (!isTransient(error) || realClock.nowMs() + RETRY_MS >= deadlineMs) throw error;
      lastRejection = error;
      await sleep(realClock, RETRY_MS, { signal });
    }
  }
}

function isTransient({ message }: EtcdError): boolean {
  return [EtcdErrorCode.Unhealthy, EtcdErrorCode.LearnerNotReady].some(code => etcdError(code).message === message);
}
