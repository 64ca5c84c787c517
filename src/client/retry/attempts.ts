/**
 * The attempt loop of all calls, streams and steps.
 *
 *     attempt -> classify the error -> decide -> fail over if necessary -> give up, or wait and make the next attempt
 *
 * The defaults are those of one server without logins and without a time limit. Subclasses replace them.
 */
import { type Clock, sleep } from '../../runtime/clock.js';
import { type Method, methodByNumber } from '../../wire/methods.js';
import type { RequestHints } from '../../wire/request-hints.js';
import { type CallOptions, EtcdError } from '../channel.js';
import { describeError, hasCallSubscribers, publish, traceCall } from '../diagnostics.js';
import { isTimeout, setRequest } from '../errors.js';
import { backoffMs } from '../scope.js';
import { classify, classifyAbort, type Failure } from './failure.js';
import { decide, type RetryMode } from './policy.js';

/** The options that the client's own code may pass to `Channel.unary`. */
export interface RequestOptions extends CallOptions, RequestHints {
  /** Called for each failed attempt. The error cannot carry the outcome, because calls share the reason of a signal. */
  readonly onFailure?: ((failure: Failure, error: unknown) => void) | undefined;
}

export class Attempts {
  /** Whether the request of the latest attempt has left the client. */
  isSent = true;
  /** Whether a server has served the stream or watch. */
  hasResponded = false;
  /** Whether `trace` publishes the call. kvorum's own clients do not. */
  isTraced = false;
  protected endpoint: string | undefined;
  protected endpointCount = 1;
  protected failures = 0;
  protected readonly clock: Clock;
  readonly #mode: RetryMode;
  readonly #method: Method;
  readonly #options: RequestOptions | undefined;
  #retries = 0;
  #logins = 0;
  #attempts = 1;
  /** The outcome of the latest attempt, if it has failed. */
  #outcome: Failure['outcome'] | undefined;
  /** The latest error that has caused a delayed retry. It explains a timeout of the call. */
  #retriedError: unknown;

  constructor(clock: Clock, mode: RetryMode, method: Method, options?: RequestOptions) {
    this.clock = clock;
    this.#mode = mode;
    this.#method = method;
    this.#options = options;
  }

  /** Repeats `attempt` until it succeeds or the policy gives up. The first attempt starts synchronously. */
  async run<Value>(attempt: () => Promise<Value>): Promise<Value> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        const delayMs = this.fail(error);
        if (delayMs === undefined) throw this.describe(error);
        if (delayMs > 0) await this.wait(delayMs).catch(reason => Promise.reject(this.describe(reason)));
        this.#attempts += 1;
        this.#outcome = undefined;
      }
    }
  }

  /** Runs `call`, which makes the attempts, and publishes it if it has a subscriber. */
  trace<Value>(call: () => Promise<Value>): Promise<Value> {
    if (!this.isTraced || !hasCallSubscribers()) return call();
    const context = { method: this.#methodName, endpoint: this.endpoint, attempts: 1 };
    const update = () => Object.assign(context, { endpoint: this.endpoint, attempts: this.#attempts });
    return traceCall(context, () => call().finally(update));
  }

  /** Adds the details of the request to the error that ends a channel's call, and returns that error. */
  describe<Thrown>(error: Thrown): Thrown {
    // Calls share the reason of a signal.
    if (this.#mode === 'outage' || !(error instanceof EtcdError) || error === this.#options?.signal?.reason)
      return error;
    if (isTimeout(error) && this.#retriedError !== undefined) error.cause ??= this.#retriedError;
    const outcome = this.#outcome ?? this.#classify(error, false).outcome;
    return setRequest(error, { method: this.#methodName, endpoint: this.endpoint, outcome });
  }

  /** Handles a failed attempt. Returns the delay before the next one, or undefined if there is none. */
  fail(error: unknown, isTokenError = this.discardToken(error)): number | undefined {
    const failure = this.#classify(error, isTokenError);
    this.#outcome = failure.outcome;
    this.#options?.onFailure?.(failure, error);
    const { action, failOver } = decide({
      ...failure,
      mode: this.#mode,
      method: this.#method,
      retries: this.#retries,
      logins: this.#logins,
      timeLeftMs: this.timeLeftMs(failure),
      endpointCount: this.endpointCount,
      hasResponded: this.hasResponded,
    });
    if (failOver) this.failOver(failure, error);
    if (action === 'give-up') return undefined;
    const delayMs = action === 'back-off' ? backoffMs(this.clock, this.failures) : 0;
    if (delayMs > 0) this.#retriedError = error;
    this.failures += 1;
    this.#logins = isTokenError ? this.#logins + 1 : 0;
    if (!isTokenError && failure.reason !== 'recycled') this.#retries += 1;
    publish('retry', () => ({
      method: this.#methodName,
      endpoint: this.endpoint,
      attempt: this.failures,
      ...failure,
      error: describeError(error),
      delayMs: Math.round(delayMs),
    }));
    return delayMs;
  }

  /** Records a response, after which the backoff starts again. */
  noteResponse(): void {
    this.hasResponded = true;
    this.failures = this.#retries = this.#logins = 0;
  }

  /** Returns true if the attempt has failed only because of its token, which the next attempt will not use. */
  protected discardToken(_error: unknown): boolean {
    return false;
  }

  protected failOver(_failure: Failure, _error: unknown): void {}

  protected timeLeftMs(_failure: Failure): number {
    return Number.POSITIVE_INFINITY;
  }

  protected wait(delayMs: number): Promise<void> {
    return sleep(this.clock, delayMs);
  }

  get #methodName(): string {
    return methodByNumber(this.#method)?.name ?? '';
  }

  #classify(error: unknown, isTokenError: boolean): Failure {
    const isAbort = error === this.#options?.signal?.reason;
    if (isTokenError && !isAbort) return { reason: 'token', outcome: 'rejected' };
    const failure = isAbort ? classifyAbort(error) : classify(error, this.#method);
    return this.isSent ? failure : { ...failure, outcome: 'not-sent' };
  }
}
