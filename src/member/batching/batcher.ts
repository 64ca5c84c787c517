/**
 * The entry point of this folder. Three policies trade a little latency for fewer fsyncs and turns:
 *
 *     a leader in a write burst              group-commit-delay.ts
 *     a member that a request does not need  standby.ts
 *     non-quorum follower with clients       deferred-append.ts
 */
import type { OpenMember } from '../open.js';
import type { PeerLinks } from '../peer-links.js';
import { type Message, type Ready, Role } from '../raft/types.js';
import { BurstDetector } from './burst-detector.js';
import { DeferredAppend } from './deferred-append.js';
import { GroupCommitDelay } from './group-commit-delay.js';
import { Standby, type TurnKind } from './standby.js';

export class Batcher {
  /** Whether the last MsgApp said that the leader has a quorum without this follower. */
  isOutsideQuorum = false;
  readonly standby: Standby;
  readonly #open: OpenMember;
  readonly #burst: BurstDetector;
  readonly #groupCommit: GroupCommitDelay;
  readonly #deferred: DeferredAppend;
  /** How long the current turn has delayed its Ready. */
  #delayMs = 0;

  /** `send` sends an acknowledgement that was deferred. */
  constructor(open: OpenMember, peers: PeerLinks, turn: TurnKind, send: (message: Message) => void) {
    const { limits } = open;
    this.standby = new Standby(open, peers, turn);
    this.#open = open;
    this.#burst = new BurstDetector(limits.burstWrites, limits.burstGapMs);
    this.#groupCommit = new GroupCommitDelay(limits.groupCommitDelayMs);
    this.#deferred = new DeferredAppend(open.log, send, limits.deferMs);
  }

  /** Decides, once in each turn, whether the leader leaves its next Ready to a later turn. Only writes are delayed. */
  delaysReady(nowMs: number, hasOnlyWrites: boolean): boolean {
    this.#delayMs = hasOnlyWrites ? this.#groupCommit.waitMs(this.#open.raft, nowMs) : 0;
    return this.#delayMs > 0;
  }

  /** Defers the write of a Ready and its acknowledgement. Returns false if the caller must persist it. */
  tryDefer(ready: Ready, nowMs: number): boolean {
    // A follower on standby already writes in batches.
    if (!this.isOutsideQuorum || this.standby.isLagging || this.#open.raft.role !== Role.Follower) return false;
    return (this.#burst.isInBurst || ready.committedEntries.length > 0) && this.#deferred.tryDefer(ready, nowMs);
  }

  /** Records that the turn that began at `nowMs` has appended entries. */
  appended(nowMs: number): void {
    const { disk, log, raft } = this.#open;
    // A burst only matters for saving fsyncs.
    if (disk.durable) this.#burst.appended(nowMs);
    if (raft.role === Role.Follower) this.standby.appended(nowMs);
    else if (this.#burst.isInBurst) this.#groupCommit.wrote(log.lastIndex(), nowMs);
  }

  /** Writes and acknowledges the deferred entries. */
  flush(): void {
    this.#deferred.flush(this.#open.raft.term);
  }

  /** Calls {@link flush} if the deferred entries are due. Outside a burst they wait only for the turn's responses. */
  flushIfDue(nowMs: number): void {
    if (nowMs >= this.#deferred.dueMs || !this.#burst.isInBurst) this.flush();
  }

  /** Called at the end of every turn. Returns how long the member may sleep, in milliseconds. */
  sleepMs(nowMs: number, hasWaiters: boolean): number {
    if (this.standby.endTurn(nowMs, hasWaiters)) return 0;
    const dueMs = Math.min(this.#deferred.dueMs, this.standby.dueMs);
    return Math.min(this.#delayMs > 0 ? this.#delayMs : Number.POSITIVE_INFINITY, Math.max(0, dueMs - nowMs));
  }
}
