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
import type { CallOptions } from '../channel.js';
import { describeError, publish } from '../diagnostics.js';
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
  protected endpoint: string | undefined;
  protected endpointCount = 1;
  protected failures = 0;
  protected readonly clock: Clock;
  readonly #mode: RetryMode;
  readonly #method: Method;
  readonly #options: RequestOptions | undefined;
  #retries = 0;
  #logins = 0;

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
        if (delayMs === undefined) throw error;
        if (delayMs > 0) await this.wait(delayMs);
      }
    }
  }

  /** Handles a failed attempt. Returns the delay before the next one, or undefined if there is none. */
  fail(error: unknown, isTokenError = this.discardToken(error)): number | undefined {
    const failure = this.#classify(error, isTokenError);
    this.#options?.onFailure?.(failure, error);
    const { action, failOver } = decide({
      ...failure,
      mode: this.#mode,
      method: this.#method,
      retries: this.#retries,
      logins: this.#logins,
      timeLeftMs: this.timeLeftMs(),
      endpointCount: this.endpointCount,
      hasResponded: this.hasResponded,
    });
    if (failOver) this.failOver(failure, error);
    if (action === 'give-up') return undefined;
    const delayMs = action === 'back-off' ? backoffMs(this.clock, this.failures) : 0;
    this.failures += 1;
    this.#logins = isTokenError ? this.#logins + 1 : 0;
    if (!isTokenError && failure.reason !== 'recycled') this.#retries += 1;
    publish('retry', () => ({
      method: methodByNumber(this.#method)?.name ?? '',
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

  protected timeLeftMs(): number {
    return Number.POSITIVE_INFINITY;
  }

  protected wait(delayMs: number): Promise<void> {
    return sleep(this.clock, delayMs);
  }

  #classify(error: unknown, isTokenError: boolean): Failure {
    const isAbort = error === this.#options?.signal?.reason;
    if (isTokenError && !isAbort) return { reason: 'token', outcome: 'rejected' };
    const failure = isAbort ? classifyAbort(error) : classify(error, this.#method);
    return this.isSent ? failure : { ...failure, outcome: 'not-sent' };
  }
}
