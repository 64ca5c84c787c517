/** Retries idempotent steps during an outage. The channel retries only within the timeout of one attempt. */
import { type Clock, sleep, TIMER_MS_MAX } from '../../runtime/clock.js';
import type { Method } from '../../wire/methods.js';
import { type CallOptions, type Channel, EtcdError } from '../channel.js';
import { isTimeout, setRequest } from '../errors.js';
import { Attempts, type RequestOptions } from './attempts.js';
import { classify, NoConnectionError } from './failure.js';

export interface RetryPolicy extends Pick<RequestOptions, 'onFailure'> {
  /** Ends the retries with its reason. */
  readonly signal: AbortSignal;
  /** How long after the first failure a step still is retried. By default there is no limit. */
  readonly limitMs?: number | undefined;
  /** The timeout of every attempt. By default it grows. */
  readonly attemptTimeoutMs?: number | undefined;
  /** Does not retry in a client that has never had a connection. */
  readonly needsEarlierConnection?: boolean;
  /** Lets the process exit between two attempts. */
  readonly inBackground?: boolean;
  /** Also retries at a learner, because a voter has served the earlier steps. */
  readonly hasResponded?: boolean;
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
export type RetryLimits = Pick<RetryPolicy, 'limitMs' | 'attemptTimeoutMs' | 'needsEarlierConnection'>;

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
 * Like {@link retryLimits}, for a call that only reads. Unless its caller limits it, each step has the client's timeout,
 * within which the channel retries. That timeout cannot apply to the entire call, which may load a range of any size.
 */
export function readLimits(channel: Channel, options: CallOptions | undefined): RetryLimits {
  const { timeoutMs = Number.POSITIVE_INFINITY } = channel;
  const hasOwnLimit = options?.timeoutMs !== undefined || options?.signal !== undefined;
  return hasOwnLimit || timeoutMs > TIMER_MS_MAX ? retryLimits(options) : { limitMs: 0, attemptTimeoutMs: timeoutMs };
}

/**
 * Runs `step`, with the signal and timeout of each attempt, until it succeeds or fails permanently. After
 * `policy.limitMs`, rejects with the last failure.
 */
export function retryTransient<Value>(
  clock: Clock,
  method: Method,
  policy: RetryPolicy,
  step: (options: Required<CallOptions>) => Promise<Value>,
): Promise<Value> {
  const attempts = new StepAttempts(clock, method, policy);
  return attempts.run(() => attempts.attempt(step));
}

class StepAttempts extends Attempts {
  readonly #policy: RetryPolicy;
  readonly #startMs = this.clock.nowMs();
  #giveUpAtMs: number | undefined;
  #timeouts = 0;
  #mayBeApplied = false;

  constructor(clock: Clock, method: Method, policy: RetryPolicy) {
    super(clock, 'outage', method, policy);
    this.#policy = policy;
    this.hasResponded = policy.hasResponded === true;
  }

  async attempt<Value>(step: (options: Required<CallOptions>) => Promise<Value>): Promise<Value> {
    const { signal, attemptTimeoutMs, needsEarlierConnection } = this.#policy;
    signal.throwIfAborted();
    try {
      const timeoutMs = attemptTimeoutMs ?? ATTEMPT_TIMEOUTS_MS[this.#timeouts] ?? ATTEMPT_TIMEOUT_MAX_MS;
      return await step({ signal, timeoutMs });
    } catch (error) {
      signal.throwIfAborted();
      if (attemptTimeoutMs !== undefined || !(error instanceof EtcdError)) throw error;
      const cause = explainTimeout(error);
      // An earlier attempt may have been applied, whatever became of this one.
      this.#mayBeApplied ||= error.outcome === 'unknown';
      if (this.#mayBeApplied && cause.outcome !== undefined) setRequest(cause, { outcome: 'unknown' });
      if (isTimeout(cause)) this.#timeouts += 1;
      // An attempt may time out before the client's `connectTimeoutMs` has passed.
      const limitMs = cause instanceof NoConnectionError ? cause.firstConnectTimeoutMs : undefined;
      const hasNeverConnected = limitMs !== undefined && this.clock.nowMs() >= this.#startMs + limitMs;
      if (hasNeverConnected && needsEarlierConnection === true) this.#giveUpAtMs = this.#startMs;
      throw cause;
    }
  }

  protected override timeLeftMs(): number {
    const { signal, limitMs = Number.POSITIVE_INFINITY } = this.#policy;
    this.#giveUpAtMs ??= this.clock.nowMs() + limitMs;
    return signal.aborted ? 0 : this.#giveUpAtMs - this.clock.nowMs();
  }

  protected override wait(delayMs: number): Promise<void> {
    return sleep(this.clock, delayMs, { signal: this.#policy.signal, ref: this.#policy.inBackground !== true });
  }
}

/**
 * Replaces the timeout of an attempt, which the caller has not set, with the failure that has used up its time. That
 * failure must not deny that the last request was sent.
 */
function explainTimeout(error: EtcdError): EtcdError {
  const { cause, outcome } = error;
  if (!isTimeout(error) || !(cause instanceof EtcdError)) return error;
  return outcome === 'not-sent' || classify(cause).outcome === 'unknown' ? setRequest(cause, error) : error;
}
