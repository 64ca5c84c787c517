/**
 * Records the results of one phase: latencies of successful requests, errors by text, a timeline, and gaps. A failed
 * request adds to neither throughput nor latency. Reads no clock.
 */
import { Histogram } from './histogram.js';

/** The results per interval, as parallel arrays. A result belongs to the interval in which it arrived. */
export interface Timeline {
  readonly intervalMs: number;
  readonly succeeded: readonly number[];
  readonly failed: readonly number[];
  /** 0 for an interval without a success. */
  readonly p50Ms: readonly number[];
  readonly p99Ms: readonly number[];
}

/** A period in which no request succeeded. */
export interface Gap {
  /** Milliseconds since the start of the phase. */
  readonly atMs: number;
  readonly durationMs: number;
}

export interface LoadError {
  /** The gRPC status. A broken connection counts as 14 (Unavailable), as in gRPC clients. */
  readonly status: number;
  readonly message: string;
  readonly count: number;
}

const INTERVAL_MS = 100;
const MIN_GAP_MS = 250;
/** At a low rate, a period without a success is a gap only if it spans this many scheduled requests. */
const MIN_GAP_REQUESTS = 3;
/** Messages may contain ids or addresses, so their number is bounded. */
const MAX_MESSAGES = 20;
const OTHER_MESSAGES = '(other messages)';

export class Recorder {
  readonly histogram = new Histogram();
  readonly #fromMs: number;
  readonly #minGapMs: number;
  readonly #errors = new Map<string, { status: number; message: string; count: number }>();
  readonly #gaps: Gap[] = [];
  readonly #timeline: Record<Exclude<keyof Timeline, 'intervalMs'>, number[]> = {
    succeeded: [],
    failed: [],
    p50Ms: [],
    p99Ms: [],
  };
  readonly #interval = new Histogram();
  #intervalFailed = 0;
  #intervalEndMs: number;
  #lastSuccessMs: number;
  #succeeded = 0;
  #failed = 0;

  /** `rate` is the scheduled number of requests per second, if there is one. */
  constructor(fromMs: number, rate?: number) {
    this.#fromMs = fromMs;
    this.#minGapMs = Math.max(MIN_GAP_MS, (MIN_GAP_REQUESTS * 1000) / (rate ?? Infinity));
    this.#intervalEndMs = fromMs + INTERVAL_MS;
    this.#lastSuccessMs = fromMs;
  }

  get succeeded(): number {
    return this.#succeeded;
  }

  get failed(): number {
    return this.#failed;
  }

  /** The time of the last success, or of the start if there was none. */
  get lastSuccessMs(): number {
    return this.#lastSuccessMs;
  }

  /** Records a success whose latency counts from `startMs`. */
  succeed(startMs: number, nowMs: number): void {
    if (nowMs >= this.#intervalEndMs) this.#advance(nowMs);
    this.#endGap(nowMs);
    this.#lastSuccessMs = Math.max(this.#lastSuccessMs, nowMs);
    this.#succeeded++;
    const latencyMs = Math.max(0, nowMs - startMs);
    this.histogram.record(latencyMs);
    this.#interval.record(latencyMs);
  }

  fail(status: number, message: string, nowMs: number): void {
    this.#advance(nowMs);
    this.#failed++;
    this.#intervalFailed++;
    const isListed = this.#errors.size < MAX_MESSAGES || this.#errors.has(`${status} ${message}`);
    const listed = isListed ? message : OTHER_MESSAGES;
    const error = this.#errors.get(`${status} ${listed}`) ?? { status, message: listed, count: 0 };
    error.count++;
    this.#errors.set(`${status} ${listed}`, error);
  }

  /** Returns the intervals that have ended by `nowMs`. */
  timeline(nowMs: number): Timeline {
    this.#advance(nowMs);
    return { intervalMs: INTERVAL_MS, ...this.#timeline };
  }

  /**
   * Ends the recording. The timeline includes the last, incomplete interval unless it is empty. The last gap ends at
   * `offeredUntilMs`, because a healthy server also completes nothing while the phase only waits for lost requests.
   */
  finish(nowMs: number, offeredUntilMs = nowMs): { errors: LoadError[]; gaps: Gap[]; timeline: Timeline } {
    this.#endGap(offeredUntilMs);
    this.#advance(nowMs);
    if (this.#interval.count + this.#intervalFailed > 0) this.#advance(this.#intervalEndMs);
    return { errors: mergeErrors([...this.#errors.values()]), gaps: this.#gaps, timeline: this.timeline(nowMs) };
  }

  #endGap(nowMs: number): void {
    const durationMs = nowMs - this.#lastSuccessMs;
    if (durationMs >= this.#minGapMs) this.#gaps.push({ atMs: this.#lastSuccessMs - this.#fromMs, durationMs });
  }

  #advance(nowMs: number): void {
    for (; nowMs >= this.#intervalEndMs; this.#intervalEndMs += INTERVAL_MS) {
      this.#timeline.succeeded.push(this.#interval.count);
      this.#timeline.failed.push(this.#intervalFailed);
      this.#timeline.p50Ms.push(this.#interval.quantile(0.5));
      this.#timeline.p99Ms.push(this.#interval.quantile(0.99));
      this.#interval.reset();
      this.#intervalFailed = 0;
    }
  }
}

/** Adds up errors with the same status and message. The most frequent one comes first. */
export function mergeErrors(errors: readonly LoadError[]): LoadError[] {
  const merged = new Map<string, LoadError>();
  for (const { status, message, count } of errors) {
    const key = `${status} ${message}`;
    merged.set(key, { status, message, count: count + (merged.get(key)?.count ?? 0) });
  }
  return [...merged.values()].sort((left, right) => right.count - left.count);
}
