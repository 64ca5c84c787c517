/**
 * Lets a follower that nobody waits for take the leader's appends in batches.
 *
 *     alert ──many turns with appends in a row, and no open call──> dozing: looks at its rings every `dozeMs`
 *       ^──────────a client's call, or a look that finds no append──────┘
 *
 * The leader wakes the followers that it needs for a quorum, and only nudges the others (transport/doorbell.ts). With one
 * write under way that saves a third of the syncs and half of the turns. If a needed follower fails, another one answers
 * after `dozeMs` and is the needed one from then on.
 *
 * Invariant: a member with an open call does not doze, and one that dozed spends a turn on what its peers have sent before
 * it takes a call.
 */
import type { Doorbell } from '../../transport/doorbell.js';

const dozeMs = 10;

export class Doze {
  readonly #doorbell: Doorbell;
  readonly #afterTurns: number;
  #turns = 0;
  #appendedMs = Number.NEGATIVE_INFINITY;
  isDozing = false;

  /** Few writes in a row gain nothing by a doze: it begins `afterTurns` turns with appends. */
  constructor(doorbell: Doorbell, afterTurns = 32) {
    this.#doorbell = doorbell;
    this.#afterTurns = afterTurns;
    // The member may have dozed when it was killed.
    doorbell.setDozing(false);
  }

  /** The turn that began at `nowMs` has appended entries of the leader. */
  appended(nowMs: number): void {
    this.#turns += 1;
    this.#appendedMs = nowMs;
  }

  /** Called at the end of a turn. Returns how long the member may sleep, in milliseconds. */
  restMs(nowMs: number, isAwaited: boolean): number {
    if (isAwaited || nowMs - this.#appendedMs >= dozeMs) this.#turns = 0;
    const wasDozing = this.isDozing;
    this.isDozing = this.#turns >= this.#afterTurns;
    if (this.isDozing !== wasDozing) this.#doorbell.setDozing(this.isDozing);
    if (this.isDozing) return dozeMs;
    return wasDozing ? 0 : Number.POSITIVE_INFINITY;
  }
}
