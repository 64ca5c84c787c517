/**
 * Decides when the requests of one phase start, and from when their latency counts. Reads no clock.
 *
 * Without a rate, a request starts as soon as there is a free slot (closed loop). With a rate, request n is due n / rate
 * seconds after the start, whether or not the server keeps up (open loop). Its latency counts from that time, so a stall
 * is charged to every request that it delays, not only to those in flight (coordinated omission).
 */

/** The extent of a phase. It ends at the first limit that it reaches. */
export interface Extent {
  readonly seconds?: number | undefined;
  readonly requests?: number | undefined;
  /** Requests per second. Undefined for a closed loop. */
  readonly rate?: number | undefined;
}

export class Schedule {
  readonly fromMs: number;
  readonly #rate: number | undefined;
  readonly #requests: number;
  #untilMs: number;
  #started = 0;

  constructor(fromMs: number, { seconds = Infinity, requests = Infinity, rate }: Extent) {
    this.fromMs = fromMs;
    this.#rate = rate;
    this.#requests = requests;
    this.#untilMs = fromMs + seconds * 1000;
  }

  /** The number of requests that have started. */
  get started(): number {
    return this.#started;
  }

  /** The time from which no more requests become due. */
  get untilMs(): number {
    return this.#untilMs;
  }

  /** Returns the number of requests that are due and have not started. */
  pending(nowMs: number): number {
    if (this.#rate === undefined) return nowMs < this.#untilMs ? this.#requests - this.#started : 0;
    const due = Math.floor(((nowMs - this.fromMs) * this.#rate) / 1000) + 1;
    // The tolerance keeps a rounding error from adding a request.
    const scheduled = Math.ceil(((this.#untilMs - this.fromMs) * this.#rate) / 1000 - 1e-6);
    return Math.max(0, Math.min(due, scheduled, this.#requests) - this.#started);
  }

  /** Starts the next request, and returns the time from which its latency counts. */
  start(nowMs: number): number {
    const number = this.#started++;
    return this.#rate === undefined ? nowMs : this.dueMs(number);
  }

  /** Returns the time at which a request is due. Only meaningful with a rate. */
  dueMs(number: number): number {
    return this.fromMs + (number * 1000) / (this.#rate ?? Infinity);
  }

  /** Ends the phase early. */
  stop(nowMs: number): void {
    this.#untilMs = Math.min(this.#untilMs, nowMs);
  }

  /** Returns the completed fraction of the phase. */
  progress(nowMs: number): number {
    return Math.min(1, Math.max((nowMs - this.fromMs) / (this.#untilMs - this.fromMs), this.#started / this.#requests));
  }

  isOver(nowMs: number): boolean {
    return nowMs >= this.#untilMs || this.#started >= this.#requests;
  }
}
