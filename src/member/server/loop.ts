/**
 * A member's event loop. Only this file sleeps or reads the time, except that metrics.ts measures durations.
 *
 * Between turns the thread blocks on its doorbell, at most until the next tick. That costs much less than a sleep in
 * Node's event loop, which is needed only while the thread has other work: a control call, the members that share it,
 * or the end of a sync in the background.
 *
 * The member receives the time as an argument of its turn. The time is always monotonic, never the wall clock. ticker.ts
 * decides which turns are ticks.
 *
 * The thread does not spin before it sleeps: on two cores, that would take the CPU from the thread that it waits for.
 */
import { setImmediate as nextRound } from 'node:timers/promises';
import { hasBackgroundSyncs } from '../../runtime/background-sync.js';
import type { MemberBoot } from '../../transport/control.js';
import type { Doorbell } from '../../transport/doorbell.js';
import { StoreGate } from '../../transport/store-gate.js';
import { type TickedMember, Ticker } from './ticker.js';

/** Measures the loop. */
interface LoopObserver {
  /** A turn of `turnMs` has ended. `busyMs` is the time of all turns in this thread since the member's start. */
  turned(turnMs: number, busyMs: number): void;
  /** The thread was woken from its sleep `latencyMs` after its doorbell was rung. */
  woke(latencyMs: number): void;
}

export interface LoopMember extends TickedMember {
  /**
   * Runs one turn. `ticked` is true if the member's timers are to run, and `ticksRaft` if Raft's clock advances too.
   * Returns how long the thread may sleep, in milliseconds.
   */
  turn(nowMs: number, ticked: boolean, ticksRaft: boolean): number;
  /** True when the loop is to end after the current turn. */
  readonly ending: boolean;
  readonly isLeader: boolean;
  readonly metrics: LoopObserver;
}

const storeGate = StoreGate.ofThisThread();

/** The event loop runs after a turn if it has not for this long, because V8 posts tasks to it. */
const YIELD_INTERVAL_MS = 100;
/** Node's timers may fire up to this much early. The turn would then be no tick, and the thread would wake again. */
const TIMER_RESOLUTION_MS = 1;

/** The duration of all turns in this thread, of any member. */
let threadBusyMs = 0;

export class Loop {
  readonly #member: LoopMember;
  readonly #doorbell: Doorbell;
  readonly #ticker: Ticker;
  readonly #sharesThread: boolean;
  readonly #threadBusyMsAtStart = threadBusyMs;
  #endedMs = 0;
  #paused: Promise<void> | undefined;
  #resolvePause: () => void = () => {};

  /** If `sharesThread` is true, the loop yields to the other members after each turn. */
  constructor(member: LoopMember, doorbell: Doorbell, boot: MemberBoot, sharesThread: boolean) {
    this.#member = member;
    this.#doorbell = doorbell;
    this.#ticker = new Ticker(member, doorbell, boot, performance.now());
    this.#sharesThread = sharesThread;
  }

  /** Runs turns until the member ends. Rejects if a turn throws; nothing may be committed then. */
  async run(): Promise<void> {
    try {
      await this.#turns();
    } finally {
      this.#doorbell.close();
    }
  }

  /** Wakes the loop after a control call between two turns. */
  wake(): void {
    this.#doorbell.ring();
  }

  /** Runs no turns until `resume`. */
  pause(): void {
    this.#ticker.requestTicks(performance.now());
    this.#paused ??= new Promise(resolve => {
      this.#resolvePause = resolve;
    });
  }

  /** Ends a pause or a sleep. */
  resume(): void {
    this.#paused = undefined;
    this.#resolvePause();
    this.wake();
  }

  async #turns(): Promise<void> {
    const doorbell = this.#doorbell;
    let yieldedMs = 0;
    while (!this.#member.ending) {
      const sleepMs = this.#turn();
      if (this.#member.ending) return;
      if (this.#sharesThread || doorbell.hasControlCalls) {
        await ((sleepMs > 0 ? doorbell.wait(sleepMs) : undefined) ?? nextRound());
      } else {
        if (this.#endedMs - yieldedMs >= YIELD_INTERVAL_MS) {
          yieldedMs = this.#endedMs;
          await nextRound();
        }
        if (sleepMs > 0) doorbell.block(sleepMs);
        if (hasBackgroundSyncs()) await nextRound();
      }
      while (this.#paused !== undefined) await this.#paused;
    }
  }

  /** Returns how long the member may sleep after the turn. */
  #turn(): number {
    const member = this.#member;
    const ticker = this.#ticker;
    const nowMs = performance.now();
    const latencyMs = this.#doorbell.takeLatencyMs(nowMs);
    if (latencyMs !== undefined) member.metrics.woke(latencyMs);
    ticker.beginTurn(nowMs);
    storeGate.enter();
    this.#doorbell.beginTurn(nowMs, member.isLeader);
    try {
      const sleepMs = member.turn(nowMs, ticker.isTick, ticker.isRaftTick);
      ticker.endTurn(nowMs);
      this.#endedMs = performance.now();
      threadBusyMs += this.#endedMs - nowMs;
      member.metrics.turned(this.#endedMs - nowMs, threadBusyMs - this.#threadBusyMsAtStart);
      return Math.min(sleepMs, ticker.dueMs + TIMER_RESOLUTION_MS - this.#endedMs);
    } finally {
      this.#doorbell.endTurn();
      storeGate.leave();
    }
  }
}
