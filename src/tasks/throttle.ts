/**
 * Throttles a computation of about 100 ms, so that it does not delay other threads on the same CPU.
 *
 *     work 1 ms | sleep 1 ms | work 1 ms | sleep 1 ms | …
 *
 * The OS scheduler lets even a low-priority thread run for several milliseconds before it switches to a thread that has
 * woken up. Sleeping voluntarily after 1 ms bounds that delay.
 */

/** The clock and the sleep function of a throttled job. */
export interface ThrottleClock {
  /** A clock, in milliseconds. */
  readonly nowMs: () => number;
  /** Blocks the thread. */
  readonly sleep: (durationMs: number) => void;
}

const SLICE_MS = 1;

/**
 * Runs a job that calls `Date.now()` after each of its rounds, and makes it sleep in those calls.
 *
 * bcryptjs has no better hook: it yields only in its async API, and only after 100 ms, which is a whole comparison. But
 * it calls `Date.now()` after each round, every 0.1 ms. That function is therefore replaced during this call. Nothing
 * else runs in the thread meanwhile, and the replacement returns the true time.
 */
export function runThrottled<Value>(job: () => Value, { nowMs, sleep }: ThrottleClock): Value {
  const clock = Date.now;
  let sinceMs = nowMs();
  Date.now = () => {
    if (nowMs() - sinceMs >= SLICE_MS) {
      sleep(SLICE_MS);
      sinceMs = nowMs();
    }
    return clock();
  };
  try {
    return job();
  } finally {
    Date.now = clock;
  }
}
