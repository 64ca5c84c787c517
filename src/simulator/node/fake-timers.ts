/**
 * Makes a scenario bypass fake timers that were installed before the simulation.
 *
 * A fake creates no Timeout that timers.ts could take over, so its callbacks would never run. The scenario's
 * calls go to Node's functions instead. All other code keeps the fakes.
 */
import timers from 'node:timers';
import timersPromises from 'node:timers/promises';
import { promisify } from 'node:util';
import { defer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { currentRun } from './context.js';
import type { AnyFunction, Patches } from './patches.js';
import { timeoutSignal } from './timer-functions.js';

interface TimerOptions {
  readonly signal?: AbortSignal;
}

// Saved here, because real-io.ts redirects the methods.
const clock = { ...realClock };

/** Fakes replace the methods of the scheduler, not those of its class. On Bun it has no class. */
const { scheduler } = timersPromises;
const schedulerClass: object = Object.getPrototypeOf(scheduler);
const schedulerMethods = ('wait' in schedulerClass ? schedulerClass : scheduler) as {
  wait: AnyFunction;
  yield: AnyFunction;
};
const wait = schedulerMethods.wait.bind(scheduler) as (delayMs: number, options?: TimerOptions) => Promise<void>;
const nextImmediate = schedulerMethods.yield.bind(scheduler) as () => Promise<void>;

const clear = (timer?: Partial<{ close(): void }> | null): void => timer?.close?.();

/** Node's node:timers. The equivalents below serve if fakes were installed even before this module was loaded. */
export const NODE_TIMERS = unlessFaked(timers, {
  setTimeout: (callback: AnyFunction, delayMs: number, ...args: unknown[]) =>
    clock.setTimeout(() => callback(...args), delayMs),
  setInterval: (callback: AnyFunction, delayMs: number, ...args: unknown[]) =>
    clock.setInterval(() => callback(...args), delayMs),
  setImmediate(callback: AnyFunction, ...args: unknown[]) {
    let pending: AnyFunction | undefined = callback;
    clock.setImmediate(() => pending?.(...args));
    const close = (): void => {
      pending = undefined;
    };
    const immediate: object = { close, ref: () => immediate, unref: () => immediate, hasRef: () => true };
    return immediate;
  },
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
});

/** Node's node:timers/promises, with equivalents as for {@link NODE_TIMERS}. */
export const NODE_TIMERS_PROMISES = unlessFaked(timersPromises, {
  setTimeout: (delayMs: number, value: unknown, options?: TimerOptions) => wait(delayMs, options).then(() => value),
  async setImmediate(value: unknown, options?: TimerOptions) {
    await (options?.signal?.aborted ? wait(0, options) : nextImmediate());
    return value;
  },
  async *setInterval(delayMs: number, value: unknown, options?: TimerOptions) {
    for (;;) yield wait(delayMs, options).then(() => value);
  },
});

/** Redirects a scenario's calls of every timer function that is faked now. */
export function bypassFakeTimers(patches: Patches): void {
  const bypass = (target: object, key: string, real: AnyFunction, promisified?: AnyFunction): void => {
    if (!isFaked(target, key)) return;
    const get = (fake: AnyFunction, property: string | symbol): unknown =>
      property === promisify.custom && currentRun() !== undefined ? promisified : Reflect.get(fake, property);
    patches.redirect(target, key, ({ args }) => real(...args), isReplaceable(Reflect.get(target, key)) ? { get } : {});
  };
  if (isFaked(globalThis, 'setTimeout') || isFaked(timers, 'setTimeout')) {
    patches.redirect(AbortSignal, 'timeout', ({ args }) => timeoutSignal(clock, args[0] as number));
  }
  for (const [key, real] of Object.entries(NODE_TIMERS)) {
    for (const target of [globalThis, timers]) bypass(target, key, real, NODE_TIMERS_PROMISES[key]);
  }
  for (const [key, real] of Object.entries(NODE_TIMERS_PROMISES)) bypass(timersPromises, key, real);
  bypass(scheduler, 'wait', wait as AnyFunction);
  bypass(scheduler, 'yield', nextImmediate);
  const soon = (callback: unknown, ...args: unknown[]): void => defer(() => (callback as AnyFunction)(...args));
  // Even if it is not faked: before Node.js 24, the error of a microtask has lost its async context when it is
  // reported.
  patches.redirect(globalThis, 'queueMicrotask', ({ args }) => soon(args[0]));
  bypass(process, 'nextTick', soon);
}

/**
 * Recognizes the functions of @sinonjs/fake-timers (also in jest and vitest), of node:test and of jest's legacy
 * mode.
 */
function isFaked(target: object, key: string): boolean {
  const value: unknown = Reflect.get(target, key);
  return typeof value === 'function' && (value.name !== key || 'clock' in value);
}

/** A proxy must not report another value for a constant property. */
function isReplaceable(fake: AnyFunction): boolean {
  const { configurable, writable } = Object.getOwnPropertyDescriptor(fake, promisify.custom) ?? {};
  return configurable !== false || writable !== false;
}

function unlessFaked(module: object, equivalents: Record<string, (...args: never[]) => unknown>) {
  const entries = Object.entries(equivalents).map(([key, equivalent]) => [
    key,
    isFaked(module, key) ? equivalent : Reflect.get(module, key),
  ]);
  return Object.fromEntries(entries) as Readonly<Record<string, AnyFunction>>;
}
