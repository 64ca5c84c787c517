/**
 * Lets a leader gather proposals until its last write is committed.
 *
 * A leader that began its next sync at once would delay the follower's on the disk that they share, and would not hear the
 * acknowledgement before its own sync ends. So it waits for it, but no longer than `gatherMs` from the start of its write:
 * large writes and slow followers keep their pipeline.
 */
import type { Raft } from '../raft/raft.js';

export class Gathering {
  readonly #gatherMs: number;
  #index = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(gatherMs = 2) {
    this.#gatherMs = gatherMs;
  }

  /** The leader's turn that began at `nowMs` has written its log up to `index`. */
  wrote(index: number, nowMs: number): void {
    this.#index = index;
    this.#untilMs = nowMs + this.#gatherMs;
  }

  /** For how many milliseconds Raft's work may still wait; 0 if it is to be done now. */
  waitMs(raft: Pick<Raft, 'committedIndex' | 'appliedIndex'>, nowMs: number): number {
    if (nowMs >= this.#untilMs) return 0;
    const { committedIndex } = raft;
    return committedIndex < this.#index && committedIndex === raft.appliedIndex ? this.#untilMs - nowMs : 0;
  }
}
