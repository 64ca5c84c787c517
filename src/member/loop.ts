/**
 * The loop of a member. Only here does it sleep or read the time, except that metrics.ts measures
 * durations.
 *
 * Between turns the thread waits for its doorbell, at most until the next tick. The member gets the time as an argument
 * of its turn. It is always monotonic, never the wall clock.
 *
 * Missed ticks are not repeated: after a long commit or a pause of the process, the thread ticks once. Several ticks in
 * a row would make a follower that has just resumed depose a healthy leader.
 */
import { setImmediate as nextRound } from 'node:timers/promises';
import type { Doorbell } from '../transport/doorbell.js';
import { StoreGate } from '../transport/store-gate.js';

/** Measures the loop. */
export interface LoopObserver {
  /** A turn has ended. Both times are on the clock of the turns. */
  turned(startedMs: number, endedMs: number): void;
  /** The thread was woken from its sleep `latencyMs` after its doorbell was rung. */
  woke(latencyMs: number): void;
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
const portEveryMs = 5;

export class Loop {
  readonly #member: Turning;
  readonly #doorbell: Doorbell;
  readonly #tickMs: number;
  /** How long the loop may keep the thread's event loop from running. */
  readonly #holdMs: number;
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
    const [member, doorbell, tickMs] = [this.#member, this.#doorbell, this.#tickMs];
    let nowMs = performance.now();
    let tickedMs = nowMs;
    let portMs = nowMs;
    while (!member.ending) {
      const ticked = nowMs - tickedMs >= tickMs;
      if (ticked) tickedMs = nowMs;
      stores.enter();
      let restMs: number;
      try {
        restMs = member.turn(nowMs, ticked);
      } finally {
        stores.leave();
      }
      if (member.ending) return;
      const endedMs = performance.now();
      member.metrics.turned(nowMs, endedMs);
      const untilTickMs = Math.max(0, tickedMs + tickMs - endedMs);
      const sleep = restMs > 0 ? doorbell.wait(Math.min(restMs, untilTickMs), endedMs) : undefined;
      if (sleep === undefined) {
        nowMs = endedMs;
        if (nowMs - portMs < this.#holdMs) continue;
      }
      await (sleep ?? nextRound());
      while (this.#paused !== undefined) await this.#paused;
      nowMs = performance.now();
      portMs = nowMs;
      const latencyMs = sleep && doorbell.takeLatencyMs(nowMs);
      if (latencyMs !== undefined) member.metrics.woke(latencyMs);
    }
  }
}
