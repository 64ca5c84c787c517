/** Detects a burst of writes. Batching only adds latency to occasional writes. */

/** A gap of this length ends a burst. */
const GAP_MS = 10;

export class BurstDetector {
  readonly #writesMin: number;
  #writes = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(writesMin = 32) {
    this.#writesMin = writesMin;
  }

  /** Counts an append of the turn that began at `nowMs`. */
  appended(nowMs: number): void {
    this.#writes = nowMs - this.#lastMs < GAP_MS ? this.#writes + 1 : 1;
    this.#lastMs = nowMs;
  }

  /** Whether the last append was part of a burst. */
  get isInBurst(): boolean {
    return this.#writes >= this.#writesMin;
  }
}
