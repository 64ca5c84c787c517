/**
 * Delays the leader's next WAL write until its previous one is committed, so that more proposals share an fsync.
 *
 * An immediate fsync would delay the follower's fsync on the shared disk, and the leader could not receive the
 * acknowledgement until its own had finished. The delay ends `delayMs` after the start of the previous write, so large
 * writes and slow followers stay pipelined.
 */
import type { Raft } from '../raft/raft.js';

export class GroupCommitDelay {
  readonly #delayMs: number;
  #index = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(delayMs = 2) {
    this.#delayMs = delayMs;
  }

  /** Records that the leader's turn that began at `nowMs` has written its log up to `index`. */
  wrote(index: number, nowMs: number): void {
    this.#index = index;
    this.#untilMs = nowMs + this.#delayMs;
  }

  /** Returns how many milliseconds the next Ready may still wait; 0 if it is due. */
  waitMs(raft: Pick<Raft, 'committedIndex' | 'appliedIndex'>, nowMs: number): number {
    if (nowMs >= this.#untilMs) return 0;
    const { committedIndex } = raft;
    return committedIndex < this.#index && committedIndex === raft.appliedIndex ? this.#untilMs - nowMs : 0;
  }
}
