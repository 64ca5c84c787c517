/**
 * Holds back the leader's proposals until its previous WAL write is committed. The members then work in rounds: they
 * sync one batch at the same time, and exchange their messages before the next.
 *
 * An fsync blocks the thread. If the leader began the next one at once, the acknowledgement of the previous batch would
 * wait for it, and on a shared drive the follower's fsync would too. The delay is limited, so large writes and slow
 * links stay pipelined. On a slow disk it continues briefly after the commit (linger.ts).
 *
 * Proposals wait outside Raft, to which the delay is a slow link. Heartbeats, reads and applying continue meanwhile.
 */

import type { SyncTimer } from '../log/sync-timer.js';
import type { Proposals } from '../pending/proposals.js';
import type { Raft } from '../raft/raft.js';
import { type Message, totalEntryBytes } from '../raft/types.js';
import { PROPOSED_WEIGHT_PER_TURN, WEIGHT_PER_TURN } from '../turn-limits.js';
import { Linger } from './linger.js';

/** On a shared drive, a follower's fsync may wait for those of the leader and of another follower. */
const DELAY_SYNCS = 4;
/** A round takes two fsyncs on a shared drive. A longer one has met a stall or a slow link. */
const ROUND_SYNCS_MAX = 2;

type DelayedRaft = Pick<Raft, 'isLeader' | 'committedIndex' | 'appliedIndex' | 'hasUncommittedEntries' | 'step'>;
/** The proposals of the leader's own clients. */
export type OwnProposals = Pick<Proposals, 'unsentCount' | 'unsentBytes'>;

export class GroupCommitDelay {
  readonly #raft: DelayedRaft;
  readonly #syncTimer: SyncTimer;
  readonly #delayMs: number;
  readonly #linger = new Linger();
  /** The last index of the last write, and the start of its turn. */
  #index = 0;
  #wroteMs = 0;
  #untilMs = Number.NEGATIVE_INFINITY;
  /** The MsgProps that Raft has not received yet, and the number and weight of their entries. */
  #forwarded: Message[] = [];
  #forwardedCount = 0;
  #forwardedWeight = 0;

  constructor(raft: DelayedRaft, syncTimer: SyncTimer, delayMs = 2) {
    this.#raft = raft;
    this.#syncTimer = syncTimer;
    this.#delayMs = delayMs;
  }

  /** Records that the leader's turn that began at `nowMs` has written its log up to `index`. */
  wrote(index: number, nowMs: number): void {
    // Lease expiry writes entries during a delay. If each one extended the delay, clients could wait forever.
    if (this.#commitWaitMs(nowMs) > 0) return;
    this.#index = index;
    this.#wroteMs = nowMs;
    this.#untilMs = nowMs + this.#delayMs + DELAY_SYNCS * this.#syncTimer.slowMs;
  }

  /** Queues a follower's MsgProp for {@link release}. */
  hold(message: Message): void {
    this.#forwarded.push(message);
    this.#forwardedCount += message.entries.length;
    this.#forwardedWeight += totalEntryBytes(message.entries);
  }

  /** Returns how many milliseconds proposals may still wait; 0 if they are due. Called before a turn applies entries. */
  waitMs(nowMs: number, own: OwnProposals): number {
    return this.#raft.hasUncommittedEntries ? this.#commitWaitMs(nowMs) : this.#lingerMs(nowMs, own);
  }

  /** Passes the queued MsgProps to Raft, each once. */
  release(): void {
    if (this.#forwarded.length === 0) return;
    for (const message of this.#forwarded) this.#raft.step(message);
    this.#forwarded = [];
    this.#forwardedCount = 0;
    this.#forwardedWeight = 0;
  }

  #commitWaitMs(nowMs: number): number {
    if (nowMs >= this.#untilMs || this.#forwardedWeight >= WEIGHT_PER_TURN) return 0;
    return this.#raft.isLeader && this.#raft.committedIndex < this.#index ? this.#untilMs - nowMs : 0;
  }

  #lingerMs(nowMs: number, own: OwnProposals): number {
    const { isLeader, committedIndex, appliedIndex } = this.#raft;
    if (!isLeader || !this.#syncTimer.isSlow) return 0;
    const queued = own.unsentCount + this.#forwardedCount;
    if (committedIndex > appliedIndex) {
      const roundMs = Math.min(nowMs - this.#wroteMs, ROUND_SYNCS_MAX * this.#syncTimer.slowMs);
      this.#linger.begin(committedIndex - appliedIndex, queued, roundMs, nowMs);
    }
    // Further writes would not fit into the batch.
    if (own.unsentBytes + this.#forwardedWeight >= PROPOSED_WEIGHT_PER_TURN) return 0;
    return this.#linger.waitMs(queued, nowMs);
  }
}
