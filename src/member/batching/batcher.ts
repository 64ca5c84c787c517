/**
 * The entry point of this folder. During a write burst, three policies trade a little latency for fewer fsyncs and
 * turns:
 *
 *     leader                                 group-commit-delay.ts
 *     non-quorum follower without clients    wakeup-coalescer.ts
 *     non-quorum follower with clients       deferred-append.ts
 */
import { Doorbell } from '../../transport/doorbell.js';
import type { OpenMember } from '../open.js';
import { type Message, type Ready, Role } from '../raft/types.js';
import { BurstDetector } from './burst-detector.js';
import { DeferredAppend } from './deferred-append.js';
import { GroupCommitDelay } from './group-commit-delay.js';
import { WakeupCoalescer } from './wakeup-coalescer.js';

export class Batcher {
  /** Whether the last MsgApp said that the leader has a quorum without this follower. */
  isOutsideQuorum = false;
  readonly #open: OpenMember;
  readonly #burst: BurstDetector;
  readonly #groupCommit: GroupCommitDelay;
  readonly #wakeups: WakeupCoalescer;
  readonly #deferred: DeferredAppend;
  /** How long the current turn has delayed its Ready. */
  #delayMs = 0;

  /** `send` sends an acknowledgement that was deferred. */
  constructor(open: OpenMember, send: (message: Message) => void) {
    const { limits } = open;
    this.#open = open;
    this.#burst = new BurstDetector(limits.burstWrites, limits.burstGapMs);
    this.#groupCommit = new GroupCommitDelay(limits.groupCommitDelayMs);
    this.#wakeups = new WakeupCoalescer(new Doorbell(open.boot.doorbell), limits.burstWrites, limits.coalescedPollMs);
    this.#deferred = new DeferredAppend(open.log, send, limits.deferMs);
  }

  /** Whether the member may be behind its peers' messages, and must catch up before it accepts a call. */
  get isCoalescingWakeups(): boolean {
    return this.#wakeups.isCoalescing;
  }

  /** Decides, once in each turn, whether the leader leaves its next Ready to a later turn. Only writes are delayed. */
  delaysReady(nowMs: number, hasOnlyWrites: boolean): boolean {
    this.#delayMs = hasOnlyWrites ? this.#groupCommit.waitMs(this.#open.raft, nowMs) : 0;
    return this.#delayMs > 0;
  }

  /** Defers the write of a Ready and its acknowledgement. Returns false if the caller must persist it. */
  tryDefer(ready: Ready, nowMs: number): boolean {
    // A follower that coalesces wakeups already writes in batches.
    if (!this.isOutsideQuorum || !this.#burst.isInBurst || this.#wakeups.isCoalescing) return false;
    return this.#open.raft.role === Role.Follower && this.#deferred.tryDefer(ready, nowMs);
  }

  /** Records that the turn that began at `nowMs` has appended entries. */
  appended(nowMs: number): void {
    const { disk, log, raft } = this.#open;
    // A burst only matters for saving fsyncs.
    if (disk.durable) this.#burst.appended(nowMs);
    if (raft.role === Role.Follower) this.#wakeups.appended(nowMs);
    else if (this.#burst.isInBurst) this.#groupCommit.wrote(log.lastIndex(), nowMs);
  }

  /** Writes and acknowledges the deferred entries. */
  flush(): void {
    this.#deferred.flush(this.#open.raft.term);
  }

  /** Calls {@link flush} if the deferred entries are due. */
  flushIfDue(nowMs: number): void {
    if (nowMs >= this.#deferred.dueMs) this.flush();
  }

  /** Called at the end of every turn. Returns how long the member may sleep, in milliseconds. */
  sleepMs(nowMs: number, hasWaiters: boolean): number {
    const pollMs = this.#wakeups.sleepMs(nowMs, hasWaiters);
    return Math.min(this.#delayMs > 0 ? this.#delayMs : pollMs, Math.max(0, this.#deferred.dueMs - nowMs));
  }
}
