/**
 * Tells a follower outside the quorum when the commit of a batch is overdue, so that it stops deferring its write.
 *
 * A commit takes one fsync on separate drives, and two on a shared one, so the follower times the batches that it
 * receives. An overdue commit means that a follower of the quorum has failed or has become slow.
 *
 * The timer would also get used to a slow follower. Every 32nd batch is therefore due at once: all followers then sync at
 * the same time, and the faster ones form the next quorum.
 */

const BATCHES_PER_RACE = 32;
/** One stall must not make the next late commit look usual. */
const RISE_MS_MAX = 10;
/** A batch that arrives during an fsync of this member is read late, so its commit seems fast. */
const FALL_MS_MAX = 2;
const NEVER = Number.POSITIVE_INFINITY;

export class CommitTimer {
  /** The last index of the batch that is being timed, and the time of its arrival. */
  #index = 0;
  #arrivedMs = NEVER;
  #batches = 0;
  /** The usual time from the arrival of a batch to its commit. */
  #usualMs = 0;

  /** Records the end of the log and the commit index in the turn that began at `nowMs`. */
  update(lastIndex: number, committedIndex: number, nowMs: number): void {
    if (this.#arrivedMs !== NEVER) {
      if (committedIndex < this.#index) return;
      const changeMs = nowMs - this.#arrivedMs - this.#usualMs;
      this.#usualMs += Math.max(-FALL_MS_MAX, Math.min(RISE_MS_MAX, changeMs));
      this.#arrivedMs = NEVER;
    }
    if (lastIndex <= committedIndex) return;
    this.#index = lastIndex;
    this.#arrivedMs = nowMs;
    this.#batches += 1;
  }

  /** Returns when the uncommitted entries are `marginMs` later than usual; Infinity if there are none. */
  overdueMs(marginMs: number): number {
    if (this.#batches % BATCHES_PER_RACE === 0) return this.#arrivedMs;
    return this.#arrivedMs + this.#usualMs + marginMs;
  }
}
