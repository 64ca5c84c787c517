/**
 * The entry point of this folder. Three policies trade a little latency for fewer fsyncs and turns:
 *
 *     a leader in a write burst              group-commit-delay.ts
 *     a member that a request does not need  standby.ts
 *     non-quorum follower with clients       deferred-append.ts
 *
 * On a slow disk (log/sync-timer.ts), every write counts as part of a burst, the delays grow with the fsync time, and no
 * follower is on standby. If the members share the flushes of that disk, no follower defers its write either: it would need
 * a flush of its own later.
 */
import type { OpenMember } from '../open.js';
import type { PeerLinks } from '../peer-links.js';
import { isAcceptance } from '../raft/outbox.js';
import { majority } from '../raft/quorum.js';
import { type Message, type Ready, Role } from '../raft/types.js';
import { BurstDetector } from './burst-detector.js';
import { CommitTimer } from './commit-timer.js';
import { DeferredAppend } from './deferred-append.js';
import { GroupCommitDelay, type OwnProposals } from './group-commit-delay.js';
import { Standby, type TurnKind } from './standby.js';

export class Batcher {
  /** Whether the last MsgApp said that the leader has a quorum without this follower. */
  isOutsideQuorum = false;
  readonly standby: Standby;
  readonly #open: OpenMember;
  readonly #burst: BurstDetector;
  readonly #groupCommit: GroupCommitDelay;
  readonly #commitTimer = new CommitTimer();
  readonly #deferred: DeferredAppend;
  readonly #heldAcks: Message[] = [];
  /** How much longer the proposals of the current turn may be delayed. */
  #delayMs = 0;
  /** The end of the leader's log before its previous write. */
  #earlierIndex = 0;

  /** `send` sends an acknowledgement that was deferred. */
  constructor(open: OpenMember, peers: PeerLinks, turn: TurnKind, send: (message: Message) => void) {
    const { limits, raft, syncTimer } = open;
    this.standby = new Standby(open, peers, turn);
    this.#open = open;
    this.#burst = new BurstDetector(limits.burstWrites, limits.burstGapMs);
    this.#groupCommit = new GroupCommitDelay(raft, syncTimer, limits.groupCommitDelayMs);
    this.#deferred = new DeferredAppend(open.log, syncTimer, this.#commitTimer, send, limits.deferMs);
  }

  /** Queues a follower's MsgProp for {@link releaseProposals}. */
  holdProposal(message: Message): void {
    this.#groupCommit.hold(message);
  }

  /** Passes the queued MsgProps to Raft, once in each turn. Returns false instead if all proposals must wait. */
  releaseProposals(nowMs: number, own: OwnProposals): boolean {
    this.#delayMs = this.#groupCommit.waitMs(nowMs, own);
    if (this.#delayMs > 0) return false;
    this.#groupCommit.release();
    return true;
  }

  /** Tells a disk that shares its flushes how many members will sync the batch that the leader is about to send. */
  announce(): void {
    const { disk, log, raft } = this.#open;
    if (disk.announceAppends === undefined) return;
    // A follower that lacks the batch before the previous one is down or slow, and must not delay the others.
    const current = this.#sharesSlowFlush
      ? raft.status.progress.filter(({ match }) => match >= this.#earlierIndex)
      : [];
    this.#earlierIndex = log.lastIndex();
    disk.announceAppends(Math.max(current.length, majority(raft.confState.voters.length)));
  }

  /**
   * Holds the acknowledgements of a persisted Ready for one turn. Returns false if the caller must send them.
   *
   * An acknowledgement starts the leader's next fsync. The requests that this follower has received during its own fsync
   * would miss that batch, unless they are forwarded together with the acknowledgement.
   */
  tryHoldAcks({ entries, sendAfterPersist }: Ready): boolean {
    if (!this.#open.syncTimer.isSlow || entries.length === 0 || !sendAfterPersist.every(isAcceptance)) return false;
    this.#heldAcks.push(...sendAfterPersist);
    return true;
  }

  /** Writes the held acknowledgements to the ring, where the turn's next flush publishes them. */
  releaseAcks(): void {
    if (this.#heldAcks.length === 0) return;
    for (const message of this.#heldAcks.splice(0)) this.standby.send(message);
  }

  /** Defers the write of a Ready and its acknowledgement. Returns false if the caller must persist it. */
  tryDefer(ready: Ready, nowMs: number): boolean {
    const { log, raft } = this.#open;
    if (raft.role !== Role.Follower || this.#sharesSlowFlush) return false;
    this.#commitTimer.update(ready.entries.at(-1)?.index ?? log.lastIndex(), raft.committedIndex, nowMs);
    // A follower on standby already writes in batches.
    if (!this.isOutsideQuorum || this.standby.isLagging) return false;
    return (this.#isInBurst || ready.committedEntries.length > 0) && this.#deferred.tryDefer(ready, nowMs);
  }

  /** Records that the turn that began at `nowMs` has appended entries. */
  appended(nowMs: number): void {
    const { disk, log, raft } = this.#open;
    // A burst only matters for saving fsyncs.
    if (disk.durable) this.#burst.appended(nowMs);
    if (raft.role === Role.Follower) this.standby.appended(nowMs);
    else if (this.#isInBurst) this.#groupCommit.wrote(log.lastIndex(), nowMs);
  }

  /** Writes and acknowledges the deferred entries. */
  flush(): void {
    this.#deferred.flush(this.#open.raft.term);
  }

  /** Calls {@link flush} if the deferred entries are due. Outside a burst they wait only for the turn's responses. */
  flushIfDue(nowMs: number): void {
    if (nowMs >= this.#deferred.dueMs || !this.#isInBurst) this.flush();
  }

  /** Called at the end of every turn. Returns how long the member may sleep, in milliseconds. */
  sleepMs(nowMs: number, hasWaiters: boolean): number {
    if (this.standby.endTurn(nowMs, hasWaiters) || this.#heldAcks.length > 0) return 0;
    const dueMs = Math.min(this.#deferred.dueMs, this.standby.dueMs);
    return Math.min(this.#delayMs > 0 ? this.#delayMs : Number.POSITIVE_INFINITY, Math.max(0, dueMs - nowMs));
  }

  get #sharesSlowFlush(): boolean {
    return this.#open.disk.announceAppends !== undefined && this.#open.syncTimer.isSlow;
  }

  get #isInBurst(): boolean {
    return this.#burst.isInBurst || this.#open.syncTimer.isSlow;
  }
}
