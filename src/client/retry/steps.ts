/** Retries idempotent steps during an outage. The channel's own retries end after `connectTimeoutMs`; these go on. */
import { type Clock, sleep } from '../../runtime/clock.js';
import type { CallOptions } from '../channel.js';
import { isTimeout, isTransient, NoConnectionError } from '../errors.js';
import { backoffMs } from '../scope.js';

export interface RetryPolicy {
  /** Ends the retries with its reason. */
  readonly signal: AbortSignal;
  /** How long after the first failure a step still is retried. By default there is no limit. */
  readonly limitMs?: number | undefined;
  /** Does not retry in a client that has never had a connection. */
  readonly needsEarlierConnection?: boolean;
  /** Lets the process exit between two attempts. */
  readonly inBackground?: boolean;
  /** Called for each transient failure. */
  readonly onFailure?: (error: unknown) => void;
}

/**
 * The timeout of an attempt, by the number of earlier ones that have timed out. It moves the client away from a server
 * that accepts calls but does not respond. Three members are tried within the minimum limit, and the later timeouts
 * suffice for a slow link.
 */
const ATTEMPT_TIMEOUTS_MS = [5_000, 5_000, 10_000, 20_000];
const ATTEMPT_TIMEOUT_MAX_MS = 40_000;

const OUTAGE_LIMIT_MIN_MS = 10_000;

/** The limits of the retries for one call of the application. */
export type RetryLimits = Pick<RetryPolicy, 'limitMs' | 'needsEarlierConnection'>;

/**
 * Returns the limits for a caller. With a timeout or a signal, the caller decides how long an outage may last; without
 * them, its lease would be gone after one TTL in any case. A wrong endpoint or certificate must end in an error, and a
 * signal may never be aborted.
 */
export function retryLimits(options: CallOptions | undefined, ttlSeconds = 0): RetryLimits {
  if (options?.timeoutMs !== undefined) return {};
  const limitMs = options?.signal === undefined ? Math.max(ttlSeconds * 1000, OUTAGE_LIMIT_MIN_MS) : undefined;
  return { limitMs, needsEarlierConnection: true };
}

/**
 * Runs `step`, with the signal and timeout of each attempt, until it succeeds or fails permanently. After
 * `policy.limitMs`, rejects with the last failure.
 */
export async function retryTransient<Value>(
  clock: Clock,
  policy: RetryPolicy,
  step: (options: Required<CallOptions>) => Promise<Value>,
): Promise<Value> {
  const { signal, limitMs = Number.POSITIVE_INFINITY, inBackground = false } = policy;
  let giveUpAtMs: number | undefined;
  for (let attempt = 0, timeouts = 0; ; attempt++) {
    signal.throwIfAborted();
    try {
      return await step({ signal, timeoutMs: ATTEMPT_TIMEOUTS_MS[timeouts] ?? ATTEMPT_TIMEOUT_MAX_MS });
    } catch (error) {
      const hasNeverConnected = error instanceof NoConnectionError && !error.hasEverConnected;
      if (!isTransient(error) || (hasNeverConnected && policy.needsEarlierConnection === true)) throw error;
      policy.onFailure?.(error);
      if (isTimeout(error)) timeouts += 1;
      giveUpAtMs ??= clock.nowMs() + limitMs;
      if (clock.nowMs() >= giveUpAtMs) throw error;
    }
    await sleep(clock, backoffMs(clock, attempt), { signal, ref: !inBackground });
  }
}
