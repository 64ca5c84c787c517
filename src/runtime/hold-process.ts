/**
 * Keeps the process alive while a caller waits. Node has no handle for a pending promise, so one timer represents all
 * of them and is ref'd while there are any. Sockets and other timers can then stay unreferenced.
 */
import { TIMER_MS_MAX, type Timer } from './clock.js';
import { keepNodeTicksRunning } from './next-tick.js';
import { realClock } from './real-clock.js';

let holdCount = 0;
let handle: Timer | undefined;

/** Keeps the process alive until `releaseProcess` has been called as many times. */
export function holdProcess(): void {
  keepNodeTicksRunning();
  holdCount += 1;
  if (holdCount > 1) return;
  handle ??= realClock.setInterval(() => {}, TIMER_MS_MAX);
  handle.ref();
}

export function releaseProcess(): void {
  holdCount -= 1;
  if (holdCount === 0) handle?.unref();
}

/** Returns `work`, and keeps the process alive until it settles. */
export async function keepAliveUntil<Value>(work: Promise<Value>): Promise<Value> {
  holdProcess();
  try {
    return await work;
  } finally {
    releaseProcess();
  }
}
