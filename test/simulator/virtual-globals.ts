/** Virtual time for kvorum's own runs. They are synchronous, so they need none of the async context of `simulate`. */
import type { VirtualTime } from '../../src/simulator/time.js';

/** Runs `work` while the globals that members read follow `time`. */
export function withVirtualGlobals<Result>({ clock }: VirtualTime, work: () => Result): Result {
  const real = { performance, now: Date.now, random: Math.random };
  setPerformance({ now: clock.nowMs });
  Date.now = clock.wallMs;
  Math.random = clock.random;
  try {
    return work();
  } finally {
    setPerformance(real.performance);
    Date.now = real.now;
    Math.random = real.random;
  }
}

/** Replaces Node's getter only once, because each new definition makes V8 recompile the code that reads the global. */
function setPerformance(value: object): void {
  if (Object.getOwnPropertyDescriptor(globalThis, 'performance')?.writable)
    Object.assign(globalThis, { performance: value });
  else Object.defineProperty(globalThis, 'performance', { value, configurable: true, writable: true });
}
