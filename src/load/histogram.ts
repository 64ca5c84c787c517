/**
 * A log-linear latency histogram with a precision of about 1.6%. Recording a value is an array increment. Values are in
 * microseconds: 64 linear buckets, followed by 64 buckets per power of two.
 */
const LINEAR_BITS = 6;
const LINEAR_BUCKETS = 1 << LINEAR_BITS;
const BUCKET_COUNT = LINEAR_BUCKETS * (32 - LINEAR_BITS);
const MAX_MICROS = 2 ** 31 - 1;

export class Histogram {
  readonly #counts = new Float64Array(BUCKET_COUNT);
  #count = 0;
  #sum = 0;
  #max = 0;

  /** Records a latency in milliseconds, `times` times. */
  record(latencyMs: number, times = 1): void {
    const micros = Math.min(Math.round(latencyMs * 1000), MAX_MICROS);
    this.#counts[bucketOf(micros)]! += times;
    this.#count += times;
    this.#sum += micros * times;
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

  /** Returns the counts in ranges that end at 1, 2 and 5 times a power of ten, from the lowest value to the highest. */
  buckets(): LatencyBucket[] {
    const buckets: LatencyBucket[] = [];
    let [bucket, cumulative] = [0, 0];
    for (let step = 0; cumulative < this.#count; step++) {
      const upToMicros = [1, 2, 5][step % 3]! * 10 ** (2 + Math.floor(step / 3));
      let count = 0;
      for (; bucket < BUCKET_COUNT && bucket <= bucketOf(Math.min(upToMicros, MAX_MICROS)); bucket++) {
        count += this.#counts[bucket]!;
      }
      cumulative += count;
      if (cumulative > 0) buckets.push({ upToMs: upToMicros / 1000, count });
    }
    return buckets;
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

/** The number of latencies up to `upToMs` and above the previous bucket's bound. */
export interface LatencyBucket {
  readonly upToMs: number;
  readonly count: number;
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
