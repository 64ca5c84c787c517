/**
 * The loop of a member. Only here does it sleep or read the time, except that metrics.ts measures durations.
 *
 * Between turns the thread waits for its doorbell, at most until the next tick: in its event loop, or under
 * load by blocking, which is cheaper. The member gets the time as an argument of its turn. It is always monotonic, never
 * the wall clock.
 *
 * Missed ticks are not repeated: after a long commit or a pause of the process, the thread ticks once. Several ticks in
 * a row would make a follower that has just resumed depose a healthy leader.
 */
import { setImmediate as nextRound } from 'node:timers/promises';
import type { Doorbell } from '../../transport/doorbell.js';
import { StoreGate } from '../../transport/store-gate.js';

/** Measures the loop. */
export interface LoopObserver {
  /** A turn has ended. Both times are on the clock of the turns. */
  turned(startedMs: number, endedMs: number): void;
  /** The thread was woken from its sleep `latencyMs` after its doorbell was rung. */
  woke(latencyMs: number): void;
  /** The thread has slept for so long outside of its event loop, which counts that time as busy. */
  blocked(ms: number): void;
}

export interface Turning {
  /**
   * Runs one turn. `ticked` is true if a heartbeat interval has passed. Returns how long the thread may sleep, in
   * milliseconds.
   */
  turn(nowMs: number, ticked: boolean): number;
  /** True when the loop is to end after the current turn. */
  readonly ending: boolean;
  readonly metrics: LoopObserver;
}

const stores = StoreGate.ofThisThread();

/** Control calls arrive through the event loop. Under constant load it runs this often. */
const portEveryMs = 10;
/** After a sleep shorter than this the next one blocks the thread, for at most as long. */
const blockMs = 2;

export class Loop {
  readonly #member: Turning;
  readonly #doorbell: Doorbell;
  readonly #tickMs: number;
  /** How long the loop may keep the thread's event loop from running. */
  readonly #holdMs: number;
  #tickedMs = performance.now();
  #endedMs = Number.NEGATIVE_INFINITY;
  #paused: Promise<void> | undefined;
  #goOn: () => void = () => {};

  /** A member that `sharesThread` lets the others have it after each turn. */
  constructor(member: Turning, doorbell: Doorbell, tickMs: number, sharesThread: boolean) {
    this.#member = member;
    this.#doorbell = doorbell;
    this.#tickMs = tickMs;
    this.#holdMs = sharesThread ? 0 : portEveryMs;
  }

  /** Runs turns until the member ends. Rejects if a turn throws; nothing may be committed then. */
  async run(): Promise<void> {
    try {
      await this.#turns();
    } finally {
      this.#doorbell.close();
    }
  }

  /** The member was told something between two turns. */
  wake(): void {
    this.#doorbell.ring();
  }

  /** There is no turn until `resume`. */
  pause(): void {
    this.#paused ??= new Promise(resolve => {
      this.#goOn = resolve;
    });
  }

  /** Ends a pause or a sleep. */
  resume(): void {
    this.#paused = undefined;
    this.#goOn();
    this.wake();
  }

  async #turns(): Promise<void> {
    while (!this.#member.ending) {
      const restMs = this.#hold();
      if (this.#member.ending) return;
      await ((restMs > 0 ? this.#doorbell.wait(restMs) : undefined) ?? nextRound());
      while (this.#paused !== undefined) await this.#paused;
    }
  }

  /** Runs turns while one follows the other closely, up to `#holdMs`. Returns how long the member may sleep then. */
  #hold(): number {
    const member = this.#member;
    let nowMs = performance.now();
    const untilMs = nowMs + this.#holdMs;
    for (;;) {
      const latencyMs = this.#doorbell.takeLatencyMs(nowMs);
      if (latencyMs !== undefined) member.metrics.woke(latencyMs);
      const isBusy = nowMs - this.#endedMs < blockMs;
      const restMs = this.#turn(nowMs);
      if (member.ending || this.#endedMs >= untilMs || (restMs > 0 && !isBusy)) return restMs;
      const isRung = restMs <= 0 || this.#doorbell.block(Math.min(restMs, blockMs));
      nowMs = performance.now();
      member.metrics.blocked(nowMs - this.#endedMs);
      if (!isRung) return restMs - blockMs;
    }
  }

  /** Returns how long the member may sleep after the turn. */
  #turn(nowMs: number): number {
    const ticked = nowMs - this.#tickedMs >= this.#tickMs;
    if (ticked) this.#tickedMs = nowMs;
    stores.enter();
    try {
      const restMs = this.#member.turn(nowMs, ticked);
      this.#endedMs = performance.now();
      this.#member.metrics.turned(nowMs, this.#endedMs);
      return Math.min(restMs, this.#tickedMs + this.#tickMs - this.#endedMs);
    } finally {
      stores.leave();
    }
  }
}
