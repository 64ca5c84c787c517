/**
 * A token bucket: allows a burst of events, then a fixed rate, plus any tokens earned by other events.
 *
 *     left += elapsed * perSecond, capped at burst; earned tokens are used first
 */
export class TokenBucket {
  readonly #burst: number;
  readonly #perMs: number;
  readonly #clock: () => number;
  #left: number;
  #earned = 0;
  #filledMs: number;

  /** `clock` returns monotonic milliseconds. It is only read when the bucket is empty. */
  constructor(burst: number, perSecond: number, clock: () => number) {
    this.#burst = burst;
    this.#perMs = perSecond / 1_000;
    this.#clock = clock;
    this.#left = burst;
    this.#filledMs = clock();
  }

  /** Takes one token. Returns false if none is left. */
  tryTake(): boolean {
    if (this.#earned > 0) {
      this.#earned -= 1;
      return true;
    }
    if (this.#left < 1) this.#fill();
    if (this.#left < 1) return false;
    this.#left -= 1;
    return true;
  }

  /** Adds earned tokens. They are not capped and do not expire. */
  earn(events: number): void {
    this.#earned += events;
  }

  #fill(): void {
    const nowMs = this.#clock();
    this.#left = Math.min(this.#burst, this.#left + (nowMs - this.#filledMs) * this.#perMs);
    this.#filledMs = nowMs;
  }
}
