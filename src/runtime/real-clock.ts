/**
 * Node's own timers and clocks, whether fake timers are installed before or after this module is loaded.
 *
 * Fakes that come later do not matter, because the functions are saved here. Fakes that came earlier have replaced the
 * globals and the exports of node:timers, and node:test offers no way back to the originals. In that case the timers
 * are built from parts of Node that no fake replaces.
 */
import { performance } from 'node:perf_hooks';
import timers from 'node:timers';
import { scheduler } from 'node:timers/promises';
import { KvorumError } from '../base/errors.js';
import type { Clock, Timer } from './clock.js';

type Timers = Pick<Clock, 'setTimeout' | 'setInterval' | 'setImmediate'>;

/** Node's class of timers, which it does not export. */
type TimeoutClass = new (
  callback: () => void,
  delayMs: number,
  args: undefined,
  repeats: boolean,
  isRefed: boolean,
) => NodeJS.Timeout;

/** The clock of the machine. */
export const realClock: Clock = {
  // A spy on `performance.now` is an own property, which leaves the prototype as it is. Bun has only the own property.
  nowMs: ((Object.getPrototypeOf(performance) as Partial<typeof performance>).now ?? performance.now).bind(performance),
  wallMs: builtIn(Date.now, 'Date.now'),
  random: builtIn(globalThis.Math.random, 'Math.random'),
  ...(areNodeTimersIntact() ? savedTimers() : rebuiltTimers()),
};

/** Returns `current` if it is V8's function, otherwise the function at `path` in a new realm. */
function builtIn(current: () => number, path: string): () => number {
  const isNative = /^function \w+\(\) \{\s*\[native code\]/.test(Function.prototype.toString.call(current));
  return isNative ? current : process.getBuiltinModule('node:vm').runInNewContext(path);
}

/** Returns false while fake timers have replaced the exports of node:timers. */
export function areNodeTimersIntact(): boolean {
  const names = ['setTimeout', 'setInterval', 'setImmediate'] as const;
  return names.every(name => timers[name].name === name && !('clock' in timers[name]));
}

function savedTimers(): Timers {
  const { setTimeout, setInterval, setImmediate } = timers;
  return { setTimeout, setInterval, setImmediate };
}

function rebuiltTimers(): Timers {
  const Timeout = findTimeoutClass();
  const start = (callback: () => void, delayMs: number, repeats: boolean): Timer =>
    new Timeout(callback, delayMs, undefined, repeats, true).refresh();
  const nextRound = (Object.getPrototypeOf(scheduler) as typeof scheduler).yield.bind(scheduler);
  return {
    setTimeout: (callback, delayMs) => start(callback, delayMs, false),
    setInterval: (callback, intervalMs) => start(callback, intervalMs, true),
    setImmediate: callback => void nextRound().then(callback),
  };
}

/** A socket creates its idle timer without `setTimeout`. It opens nothing until it connects. */
function findTimeoutClass(): TimeoutClass {
  const { Socket } = process.getBuiltinModule('node:net');
  const socket = new Socket().setTimeout(1);
  const values = Object.getOwnPropertySymbols(socket).map(symbol => Reflect.get(socket, symbol));
  const timer: NodeJS.Timeout | undefined = values.find(value => value?.constructor?.name === 'Timeout');
  if (timer === undefined) {
    throw new KvorumError(
      'KVORUM_UNSUPPORTED_ENVIRONMENT',
      `cannot find the real timers of Node.js ${process.version} under fake timers; import kvorum before installing them`,
    );
  }
  return timer.close().constructor as TimeoutClass;
}
