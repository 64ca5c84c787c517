/** Detects a burst of writes. Batching only adds latency to occasional writes. */

export class BurstDetector {
  readonly #writesMin: number;
  readonly #gapMs: number;
  #writes = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  /** A burst begins with `writesMin` writes, and ends with a gap of `gapMs`. */
  constructor(writesMin = 32, gapMs = 10) {
    this.#gapMs = gapMs;
    this.#writesMin = writesMin;
  }

  /** Counts an append of the turn that began at `nowMs`. */
  appended(nowMs: number): void {
    this.#writes = nowMs - this.#lastMs < this.#gapMs ? this.#writes + 1 : 1;
    this.#lastMs = nowMs;
  }

  /** Starts counting again. */
  end(): void {
    this.#writes = 0;
  }

  /** Whether an append at `nowMs` would continue a burst. */
  continuesAt(nowMs: number): boolean {
    return this.isInBurst && nowMs - this.#lastMs < this.#gapMs;
  }

  /** Whether the last append was part of a burst. */
  get isInBurst(): boolean {
    return this.#writes >= this.#writesMin;
  }
}
