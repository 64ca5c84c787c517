/** Virtual time for the tests of single parts of the client. */
import { type Clock, nextRound } from '../../src/runtime/clock.js';
import { realClock } from '../../src/runtime/real-clock.js';
import { VirtualTime } from '../../src/simulator/time.js';

/** Returns a clock, and the function that runs its timers and the promises that they settle. */
export function createVirtualClock(): { clock: Clock; advance(durationMs: number): Promise<void> } {
  const time = new VirtualTime(1);
  return {
    clock: time.clock,
    async advance(durationMs) {
      const endMs = time.nowMs + durationMs;
      for (await nextRound(realClock); time.dueMs <= endMs; await nextRound(realClock)) {
        time.nowMs = time.dueMs;
        time.next();
      }
      time.nowMs = endMs;
    },
  };
}
