/**
 * Whether there is a leader, for clients that require one (metadata `hasleader`).
 *
 *     last message ──── leader's thread exits: Raft clears the leader at once ──── new leader elected ──>
 *                  └──────── still counts as the leader: GRACE_ELECTION_TIMEOUTS ────────┘
 *
 * etcd's followers report a dead leader until their election timeout, which is one to two times the configured one. The
 * dead leader's clients reconnect in that time, and etcd's client closes a watch whose stream is rejected. kvorum's
 * Raft knows immediately that the leader is gone, but clients are rejected only after the same delay as in etcd.
 */

/** Election timeouts for which a silent leader still counts: the longest that etcd's followers wait. */
const GRACE_ELECTION_TIMEOUTS = 2;

export class KnownLeader {
  readonly #graceMs: number;
  #lastMessageMs = Number.NEGATIVE_INFINITY;

  constructor(electionTimeoutMs: number) {
    this.#graceMs = GRACE_ELECTION_TIMEOUTS * electionTimeoutMs;
  }

  /** Records a message from the leader. */
  recordMessage(nowMs: number): void {
    this.#lastMessageMs = nowMs;
  }

  /** Whether clients are served. `hasLeader` is whether Raft knows a leader. */
  isPresent(hasLeader: boolean, nowMs: number): boolean {
    return hasLeader || nowMs - this.#lastMessageMs < this.#graceMs;
  }
}
