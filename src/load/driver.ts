/**
 * Runs the phases of a load, such as a warm-up and a measurement. Every kind of load is measured by this one method.
 *
 *     Schedule --available(), start()--> Load --succeed(), fail(), release()--> Recorder
 *
 * A phase begins and ends with nothing in flight, so every request that it sends is counted exactly once. At a fixed
 * rate, the requests that are still unsent at its end enter the latency histogram with the time that they have waited.
 */

import { createDeferred, type Deferred } from '../runtime/deferred.js';
import { GrpcCode } from '../wire/errors.js';
import { Histogram, type LatencyBucket, type LatencySummary } from './histogram.js';
import { type Gap, type LoadError, Recorder, type Timeline } from './recorder.js';
import { type Extent, Schedule } from './schedule.js';

/** Open connections that send one kind of request. */
export interface Load {
  readonly connections: number;
  /** Starts as many requests as the driver and the connections allow. */
  pump(nowMs: number): void;
  /** Fails every request in flight. */
  expire(status: number, message: string): void;
  close(): void;
}

export interface Phase extends Extent {
  /** Ends the phase early by returning true. */
  readonly isDone?: ((timeline: Timeline) => boolean) | undefined;
  /** At a fixed rate, ends the phase early once more requests than this are due and have not ended. */
  readonly maxBacklog?: number | undefined;
  /** Called once when the phase starts. */
  readonly watch?: ((readProgress: () => LoadProgress | undefined) => void) | undefined;
  /** Stops the phase, which rejects with the signal's reason when the requests in flight have ended. */
  readonly signal?: AbortSignal | undefined;
}

/** The results of a running phase so far. */
export interface LoadProgress {
  readonly elapsedMs: number;
  /** The completed fraction of the phase. */
  readonly share: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface PhaseResult {
  /** The start, in milliseconds since the start of the process. */
  readonly fromMs: number;
  /** The time until the end of the phase or the last success, whichever is later. */
  readonly seconds: number;
  /** The number of successful requests, or of events for watches. */
  readonly requests: number;
  readonly perSecond: number;
  /** The number of requests that were started, including the failed ones. */
  readonly started: number;
  /** The number of requests that were due at a fixed rate, but found no free slot before the end. */
  readonly unsent: number;
  /** At a fixed rate, the number of requests that were late or unsent because the limit in flight was reached. */
  readonly heldBack?: number;
  readonly latencyMs: LatencySummary;
  readonly histogram: readonly LatencyBucket[];
  readonly errors: readonly LoadError[];
  readonly gaps: readonly Gap[];
  readonly timeline: Timeline;
  readonly generator: {
    /** The fraction of the time in which the generator's event loop was busy. */
    readonly utilization: number;
    /** The p99 of the delay that the generator added at a fixed rate, because its timer ran late. */
    readonly lagMs: number;
  };
}

const TICK_MS = { openLoop: 1, closedLoop: 20 } as const;
/** Twice the time after which etcd fails a request with its default settings. */
export const RESPONSE_TIMEOUT_MS = 15_000;
/** Unsent requests are recorded in this many groups, because there may be billions. */
const UNSENT_GROUPS = 1_000;

export class Driver {
  /** The maximum number of requests in flight. */
  outstanding: number;
  /** `outstanding` may be lowered to this number before the first phase, if the server limits its streams. */
  readonly minOutstanding: number;
  readonly #failure = createDeferred();
  #schedule = new Schedule(0, { requests: 0 });
  #recorder = new Recorder(performance.now());
  readonly #lag = new Histogram();
  /** Set while a phase is running. */
  #ended: Deferred | undefined;
  /** The time at which the phase stopped starting requests. */
  #stoppedMs: number | undefined = 0;
  #inFlight = 0;
  #tickMs = 0;
  /** The last tick at which a request was due and every slot was taken. */
  #fullMs: number | undefined;
  #heldBack = 0;
  /** The last time at which a request ended, or none was in flight. */
  #activeMs = 0;

  constructor(outstanding: number, minOutstanding = outstanding) {
    this.outstanding = outstanding;
    this.minOutstanding = minOutstanding;
  }

  get recorder(): Recorder {
    return this.#recorder;
  }

