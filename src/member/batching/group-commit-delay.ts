/**
 * Holds back the leader's proposals until its previous WAL write is committed. The members then work in rounds: they
 * sync one batch at the same time, and exchange their messages before the next.
 *
 * An fsync blocks the thread. If the leader began the next one at once, the acknowledgement of the previous batch would
 * wait for it, and on a shared drive the follower's fsync would too. The delay is limited, so large writes and slow
 * links stay pipelined.
 *
 * Proposals wait outside Raft, to which the delay is a slow link. Heartbeats, reads and applying continue meanwhile.
 */

import type { SyncTimer } from '../log/sync-timer.js';
import type { Raft } from '../raft/raft.js';
import { type Message, totalEntryBytes } from '../raft/types.js';
import { WEIGHT_PER_TURN } from '../turn-limits.js';

/** On a shared drive, a follower's fsync may wait for those of the leader and of another follower. */
const DELAY_SYNCS = 4;

type DelayedRaft = Pick<Raft, 'isLeader' | 'committedIndex' | 'step'>;

export class GroupCommitDelay {
  readonly #raft: DelayedRaft;
  readonly #syncTimer: SyncTimer;
  readonly #delayMs: number;
  #index = 0;
  #untilMs = Number.NEGATIVE_INFINITY;
  /** The MsgProps that Raft has not received yet, and the weight of their entries. */
  #forwarded: Message[] = [];
  #forwardedWeight = 0;

  constructor(raft: DelayedRaft, syncTimer: SyncTimer, delayMs = 2) {
    this.#raft = raft;
    this.#syncTimer = syncTimer;
    this.#delayMs = delayMs;
  }

  /** Records that the leader's turn that began at `nowMs` has written its log up to `index`. */
  wrote(index: number, nowMs: number): void {
    // Lease expiry writes entries during a delay. If each one extended the delay, clients could wait forever.
    if (this.waitMs(nowMs) > 0) return;
    this.#index = index;
    this.#untilMs = nowMs + this.#delayMs + DELAY_SYNCS * this.#syncTimer.slowMs;
  }

  /** Queues a follower's MsgProp for {@link release}. */
  hold(message: Message): void {
    this.#forwarded.push(message);
    this.#forwardedWeight += totalEntryBytes(message.entries);
  }

  /** Returns how many milliseconds proposals may still wait; 0 if they are due. */
  waitMs(nowMs: number): number {
    if (nowMs >= this.#untilMs || this.#forwardedWeight >= WEIGHT_PER_TURN) return 0;
    return this.#raft.isLeader && this.#raft.committedIndex < this.#index ? this.#untilMs - nowMs : 0;
  }

  /** Passes the queued MsgProps to Raft, each once. */
  release(): void {
    if (this.#forwarded.length === 0) return;
    for (const message of this.#forwarded) this.#raft.step(message);
    this.#forwarded = [];
    this.#forwardedWeight = 0;
  }
}
