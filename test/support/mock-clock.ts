/** kvorum ignores fake timers. A unit test that needs to control time asks for them explicitly. */
import type { TestContext } from 'node:test';
import type { Clock, Timer } from '../../src/runtime/clock.js';
import { realClock } from '../../src/runtime/real-clock.js';

const globalClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  random: () => Math.random(),
  setTimeout: (callback, delayMs) => timerOf(setTimeout(callback, delayMs), clearTimeout),
  setInterval: (callback, intervalMs) => timerOf(setInterval(callback, intervalMs), clearInterval),
  setImmediate: callback => void setImmediate(callback),
};

/** Makes `realClock` use the globals until the test ends, so that `t.mock.timers` and `t.mock.method` affect it. */
export function followGlobalTimers(t: TestContext): void {
  const saved = { ...realClock };
  Object.assign(realClock, globalClock);
  t.after(() => Object.assign(realClock, saved));
}

/** The mock timers of Node 20 have no `close`. */
function timerOf(handle: NodeJS.Timeout, clear: (handle: NodeJS.Timeout) => void): Timer {
  const timer: Timer = {
    ref: () => {
      handle.ref();
      return timer;
    },
    unref: () => {
      handle.unref();
      return timer;
    },
    refresh: () => {
      handle.refresh();
      return timer;
    },
    close: () => clear(handle),
  };
  return timer;
}
