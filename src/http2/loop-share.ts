/**
 * Limits the share of the event loop that one connection's bulk uploads can use.
 *
 *     work 0.2 ms | sleep 0.6 ms | work 0.2 ms | sleep 0.6 ms | …       sleepRatio 3
 *
 * A client can upload useless data at full speed, for example a rejected body or messages that never complete. Without
 * a limit it would keep the event loop, the garbage collector and half of a small machine busy. Useful data is limited
 * by the log much earlier: a quarter of the loop handles 200 megabytes per second.
 *
 * Idle time counts as sleep.
 *
 * Socket buffers are outside V8's heap, and allocating many of them makes V8 run frequent full collections.
 */
import { assert } from '../base/assert.js';

/** Timer resolution. Shorter sleeps are accumulated. */
const SLEEP_MS_MIN = 1;

export class LoopShare {
  readonly #sleepRatio: number;
  #owedMs = 0;
  #endedMs = 0;

  /** The connection sleeps `sleepRatio` times as long as it works. */
  constructor(sleepRatio: number) {
    this.#sleepRatio = sleepRatio;
  }

  /** Records work between two monotonic timestamps. Returns the milliseconds to sleep, or 0 to continue. */
  recordWork(startedMs: number, endedMs: number): number {
    assert(startedMs >= this.#endedMs && endedMs >= startedMs, 'loop share: time must not go backward', {
      startedMs,
      endedMs,
    });
    this.#owedMs = Math.max(0, this.#owedMs - (startedMs - this.#endedMs)) + this.#sleepRatio * (endedMs - startedMs);
    this.#endedMs = endedMs;
    return this.#owedMs < SLEEP_MS_MIN ? 0 : this.#owedMs;
  }
}
