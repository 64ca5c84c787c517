/**
 * A monotonic clock that keeps counting while the machine is suspended, for deadlines that a server enforces.
 *
 *     monotonic clock   ----------|zzz|------     stops during a suspension
 *     wall clock        ----------------------    keeps running, but may be adjusted
 *
 * Time that the wall clock gains on the monotonic clock counts as elapsed. After a suspension, that is correct. If the
 * wall clock was only set forward, deadlines expire too early, but never too late.
 */
import type { Clock } from '../../runtime/clock.js';

/** The largest gain of the wall clock between two readings that counts as gradual adjustment, not as a suspension. */
const DRIFT_MAX_MS = 100;

export class SuspendAwareClock {
  readonly #clock: Clock;
  /** Wall time minus monotonic time at the last reading. */
  #offsetMs: number;
  #skippedMs = 0;
  #wasSuspended = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#offsetMs = clock.wallMs() - clock.nowMs();
  }

  /** Returns the milliseconds since an arbitrary origin. */
  nowMs(): number {
    const monotonicMs = this.#clock.nowMs();
    const offsetMs = this.#clock.wallMs() - monotonicMs;
    const gainedMs = offsetMs - this.#offsetMs;
    this.#offsetMs = offsetMs;
    if (gainedMs > DRIFT_MAX_MS) {
      this.#skippedMs += gainedMs;
      this.#wasSuspended = true;
    }
    return monotonicMs + this.#skippedMs;
  }

  /** Moves the clock forward. */
  advance(durationMs: number): void {
    this.#skippedMs += durationMs;
  }

  /** Returns true if the machine was suspended since the previous call. */
  consumeSuspended(): boolean {
    this.nowMs();
    const wasSuspended = this.#wasSuspended;
    this.#wasSuspended = false;
    return wasSuspended;
  }
}
