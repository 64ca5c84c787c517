/** Tells a stream of writes from a few, which gain nothing by waiting for each other. */

/** A pause of this length ends a streak. */
const pauseMs = 10;

export class Streak {
  readonly #writesMin: number;
  #writes = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(writesMin = 32) {
    this.#writesMin = writesMin;
  }

  /** The turn that began at `nowMs` has appended entries. */
  appended(nowMs: number): void {
    this.#writes = nowMs - this.#lastMs < pauseMs ? this.#writes + 1 : 1;
    this.#lastMs = nowMs;
  }

  /** Whether the last append was one of many in a row. */
  get isLong(): boolean {
    return this.#writes >= this.#writesMin;
  }
}
