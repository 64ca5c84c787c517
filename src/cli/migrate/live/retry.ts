/** Retries of requests that fail while a server restarts or the network is down. */
import { ClosedError, EtcdError, GrpcCode } from '../../../client/client.js';
import { hasEtcdMessage } from '../../../client/errors.js';
import { realClock } from '../../../runtime/real-clock.js';
import { retry } from '../../../runtime/retry.js';
import { EtcdErrorCode } from '../../../wire/errors.js';

/** Receives one line of progress. */
export type Log = (line: string) => void;

const TRANSIENT_CODES: ReadonlySet<number> = new Set([
  GrpcCode.Unavailable,
  GrpcCode.DeadlineExceeded,
  GrpcCode.Internal,
]);
const RETRY_DELAY_MS = 500;

export function isTransient(error: unknown): error is EtcdError {
  if (!(error instanceof EtcdError) || error instanceof ClosedError) return false;
  return TRANSIENT_CODES.has(error.code) || hasEtcdMessage(error, EtcdErrorCode.RequestTooManyRequests);
}

/** Retries `operation` while it fails with a transient error. Logs the first failure; rethrows any other error. */
export function retryTransient<T>(operation: () => Promise<T>, log: Log): Promise<T> {
  const shouldRetry = (error: unknown, attempt: number): boolean => {
    if (!isTransient(error)) return false;
    if (attempt === 1) log(`waiting: ${error.message}`);
    return true;
  };
  return retry(realClock, () => operation(), { delayMs: RETRY_DELAY_MS, shouldRetry });
}
