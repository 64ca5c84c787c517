/**
 * Decides when the random faults of the members, or of one proxy, begin and end. One fault is active at a time.
 *
 * - By time: a fault begins at a random time after the previous one has ended.
 * - By requests: a request triggers a fault, which replaces the active one, with a probability that falls with the
 *   number of earlier requests. The first request always does, because it may be the only one. The number of faults
 *   grows with the logarithm of the requests: on average 5 for 10 requests, 23 for 1,000 and 41 for 100,000.
 *
 * A triggered fault begins while its request is in flight: after a random delay, or as soon as a member has a response.
 * Without the second condition, most delays would be too short for a write to be applied, or too long for a read.
 */
import type { Prng } from '../base/prng.js';
import type { SimulatedMember } from './member.js';
import type { VirtualTime } from './time.js';

const FAULT_MS_MAX = 6_000;
/** After n requests, the next one triggers a fault with the probability TRIGGER_WEIGHT / (TRIGGER_WEIGHT + n). */
const TRIGGER_WEIGHT = 4;
/** Longer than most writes take on a healthy cluster. */
const TRIGGER_DELAY_MS_MAX = 3;

/** The faults of one schedule. */
export interface FaultSource {
  /** Maximum time between two faults. */
  readonly gapMsMax: number;
  /**
   * Begins a random fault, and returns the function that ends it after at most `durationMs`. `responder` is the member
   * whose response has made the fault begin, if any.
   */
  begin(durationMs: number, responder: SimulatedMember | undefined): () => void;
}

export class FaultSchedule {
  readonly #time: VirtualTime;
  readonly #prng: Prng;
  readonly #source: FaultSource;
  readonly #isEnabled: () => boolean;
  #requests = 0;
  /** Whether a request has triggered a fault that has not begun yet. */
  #isTriggered = false;
  #endFault: (() => void) | undefined;
  /** Cancels the next start or end of a fault. */
  #cancelNext: (() => void) | undefined;

  /** While `isEnabled` returns false, no fault begins or ends, and no request counts. */
  constructor(time: VirtualTime, prng: Prng, source: FaultSource, isEnabled: () => boolean) {
    this.#time = time;
    this.#prng = prng;
    this.#source = source;
    this.#isEnabled = isEnabled;
  }

  /** Schedules a fault by time. The end of each fault schedules another. */
  scheduleNext(): void {
    this.#setNext(this.#prng.nextBelow(this.#source.gapMsMax), () => this.#begin());
  }

  /** Counts a request that is about to be sent. */
  onRequest(): void {
    if (!this.#isEnabled()) return;
    const isChosen = this.#prng.nextBelow(TRIGGER_WEIGHT + this.#requests) < TRIGGER_WEIGHT;
    this.#requests += 1;
    if (!isChosen || this.#isTriggered) return;
    this.#isTriggered = true;
    this.#setNext(TRIGGER_DELAY_MS_MAX * this.#prng.nextFloat(), () => this.#begin());
  }

  /** Begins a triggered fault before the host reads the response that `member` has just written. */
  onResponse(member: SimulatedMember): void {
    if (this.#isTriggered) this.#setNext(0, () => this.#begin(member));
  }

  #begin(responder?: SimulatedMember): void {
    // The start and the end of a fault can run a client's code, which may send a request or call healAll().
    this.#end();
    if (!this.#isEnabled()) return;
    this.#isTriggered = false;
    const durationMs = 1 + this.#prng.nextBelow(FAULT_MS_MAX);
    this.#setNext(durationMs, () => {
      this.scheduleNext();
      this.#end();
    });
    this.#endFault = this.#source.begin(durationMs, responder);
  }

  #end(): void {
    this.#endFault?.();
    this.#endFault = undefined;
  }

  #setNext(delayMs: number, action: () => void): void {
    this.#cancelNext?.();
    this.#cancelNext = this.#time.after(delayMs, () => this.#isEnabled() && action());
  }
}
