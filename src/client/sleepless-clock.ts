/**
 * A clock for what runs out elsewhere: it never goes back, and it goes on while this machine sleeps.
 *
 *     monotonic clock   ----------|zzz|------     stands still in a sleep
 *     wall clock        ----------------------    goes on, but may be set
 *
 * Whatever the wall clock has gained on the monotonic one counts as time that has passed: after a sleep it has, and when
 * it was only set, what runs out is taken as run out too early, never too late.
 */
import type { Clock } from '../runtime/clock.js';

/** What the wall clock may gain between two looks without a sleep: it is being corrected bit by bit. */
const driftMsMax = 100;

export class SleeplessClock {
  readonly #clock: Clock;
  /** How far the wall clock was ahead at the last look. */
  #aheadMs: number;
  #sleptMs = 0;
  #hasSlept = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#aheadMs = clock.wallMs() - clock.nowMs();
  }

  /** Milliseconds since some moment. */
  nowMs(): number {
    const monotonicMs = this.#clock.nowMs();
    const aheadMs = this.#clock.wallMs() - monotonicMs;
    const gainedMs = aheadMs - this.#aheadMs;
    this.#aheadMs = aheadMs;
    if (gainedMs > driftMsMax) {
      this.#sleptMs += gainedMs;
      this.#hasSlept = true;
    }
    return monotonicMs + this.#sleptMs;
  }

  /** Whether there was a sleep since this was asked last. */
  hasSlept(): boolean {
    this.nowMs();
    const hasSlept = this.#hasSlept;
    this.#hasSlept = false;
    return hasSlept;
  }
}
