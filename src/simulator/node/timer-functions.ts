/**
 * Moves a scenario's timers onto virtual time where timers.ts cannot take them over, because async_hooks does not
 * report them: all timers on Bun, and those of `AbortSignal.timeout` on Deno. The functions are redirected instead, so a
 * reference that was saved before the simulation stays real.
 */
import { AsyncResource, createHook } from 'node:async_hooks';
import timers from 'node:timers';
import timersPromises from 'node:timers/promises';
import { type Clock, sleep, TIMER_MS_MAX } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import type { AnyFunction, Patches, Redirect } from './patches.js';

type Timer = ReturnType<Clock['setTimeout']>;

/** An immediate takes this long, so that a polling loop cannot stop time. */
const IMMEDIATE_MS = 1;

/** Whether async_hooks reports the runtime's timers. */
export const REPORTS_TIMERS = reportsTimeout(() => realClock.setTimeout(() => {}, 1).close());
const REPORTS_SIGNAL_TIMERS = reportsTimeout(() => AbortSignal.timeout(1));

const virtualTimers = new WeakSet<object>();

/** Redirects the timer functions whose timers the runtime does not report. */
export function redirectUnreportedTimers(patches: Patches): void {
  if (!REPORTS_SIGNAL_TIMERS) {
    patches.redirect(AbortSignal, 'timeout', ({ run, args }) => timeoutSignal(run.time.clock, toDelayMs(args[0])));
  }
  if (REPORTS_TIMERS) return;
  for (const [key, redirect] of Object.entries(CALLBACK_TIMERS)) {
    for (const target of [globalThis, timers]) patches.redirect(target, key, redirect);
  }
  for (const [key, redirect] of Object.entries(PROMISE_TIMERS)) patches.redirect(timersPromises, key, redirect);
}

/** Returns the equivalent of `AbortSignal.timeout(delayMs)` on `clock`. */
export function timeoutSignal(clock: Clock, delayMs: number): AbortSignal {
  const controller = new AbortController();
  const abort = (): void =>
    controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
  clock.setTimeout(abort, delayMs);
  return controller.signal;
}

const clear: Redirect = ({ args: [timer], original }) =>
  virtualTimers.has(timer as object) ? (timer as Timer).close() : original(timer);

const CALLBACK_TIMERS: Readonly<Record<string, Redirect>> = {
  setTimeout: ({ run, args: [callback, delay, ...args] }) =>
    track(run.time.clock.setTimeout(bindCallback(callback, args), toDelayMs(delay))),
  setInterval: ({ run, args: [callback, delay, ...args] }) =>
    track(run.time.clock.setInterval(bindCallback(callback, args), toDelayMs(delay))),
  setImmediate: ({ run, args: [callback, ...args] }) =>
    track(run.time.clock.setTimeout(bindCallback(callback, args), IMMEDIATE_MS)),
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
};

const PROMISE_TIMERS: Readonly<Record<string, Redirect>> = {
  setTimeout: ({ run, args: [delay, value, options] }) => wait(run.time.clock, delay, value, options),
  setImmediate: ({ run, args: [value, options] }) => wait(run.time.clock, IMMEDIATE_MS, value, options),
  async *setInterval({ run, args: [delay, value, options] }) {
    for (;;) yield await wait(run.time.clock, delay, value, options);
  },
};

/** Resolves to `value` after the delay. Rejects as node:timers/promises does if the options' signal is aborted. */
async function wait(clock: Clock, delay: unknown, value: unknown, options: unknown): Promise<unknown> {
  try {
    await sleep(clock, toDelayMs(delay), { signal: (options as { signal?: AbortSignal } | undefined)?.signal });
    return value;
  } catch (cause) {
    throw Object.assign(new Error('The operation was aborted', { cause }), { name: 'AbortError', code: 'ABORT_ERR' });
  }
}

function track(timer: Timer): Timer {
  virtualTimers.add(timer);
  return timer;
}

/** Carries the caller's AsyncLocalStorage values to the callback. */
function bindCallback(callback: unknown, args: unknown[]): () => void {
  return AsyncResource.bind(() => void (callback as AnyFunction)(...args), 'KvorumTimeout');
}

/** Coerces a delay as `setTimeout` does. */
function toDelayMs(delay: unknown): number {
  const delayMs = Number(delay);
  return delayMs >= 1 && delayMs <= TIMER_MS_MAX ? Math.trunc(delayMs) : 1;
}

function reportsTimeout(createTimer: () => unknown): boolean {
  let isReported = false;
  const hook = createHook({
    init(_id, type) {
      isReported ||= type === 'Timeout';
    },
  }).enable();
  createTimer();
  hook.disable();
  return isReported;
}
