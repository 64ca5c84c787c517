/** Waits with a deadline. They use the real clock, so they also work in a test that fakes timers. */
import { inspect } from 'node:util';
import { sleep, TIMER_MS_MAX, type Timer } from '../../src/runtime/clock.js';
import { realClock } from '../../src/runtime/real-clock.js';
import { HANG_TIMEOUT_MS } from './timeouts.js';

const PAUSE_MIN_MS = 2;
const PAUSE_MAX_MS = 250;
const TIMED_OUT = Symbol('timed out');

export interface WaitOptions {
  /** @default HANG_TIMEOUT_MS */
  readonly timeoutMs?: number | undefined;
}

type Read<Value> = () => Value | PromiseLike<Value>;

/**
 * Calls `read` until `isWanted` accepts its value, and resolves with that value. Without `isWanted`, waits for a truthy
 * value. Rejects if `read` does, and at the deadline with the last value. So let `read` return the observed state, and
 * compare it in `isWanted`:
 *
 *     await eventually(() => client.leases(), leases => leases.length === 2);
 */
export function eventually<Value>(read: Read<Value>): Promise<NonNullable<Value>>;
export function eventually<Value>(
  read: Read<Value>,
  isWanted: (value: Value) => boolean,
  options?: WaitOptions,
): Promise<Value>;
export async function eventually<Value>(
  read: Read<Value>,
  isWanted: (value: Value) => boolean = Boolean,
  options: WaitOptions = {},
): Promise<Value> {
  const startMs = realClock.nowMs();
  const finished = new AbortController();
  let last: { readonly value: Value } | undefined;
  const poll = async (): Promise<Value> => {
    for (;;) {
      last = { value: await read() };
      if (isWanted(last.value)) return last.value;
      // A tenth of the time so far: a short wait ends promptly, and a long one takes little CPU time.
      const pauseMs = Math.min(PAUSE_MIN_MS + (realClock.nowMs() - startMs) / 10, PAUSE_MAX_MS);
      await sleep(realClock, pauseMs, { signal: finished.signal });
    }
  };
  const describe = (): string => {
    const seen = last === undefined ? 'none, the first read has not returned' : inspect(last.value, { depth: 4 });
    return `${isWanted === Boolean ? 'a truthy value' : isWanted} from ${read}\nlast value: ${seen}`;
  };
  try {
    return await withDeadline(poll(), describe, options);
  } finally {
    finished.abort();
  }
}

/**
 * Repeats `operation` until it resolves, for a call that is expected to fail until a fault has ended. Rejects at the
 * deadline with the last error.
 */
export async function eventuallyResolves<Value>(operation: Read<Value>, options?: WaitOptions): Promise<Value> {
  const attempt = async () => (await Promise.allSettled([(async () => operation())()]))[0];
  const result = await eventually(attempt, ({ status }) => status === 'fulfilled', options);
  return (result as PromiseFulfilledResult<Value>).value;
}

/**
 * Settles as `promise` does, or rejects at the deadline.
 *
 * @param awaited - Completes "waiting for ...". A function is called at the deadline, so it can include the last state.
 */
export async function withDeadline<Value>(
  promise: PromiseLike<Value>,
  awaited: string | (() => string),
  { timeoutMs = HANG_TIMEOUT_MS }: WaitOptions = {},
): Promise<Value> {
  // Not `sleep` with a signal: each abort creates an error with a stack trace, and some tests wait for every message.
  let timer: Timer | undefined;
  const deadline = new Promise(resolve => {
    timer = realClock.setTimeout(() => resolve(TIMED_OUT), Math.min(timeoutMs, TIMER_MS_MAX));
  });
  try {
    const result = await Promise.race([promise, deadline]);
    if (result !== TIMED_OUT) return result as Value;
  } finally {
    timer?.close();
  }
  // Thrown here and not in the timer, so that the stack trace has the caller.
  throw new Error(`timed out after ${timeoutMs} ms waiting for ${typeof awaited === 'string' ? awaited : awaited()}`);
}
