/**
 * Estimates the duration of a WAL fsync, from which a member decides whether its disk is slow.
 *
 * The estimate is the shortest of the last few fsyncs. A stall, or a thread that waited for a CPU, therefore does not
 * make a fast disk look slow, and one fast fsync ends the rules for slow disks.
 */

const SAMPLES = 4;
/** The fixed delays of the batching policies cover shorter fsyncs. */
const SLOW_MS_MIN = 2;
/** Keeps the delays that derive from the estimate short, also with an injected delay of seconds. */
const SLOW_MS_MAX = 30;
/** The throughput of a modest SSD. Batching cannot save the part of an fsync that transfers the record. */
const BYTES_PER_MS = 200_000;
const STEP_SCALE_MAX = 8;

export class SyncTimer {
  /** The estimate in milliseconds if the disk is slow, and otherwise 0. */
  slowMs = 0;
  readonly #samplesMs = new Float64Array(SAMPLES);
  #next = 0;

  get isSlow(): boolean {
    return this.slowMs > 0;
  }

  /** The factor by which background work enlarges steps that each end with an fsync. It is 1 on a fast disk. */
  get stepScale(): number {
    return this.isSlow ? Math.min(STEP_SCALE_MAX, Math.floor(this.slowMs / SLOW_MS_MIN)) : 1;
  }

  /** Records that the fsync of a WAL record of `bytes` took `syncMs`. */
  record(bytes: number, syncMs: number): void {
    this.#samplesMs[this.#next] = syncMs - bytes / BYTES_PER_MS;
    this.#next = (this.#next + 1) % SAMPLES;
    let shortestMs = SLOW_MS_MAX;
    for (let at = 0; at < SAMPLES; at += 1) shortestMs = Math.min(shortestMs, this.#samplesMs[at]!);
    this.slowMs = shortestMs < SLOW_MS_MIN ? 0 : shortestMs;
  }
}