  /** Returns the number of requests that may start now. */
  available(nowMs: number): number {
    if (this.#stoppedMs !== undefined) return 0;
    return Math.min(this.#schedule.pending(nowMs), this.outstanding - this.#inFlight);
  }

  /** Takes a slot for a request, and returns the time from which its latency counts. */
  start(nowMs: number): number {
    if (this.#inFlight++ === 0) this.#activeMs = nowMs;
    const startMs = this.#schedule.start(nowMs);
    // A request that was already due at the previous tick has waited for a slot until then, not for the generator.
    this.#lag.record(Math.max(0, nowMs - Math.max(startMs, this.#tickMs)));
    if (this.#fullMs !== undefined && startMs <= this.#fullMs) this.#heldBack++;
    return startMs;
  }

  /** Records the result of a request and frees its slot. */
  end(startMs: number, status: number, message: string, nowMs: number): void {
    if (status === GrpcCode.Ok) this.#recorder.succeed(startMs, nowMs);
    else this.#recorder.fail(status, message, nowMs);
    this.release(nowMs);
  }

  /** Frees a slot without recording a result. */
  release(nowMs: number): void {
    this.#activeMs = nowMs;
    if (--this.#inFlight === 0) this.#check(nowMs);
  }

  /** Fails the requests that wait for a connection, as a gRPC client does when no endpoint is reachable. */
  rejectPending(message: string, nowMs: number): void {
    for (let left = this.available(nowMs); left > 0; left--) {
      this.end(this.start(nowMs), GrpcCode.Unavailable, message, nowMs);
    }
    if (nowMs - this.#recorder.lastSuccessMs > RESPONSE_TIMEOUT_MS && this.#schedule.untilMs === Infinity) {
      this.#schedule.stop(nowMs);
    }
  }

  /** Makes the current and all later phases reject, because the server's responses are wrong. */
  abort(error: Error): void {
    this.#failure.reject(error);
  }

  /** Starts no more requests in the current phase, not even overdue ones. */
  stop(): void {
    this.#stoppedMs ??= performance.now();
    this.#schedule.stop(this.#stoppedMs);
  }

  readProgress(): LoadProgress {
    const nowMs = performance.now();
    const { succeeded, failed, histogram } = this.#recorder;
    return {
      elapsedMs: nowMs - this.#schedule.fromMs,
      share: this.#schedule.progress(nowMs),
      succeeded,
      failed,
      p50Ms: histogram.quantile(0.5),
      p99Ms: histogram.quantile(0.99),
    };
  }

  /** Runs one phase. Failed requests and broken connections are results, not rejections. */
  async run(load: Load, phase: Phase): Promise<PhaseResult> {
    phase.signal?.throwIfAborted();
    const fromMs = performance.now();
    const schedule = new Schedule(fromMs, phase);
    const recorder = new Recorder(fromMs, phase.rate);
    const ended = createDeferred();
    [this.#schedule, this.#recorder, this.#ended, this.#stoppedMs] = [schedule, recorder, ended, undefined];
    this.#lag.reset();
    this.#fullMs = undefined;
    this.#heldBack = 0;
    const loopBefore = performance.eventLoopUtilization();
    const tick = (nowMs: number): void => {
      load.pump(nowMs);
      this.#tickMs = nowMs;
      if (this.#inFlight >= this.outstanding && schedule.pending(nowMs) > 0) this.#fullMs = nowMs;
      if (phase.signal?.aborted === true || phase.isDone?.(recorder.timeline(nowMs)) === true) schedule.stop(nowMs);
      if (this.#inFlight + schedule.pending(nowMs) > (phase.maxBacklog ?? Infinity)) schedule.stop(nowMs);
      if (this.#inFlight > 0 && nowMs - this.#activeMs > RESPONSE_TIMEOUT_MS) {
        load.expire(GrpcCode.DeadlineExceeded, `no response for ${RESPONSE_TIMEOUT_MS / 1000} s`);
      }
      this.#check(nowMs);
    };
    const timer = setInterval(() => tick(performance.now()), TICK_MS[phase.rate ? 'openLoop' : 'closedLoop']);
    try {
      phase.watch?.(() => this.readProgress());
      tick(fromMs);
      await Promise.race([this.#failure.promise, ended.promise]);
    } finally {
      clearInterval(timer);
      this.#stoppedMs ??= performance.now();
    }
    phase.signal?.throwIfAborted();
    const result = this.#summarize(performance.eventLoopUtilization(loopBefore).utilization);
    if (phase.rate === undefined) return result;
    return { ...result, heldBack: this.#fullMs === undefined ? 0 : this.#heldBack + result.unsent };
  }

  #check(nowMs: number): void {
    // At the end of a fixed rate, only a tick may stop the phase, because it has just sent the last requests.
    const isPumped = nowMs === this.#tickMs || this.#schedule.pending(nowMs) === 0;
    if (this.#stoppedMs === undefined && this.#schedule.isOver(nowMs) && isPumped) this.#stoppedMs = nowMs;
    if (this.#stoppedMs !== undefined && this.#inFlight === 0) this.#ended?.resolve();
  }

  #summarize(utilization: number): PhaseResult {
    const [schedule, recorder, nowMs] = [this.#schedule, this.#recorder, performance.now()];
    const { fromMs, started } = schedule;
    const endMs = Math.max(Math.min(schedule.untilMs, this.#stoppedMs ?? nowMs), recorder.lastSuccessMs);
    const seconds = (endMs - fromMs) / 1000;
    const unsent = schedule.pending(nowMs);
    const groupSize = Math.ceil(unsent / UNSENT_GROUPS);
    for (let first = 0; first < unsent; first += groupSize) {
      const size = Math.min(groupSize, unsent - first);
      recorder.histogram.record(Math.max(0, endMs - schedule.dueMs(started + first + size - 1)), size);
    }
    return {
      fromMs,
      seconds,
      requests: recorder.succeeded,
      perSecond: seconds > 0 ? recorder.succeeded / seconds : 0,
      started,
      unsent,
      latencyMs: recorder.histogram.summary(),
      histogram: recorder.histogram.buckets(),
      ...recorder.finish(Math.max(endMs, this.#activeMs), endMs),
      generator: { utilization, lagMs: this.#lag.quantile(0.99) },
    };
  }
}
