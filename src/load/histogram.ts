/**
 * A log-linear latency histogram with a precision of about 1.6%. Recording a value is an array increment. Values are in
 * microseconds: 64 linear buckets, followed by 64 buckets per power of two.
 */
const LINEAR_BITS = 6;
const LINEAR_BUCKETS = 1 << LINEAR_BITS;
const BUCKET_COUNT = LINEAR_BUCKETS * (32 - LINEAR_BITS);

export class Histogram {
  readonly #counts = new Uint32Array(BUCKET_COUNT);
  #count = 0;
  #sum = 0;
  #max = 0;

  /** Records one latency in milliseconds. */
  record(latencyMs: number): void {
    const micros = Math.min(Math.round(latencyMs * 1000), 2 ** 31 - 1);
    this.#counts[bucketOf(micros)]!++;
    this.#count++;
    this.#sum += micros;
    if (micros > this.#max) this.#max = micros;
  }

  reset(): void {
    this.#counts.fill(0);
    this.#count = 0;
    this.#sum = 0;
    this.#max = 0;
  }

  get count(): number {
    return this.#count;
  }

  /** Returns the latency quantile in milliseconds, such as p99 for 0.99. Returns 0 if the histogram is empty. */
  quantile(fraction: number): number {
    const rank = Math.ceil(fraction * this.#count);
    let cumulative = 0;
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++) {
      cumulative += this.#counts[bucket]!;
      if (cumulative >= rank && cumulative > 0) return Math.min(upperBoundOf(bucket), this.#max) / 1000;
    }
    return 0;
  }

  summary(): LatencySummary {
    return {
      mean: this.#count === 0 ? 0 : this.#sum / this.#count / 1000,
      p50: this.quantile(0.5),
      p90: this.quantile(0.9),
      p99: this.quantile(0.99),
      p999: this.quantile(0.999),
      max: this.#max / 1000,
    };
  }
}

/** Latency statistics in milliseconds. */
export interface LatencySummary {
  readonly mean: number;
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

function bucketOf(micros: number): number {
  if (micros < LINEAR_BUCKETS) return micros;
  const shift = 31 - Math.clz32(micros) - LINEAR_BITS;
  return LINEAR_BUCKETS * (shift + 1) + ((micros >>> shift) - LINEAR_BUCKETS);
}

function upperBoundOf(bucket: number): number {
  if (bucket < LINEAR_BUCKETS) return bucket;
  const shift = Math.floor(bucket / LINEAR_BUCKETS) - 1;
  return ((bucket % LINEAR_BUCKETS) + LINEAR_BUCKETS + 1) * 2 ** shift - 1;
}
