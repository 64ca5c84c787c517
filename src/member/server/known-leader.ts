/**
 * Whether there is a leader, for clients that require one (metadata `hasleader`).
 *
 *     leader heard ──── its thread ends: Raft forgets it at once ──── new leader elected ──>
 *                  └──────── still counts as the leader: beliefTimeouts ────────┘
 *
 * etcd's followers believe in a dead leader until their own election timeout, which is one to two times the configured
 * one. The dead leader's clients reconnect in that time, and etcd's client ends a watch whose stream is refused.
 * kvorum's Raft knows at once that the leader is gone, but clients are only refused after etcd's time.
 */

/** How many election timeouts a silent leader is believed in: the longest that etcd's followers wait. */
const beliefTimeouts = 2;

export class KnownLeader {
  readonly #beliefMs: number;
  #heardMs = Number.NEGATIVE_INFINITY;

  constructor(electionTimeoutMs: number) {
    this.#beliefMs = beliefTimeouts * electionTimeoutMs;
  }

  /** The leader has sent a message. */
  heard(nowMs: number): void {
    this.#heardMs = nowMs;
  }

  /** Whether clients are served. `hasLeader` tells whether Raft knows a leader. */
  counts(hasLeader: boolean, nowMs: number): boolean {
    return hasLeader || nowMs - this.#heardMs < this.#beliefMs;
  }
}
