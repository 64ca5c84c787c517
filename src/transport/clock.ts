/**
 * One clock for all threads of the process: performance.now() counts from the start of each thread, the process's
 * uptime from one moment. Threads that hand each other a time use this one.
 */
import { realClock } from '../runtime/real-clock.js';

/**
 * Time that passes between the two readings makes the difference too small, so the largest of several is the most
 * exact.
 */
const samples = 8;

/** The offset from this thread's performance.now() to the shared clock, in milliseconds. */
export const sharedClockOffsetMs = Math.max(...Array.from({ length: samples }, differenceMs));

function differenceMs(): number {
  // Not process.hrtime, which fake timers replace.
  const processMs = process.uptime() * 1_000;
  return processMs - realClock.nowMs();
}

/** Monotonic milliseconds, the same in every thread of this process. */
export function sharedClockMs(): number {
  return sharedClockOffsetMs + realClock.nowMs();
}
