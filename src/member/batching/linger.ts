/**
 * Decides how long a leader on a slow disk lingers after a commit, before it writes the next batch.
 *
 * A client that waits for its response sends its next write just after the commit. If the next batch began at once, that
 * write would wait for two fsyncs, and two groups of clients would alternate forever. The leader therefore waits until it
 * has received as many new writes as it has answered.
 *
 * An open loop takes a whole round to send that many, and so do clients that pause. They gain nothing from the wait, so
 * it is limited to half a round, and the leader backs off exponentially when too few writes arrive.
 */

const LINGER_ROUNDS = 0.5;
/** The linger has succeeded if at most this share of the writes is missing. An open loop misses half of them. */
const MISSING_SHARE_MAX = 0.25;
/** A failure counts more than a success, because an open loop with few writes succeeds by chance. */
const BACKOFF_GROWTH = 4;
const BACKOFF_DECAY = 2;
/** An open loop then loses less than 1% of its time. */
const BACKOFF_COMMITS_MAX = 64;

export class Linger {
  /** The writes that the last commit has answered; 0 once the linger is over. */
  #answered = 0;
  /** The number of queued writes that ends the linger. */
  #expected = 0;
  #untilMs = 0;
  #hasDelayedWrite = false;
  #backoffCommits = 0;
  #commitsToSkip = 0;

  /** Records that a round of `roundMs` has ended at `nowMs` with responses to `answered` writes, while `queued` wait. */
  begin(answered: number, queued: number, roundMs: number, nowMs: number): void {
    this.#answered = this.#commitsToSkip > 0 ? 0 : answered;
    this.#commitsToSkip = Math.max(0, this.#commitsToSkip - 1);
    this.#expected = queued + answered;
    this.#untilMs = nowMs + LINGER_ROUNDS * roundMs;
    this.#hasDelayedWrite = false;
  }

  /** Returns how many milliseconds the `queued` writes may still wait; 0 if they are due. */
  waitMs(queued: number, nowMs: number): number {
    if (this.#answered === 0 || queued === 0) return 0;
    const missing = this.#expected - queued;
    if (missing > 0 && nowMs < this.#untilMs) {
      this.#hasDelayedWrite = true;
      return this.#untilMs - nowMs;
    }
    if (this.#hasDelayedWrite) this.#adjustBackoff(missing <= MISSING_SHARE_MAX * this.#answered);
    this.#answered = 0;
    return 0;
  }

  #adjustBackoff(hasSucceeded: boolean): void {
    if (hasSucceeded) {
      this.#backoffCommits = Math.floor(this.#backoffCommits / BACKOFF_DECAY);
      return;
    }
    this.#commitsToSkip = this.#backoffCommits;
    this.#backoffCommits = Math.min(BACKOFF_COMMITS_MAX, BACKOFF_GROWTH * this.#backoffCommits || 2);
  }
}
