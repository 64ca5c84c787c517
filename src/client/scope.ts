/**
 * Combines a caller's signal, a timeout and other signals into one signal.
 *
 *     const scope = new Scope(clockOf(channel), options, lease.lost);
 *     try { ... scope.signal ... } finally { scope.end(); }
 *
 * `end` removes every listener, because the source signals may live as long as the program.
 */
import { type Clock, TIMER_MS_MAX, type Timer } from '../runtime/clock.js';
import { allowManyListeners } from '../runtime/signals.js';
import { EtcdErrorCode } from '../wire/errors.js';
import type { CallOptions } from './channel.js';
import { errorFromCode } from './errors.js';

export class Scope {
  /** Called on abort. Cheaper than a listener on `signal`, which most calls then never need to create. */
  onAbort: ((reason: unknown) => void) | undefined;
  #controller: AbortController | undefined;
  #aborted: { readonly reason: unknown } | undefined;
  readonly #sources: AbortSignal[] = [];
  readonly #timer: Timer | undefined;
  readonly #hasTimeout: boolean;

  constructor(clock: Clock, options: CallOptions | undefined, ...others: readonly (AbortSignal | undefined)[]) {
    this.#hasTimeout = options?.timeoutMs !== undefined;
    if (options?.timeoutMs !== undefined && options.timeoutMs <= TIMER_MS_MAX) {
      const onTimeout = (): void => this.abort(errorFromCode(EtcdErrorCode.ContextDeadlineExceeded));
      this.#timer = clock.setTimeout(onTimeout, Math.max(options.timeoutMs, 0));
    }
    for (const signal of [options?.signal, ...others]) {
      if (signal === undefined) continue;
      allowManyListeners(signal);
      signal.addEventListener('abort', this.#followSources, { once: true });
      this.#sources.push(signal);
    }
    this.#followSources();
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#aborted !== undefined) this.#controller.abort(this.#aborted.reason);
    }
    return this.#controller.signal;
  }

  /** Returns the options for the calls of an operation. If it has a timeout, a client's default does not apply to them. */
  toCallOptions(): CallOptions {
    return { signal: this.signal, ...(this.#hasTimeout && { timeoutMs: Number.POSITIVE_INFINITY }) };
  }

  /** Lets the process exit while the timeout is pending. */
  unref(): this {
    this.#timer?.unref();
    return this;
  }

  /** Aborts the signal. */
  abort(reason: unknown): void {
    if (this.#aborted !== undefined) return;
    this.#aborted = { reason };
    this.#controller?.abort(reason);
    this.onAbort?.(reason);
  }

  throwIfAborted(): void {
    if (this.#aborted !== undefined) throw this.#aborted.reason;
  }

  /** Cancels the timeout and stops following the sources. The signal keeps its state. */
  end(): void {
    this.#timer?.close();
    for (const signal of this.#sources) signal.removeEventListener('abort', this.#followSources);
  }

  /** Does not use `event.target`, which is not set when the event and the signal belong to different realms. */
  readonly #followSources = (): void => {
    const aborted = this.#sources.find(signal => signal.aborted);
    if (aborted !== undefined) this.abort(aborted.reason);
  };
}

/** Settles as `work` does, or rejects with the signal's reason if that comes first; the work is not undone. */
export function orAborted<Value>(work: Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error);
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

/** Returns the delay before a retry: it doubles with each attempt up to a limit, less a jitter of up to a half. */
export function backoffMs(clock: Clock, attempt: number): number {
  return Math.min(25 * 2 ** attempt, 1_000) * (1 - clock.random() / 2);
}
