/**
 * The source of time for the host and the client.
 *
 * Code that runs in the user's thread never reads `setTimeout`, `Date` or `performance` from the globals, because a
 * test may have replaced them. It uses `realClock` (real-clock.ts). Code that also runs in a simulation is given a
 * Clock instead, so that a simulation and a real cluster can share a thread.
 */

/** A scheduled callback. */
export interface Timer {
  /** Makes the timer keep the process alive, which is the default. */
  ref(): this;
  /** Lets the process exit while the timer is pending. */
  unref(): this;
  /** Restarts the delay from now. */
  refresh(): this;
  /** Cancels the timer. */
  close(): void;
}

/** Clocks and timers. */
export interface Clock {
  /** Returns monotonic milliseconds, as `performance.now()` does. */
  nowMs(): number;
  /** Returns the milliseconds since 1970, as `Date.now()` does. */
  wallMs(): number;
  /** Returns a number in [0, 1), for the jitter of a retry delay. */
  random(): number;
  setTimeout(callback: () => void, delayMs: number): Timer;
  setInterval(callback: () => void, intervalMs: number): Timer;
  setImmediate(callback: () => void): void;
}

/** Largest delay that a timer supports. With a larger one, the timer fires immediately. */
export const TIMER_MS_MAX = 2 ** 31 - 1;

export interface SleepOptions {
  /** Ends the sleep early; it then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** If false, the sleep does not keep the process alive. */
  readonly ref?: boolean;
}

/** Resolves after `durationMs` on `clock`. */
export function sleep(clock: Clock, durationMs: number, { signal, ref = true }: SleepOptions = {}): Promise<undefined> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) return reject(signal.reason as Error);
    const onAbort = (): void => {
      timer.close();
      reject(signal?.reason as Error);
    };
    const onTimeout = (): void => {
      signal?.removeEventListener('abort', onAbort);
      resolve(undefined);
    };
    const timer = clock.setTimeout(onTimeout, Math.min(Math.max(durationMs, 0), TIMER_MS_MAX));
    if (!ref) timer.unref();
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}

/** Resolves in the next round of the event loop, after pending I/O. */
export function nextRound(clock: Clock): Promise<void> {
  return new Promise(resolve => clock.setImmediate(resolve));
}

const resolved = Promise.resolve();

/** Runs `callback` as a microtask. Replaces `queueMicrotask`, which jest's and sinon's fake timers hold back. */
export function defer(callback: () => void): void {
  void resolved.then(callback);
}
