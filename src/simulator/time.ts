/**
 * Virtual time: the clock, the random source and the timer queue of one run.
 *
 *     after(ms, action) ──> queue ──next()──> actions run by due time, and in order of creation at equal times
 */
import { DueHeap, type HeapItem } from '../base/due-heap.js';
import { Prng } from '../base/prng.js';
import type { Clock } from '../runtime/clock.js';

/** The wall clock at virtual time 0. */
export const EPOCH_MS = 1_700_000_000_000;

interface Scheduled extends HeapItem {
  readonly action: () => void;
}

export class VirtualTime {
  nowMs = 1_000;
  /** The error of the wall clock. */
  wallErrorMs = 0;
  readonly #prng: Prng;
  readonly #queue = new DueHeap<Scheduled>();
  #created = 0;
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
    const scheduled: Scheduled = { dueMs: 0, heapIndex: -1, order: this.#created++, action };
    this.#queue.set(scheduled, this.nowMs + Math.max(0, delayMs));
    return () => this.#queue.delete(scheduled);
  }

  /** When the next action is due; Infinity if there is none. */
  get dueMs(): number {
    return this.#queue.peek()?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** Runs the next action. */
  next(): void {
    const scheduled = this.#queue.peek();
    if (scheduled !== undefined) this.#queue.delete(scheduled);
    scheduled?.action();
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
