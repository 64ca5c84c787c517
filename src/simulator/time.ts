/**
 * Virtual time: one clock, one source of chance and one queue of timers for everything in this thread.
 *
 *     at(ms, action), setTimeout, setImmediate ──> queue ──next()──> runs when its moment has come, in their order
 *
 * Between install() and uninstall() the globals are these. So members, the host's ports and a user's own code share one
 * clock without knowing it, and nothing of them asks the machine.
 */
import { Prng } from '../base/prng.js';
import type { Clock } from '../runtime/clock.js';

/** What `Date.now()` says at the beginning. */
const EPOCH_MS = 1_700_000_000_000;

const names = [
  ...(['performance', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] as const),
  ...(['setImmediate', 'clearImmediate'] as const),
];

interface Timed {
  readonly atMs: number;
  readonly order: number;
  readonly action: () => void;
  cancelled: boolean;
}

export class VirtualTime {
  nowMs = 1_000;
  /** What the wall clock is wrong by. */
  wallErrorMs = 0;
  readonly #prng: Prng;
  readonly #real = new Map<string, unknown>();
  readonly #realDateNow = Date.now;
  readonly #realRandom = Math.random;
  /** Latest first: the next one is popped. */
  readonly #queue: Timed[] = [];
  #order = 0;
  /** An action has run. */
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

  /** Runs `action` after so long; returns what takes it back. */
  after(delayMs: number, action: () => void): () => void {
    const timed: Timed = { atMs: this.nowMs + Math.max(0, delayMs), order: ++this.#order, action, cancelled: false };
    let at = this.#queue.length;
    while (at > 0 && this.#queue[at - 1]!.atMs <= timed.atMs) at -= 1;
    this.#queue.splice(at, 0, timed);
    return () => {
      timed.cancelled = true;
    };
  }

  /** When the next action is due; Infinity: there is none. */
  get dueMs(): number {
    while (this.#queue.at(-1)?.cancelled === true) this.#queue.pop();
    return this.#queue.at(-1)?.atMs ?? Number.POSITIVE_INFINITY;
  }

  /** Runs the next action. */
  next(): void {
    this.#queue.pop()?.action();
    this.onAction();
  }

  install(): void {
    const later = (action: (...args: unknown[]) => void, delayMs = 0, ...args: unknown[]): Timer =>
      new Timer(this, delayMs, () => action(...args));
    const every = (action: () => void, delayMs = 1): Timer => {
      const timer: Timer = new Timer(this, delayMs, () => {
        timer.refresh();
        action();
      });
      return timer;
    };
    const clear = (timer: Timer | undefined): void => timer?.cancel();
    const virtual = {
      performance: { now: () => this.nowMs, timeOrigin: EPOCH_MS },
      ...{ setTimeout: later, clearTimeout: clear, setInterval: every, clearInterval: clear, clearImmediate: clear },
      setImmediate: (action: (...args: unknown[]) => void, ...args: unknown[]) => later(action, 0, ...args),
    };
    for (const name of names) {
      this.#real.set(name, globalThis[name]);
      put(name, virtual[name]);
    }
    Date.now = () => EPOCH_MS + Math.floor(this.nowMs + this.wallErrorMs);
    Math.random = () => this.#prng.nextFloat();
  }

  uninstall(): void {
    for (const [name, real] of this.#real) put(name, real);
    Date.now = this.#realDateNow;
    Math.random = this.#realRandom;
  }
}

/** A plain assignment wherever it goes: a new definition would have everything compiled again that uses the name. */
function put(name: string, value: unknown): void {
  const { writable = false } = Object.getOwnPropertyDescriptor(globalThis, name) ?? {};
  if (writable) (globalThis as Record<string, unknown>)[name] = value;
  else Object.defineProperty(globalThis, name, { value, configurable: true, writable: true });
}

/** What setTimeout returns. */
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

  cancel(): void {
    this.#cancel();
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

  hasRef(): boolean {
    return true;
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }
}
