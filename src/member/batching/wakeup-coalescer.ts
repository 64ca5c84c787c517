/**
 * Lets a follower without clients receive the leader's appends in batches, instead of waking for each.
 *
 *     normal ──many consecutive turns with appends, and no open call──> coalescing: polls its rings every POLL_MS
 *       ^──────────────a client's call, or a poll that finds no append──────┘
 *
 * The leader wakes only the followers that it needs for a quorum (transport/doorbell.ts). With one write in flight, that
 * saves a third of the fsyncs and half of the turns. If a needed follower fails, another one responds within POLL_MS and
 * takes its place.
 *
 * BurstDetector cannot replace the counter here: a client's call resets this one, and the polls themselves are as far
 * apart as the gap that ends a burst.
 *
 * Invariant: a member with an open call does not coalesce wakeups. A member that did spends one turn on its peers'
 * messages before it accepts a call.
 */
import type { Doorbell } from '../../transport/doorbell.js';

const POLL_MS = 10;

export class WakeupCoalescer {
  readonly #doorbell: Doorbell;
  readonly #afterTurns: number;
  readonly #pollMs: number;
  #turns = 0;
  #appendedMs = Number.NEGATIVE_INFINITY;
  isCoalescing = false;

  /** Coalescing begins after `afterTurns` consecutive turns with appends. */
  constructor(doorbell: Doorbell, afterTurns = 32, pollMs = POLL_MS) {
    this.#doorbell = doorbell;
    this.#afterTurns = afterTurns;
    this.#pollMs = pollMs;
    // The flag is in shared memory, and is still set if the member was killed while it coalesced.
    doorbell.setCoalescing(false);
  }

  /** Counts the turn that began at `nowMs` and has appended the leader's entries. */
  appended(nowMs: number): void {
    this.#turns += 1;
    this.#appendedMs = nowMs;
  }

  /** Called at the end of a turn. Returns how long the member may sleep, in milliseconds. */
  sleepMs(nowMs: number, hasWaiters: boolean): number {
    if (hasWaiters || nowMs - this.#appendedMs >= this.#pollMs) this.#turns = 0;
    const wasCoalescing = this.isCoalescing;
    this.isCoalescing = this.#turns >= this.#afterTurns;
    if (this.isCoalescing !== wasCoalescing) this.#doorbell.setCoalescing(this.isCoalescing);
    if (this.isCoalescing) return this.#pollMs;
    return wasCoalescing ? 0 : Number.POSITIVE_INFINITY;
  }
}
