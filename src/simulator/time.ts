/**
 * Virtual time: the clock, the random source and the timer queue of one run.
 *
 *     after(ms, action) ──> queue ──next()──> actions run by due time, and in order of creation at equal times
 */
import { Prng } from '../base/prng.js';
import type { Clock } from '../runtime/clock.js';

/** The wall clock at virtual time 0. */
export const EPOCH_MS = 1_700_000_000_000;

interface Scheduled {
  readonly atMs: number;
  readonly action: () => void;
  canceled: boolean;
}

export class VirtualTime {
  nowMs = 1_000;
  /** The error of the wall clock. */
  wallErrorMs = 0;
  readonly #prng: Prng;
  /** Latest first: the next one is popped. */
  readonly #queue: Scheduled[] = [];
  /** Called after each action. */
  onAction: () => void = () => {};

  /** The virtual clock of the ports and the clients. */
  readonly clock: Clock = {
    nowMs: () => this.nowMs,
    wallMs: () => EPOCH_MS + Math.floor(this.nowMs + this.wallErrorMs),
    random: () => this.#prng.nextFloat(),
    setTimeout: (callback, delayMs) => new Timer(this, delayMs, callback),
    setInterval: (callback, intervalMs) => {
      const timer: Timer = new Timer(this, intervalMs, () => {
        timer.refresh();
        callback();
      });
      return timer;
    },
    setImmediate: callback => void this.after(0, callback),
  };

  constructor(seed: number) {
    this.#prng = new Prng(seed);
  }

  /** Runs `action` after `delayMs`. Returns a function that cancels it. */
  after(delayMs: number, action: () => void): () => void {
    const scheduled: Scheduled = { atMs: this.nowMs + Math.max(0, delayMs), action, canceled: false };
    let [low, high] = [0, this.#queue.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#queue[middle]!.atMs > scheduled.atMs) low = middle + 1;
      else high = middle;
    }
    this.#queue.splice(low, 0, scheduled);
    return () => {
      scheduled.canceled = true;
    };
  }

  /** When the next action is due; Infinity if there is none. */
  get dueMs(): number {
    while (this.#queue.at(-1)?.canceled === true) this.#queue.pop();
    return this.#queue.at(-1)?.atMs ?? Number.POSITIVE_INFINITY;
  }

  /** Runs the next action. */
  next(): void {
    this.#queue.pop()?.action();
    this.onAction();
  }
}

/** A timer of the virtual clock. It never keeps the process alive. */
class Timer {
  readonly #time: VirtualTime;
  readonly #delayMs: number;
  readonly #action: () => void;
  #cancel: () => void;

  constructor(time: VirtualTime, delayMs: number, action: () => void) {
    this.#time = time;
    this.#delayMs = delayMs;
    this.#action = action;
    this.#cancel = time.after(delayMs, action);
  }

  close(): void {
    this.#cancel();
  }

  refresh(): this {
    this.#cancel();
    this.#cancel = this.#time.after(this.#delayMs, this.#action);
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}
