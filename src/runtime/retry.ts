/** Retries, polling and timeouts on a Clock. */
import { type Clock, type SleepOptions, sleep } from './clock.js';

interface RepeatOptions extends SleepOptions {
  /** The pause after an attempt, or a function from the number of that attempt, counted from 1, to the pause. */
  readonly delayMs: number | ((attempt: number) => number);
}

interface RetryOptions extends RepeatOptions {
  /** Returns whether another attempt follows the one that has failed with `error`. By default one always does. */
  readonly shouldRetry?: (error: unknown, attempt: number) => boolean;
}

interface PollOptions extends RepeatOptions {
  /** The first check that fails after this time is the last. */
  readonly timeoutMs?: number;
  /** Replaces `timeoutMs` with a time of the clock. */
  readonly deadlineMs?: number;
}

type Check<Value> = () => Value | false | undefined | Promise<Value | false | undefined>;

/** Repeats `operation` until it resolves. Rejects with an error that is not retried, or with the signal's reason. */
export async function retry<Value>(
  clock: Clock,
  operation: (attempt: number) => Promise<Value>,
  options: RetryOptions,
): Promise<Value> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await operation(attempt);
    } catch (error) {
      if (options.shouldRetry?.(error, attempt) === false) throw error;
    }
    await pause(clock, attempt, options);
  }
}

/**
 * Repeats `check` until its result is truthy, and resolves with that result, or with undefined after the timeout.
 * Rejects with the error of a check, or with the signal's reason.
 */
export function poll<Value>(
  clock: Clock,
  check: Check<Value>,
  options: RepeatOptions & { timeoutMs?: never; deadlineMs?: never },
): Promise<Value>;
export function poll<Value>(clock: Clock, check: Check<Value>, options: PollOptions): Promise<Value | undefined>;
export async function poll<Value>(clock: Clock, check: Check<Value>, options: PollOptions): Promise<Value | undefined> {
  const deadlineMs = options.deadlineMs ?? clock.nowMs() + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
  for (let attempt = 1; ; attempt++) {
    const value = await check();
    if (value) return value;
    if (clock.nowMs() >= deadlineMs) return undefined;
    await pause(clock, attempt, options);
  }
}

/**
 * Settles as `run` does, or rejects with the result of `createError` after `timeoutMs`. Either way, the signal that
 * `run` has received is then aborted.
 */
export async function withTimeout<Value>(
  clock: Clock,
  run: (signal: AbortSignal) => Promise<Value>,
  timeoutMs: number,
  createError: () => Error,
): Promise<Value> {
  const finished = new AbortController();
  const timeout = sleep(clock, timeoutMs, { signal: finished.signal }).then(() => Promise.reject(createError()));
  try {
    return await Promise.race([run(finished.signal), timeout]);
  } finally {
    finished.abort();
  }
}

function pause(clock: Clock, attempt: number, { delayMs, ...options }: RepeatOptions): Promise<undefined> {
  return sleep(clock, typeof delayMs === 'number' ? delayMs : delayMs(attempt), options);
}
