/**
 * A monotonic clock shared by all threads. performance.now() has a different origin in each thread, while the process
 * uptime has only one. Use this clock for timestamps that cross threads.
 */
import { realClock } from '../runtime/real-clock.js';

/** A delay between the two readings makes the difference too small, so the largest of several samples is the best. */
const SAMPLES = 8;

/** The offset from this thread's performance.now() to the shared clock, in milliseconds. */
export const SHARED_CLOCK_OFFSET_MS = Math.max(...Array.from({ length: SAMPLES }, differenceMs));

function differenceMs(): number {
  // Not process.hrtime, which fake timers replace.
  const processMs = process.uptime() * 1_000;
  return processMs - realClock.nowMs();
}

/** Monotonic milliseconds, the same in every thread of this process. */
export function sharedClockMs(): number {
  return SHARED_CLOCK_OFFSET_MS + realClock.nowMs();
}
