/**
 * Repeats a membership change while etcd's checks refuse it for reasons that pass: the members must have been connected
 * for five seconds, and a learner must be in sync.
 */
import { EtcdError } from '../../client/client.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';

const retryMs = 100;

/**
 * Calls `change` with the time that is left until `deadlineMs` (of performance.now), until it is accepted. Rejects with
 * any other error at once, with the refusal at the deadline, and when `signal` aborts.
 */
export async function whenHealthy<T>(
  deadlineMs: number,
  signal: AbortSignal,
  change: (restMs: number) => Promise<T>,
): Promise<T> {
  let refusal: EtcdError | undefined;
  for (;;) {
    try {
      return await change(Math.max(1, deadlineMs - realClock.nowMs()));
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (refusal !== undefined && error.code === GrpcCode.DeadlineExceeded) {
        // The last attempt has hardly any time. It may still take effect, so the code stays that of a timeout.
        throw new EtcdError(error.code, `${error.message}; until then: ${refusal.message}`, { cause: error });
      }
      if (!isPassing(error) || realClock.nowMs() + retryMs >= deadlineMs) throw error;
      refusal = error;
      await sleep(realClock, retryMs, { signal });
    }
  }
}

function isPassing({ message }: EtcdError): boolean {
  return [EtcdErrorCode.Unhealthy, EtcdErrorCode.LearnerNotReady].some(code => etcdError(code).message === message);
}
