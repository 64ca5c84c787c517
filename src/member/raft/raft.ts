/**
 * The Raft core of one member: messages, ticks and proposals go in, Ready comes out (the loop is drawn in types.ts).
 *
 *     step, tick, propose, ...   ->   state (core.ts)   ->   hasReady / ready / advance
 *
 * The core is deterministic: it has no clock, no I/O, and no randomness except the injected source. The same calls
 * always produce the same Ready (I24).
 *
 * A new cluster is bootstrapped with committed conf changes 1..N in every member's log. One member calls campaign()
 * immediately. With preVote this costs one extra in-memory round trip and takes the normal election path.
 */
import { assert } from '../../base/assert.js';
import { findInconsistency } from './consistency.js';
import { RaftCore } from './core.js';
import { campaign, countOwnVote, flushVoteRequests, tickElection } from './election.js';
import { forwardProposals } from './follower.js';
import { Invariants } from './invariants.js';
import { tickLeader } from './leader-tick.js';
import { applyConfChange, maybeLeaveJoint, proposeAsLeader } from './membership.js';
import type { Progress } from './progress.js';
import { type RaftStatus, readStatus } from './raft-status.js';
import { acceptRead } from './reads.js';
import {
  ackOwnLog,
  flushHeartbeats,
  flushReplication,
  handleSnapshotReport,
  handleUnreachable,
  reduceUncommittedBytes,
} from './replication.js';
import { step } from './step.js';
import { startTransfer } from './transfer.js';
import {
  type CommittedConflict,
  type ConfChange,
  type ConfState,
  type Entry,
  type HardState,
  type MemberId,
  type Message,
  MessageType,
  NO_MEMBER,
  type Proposal,
  type ProposalResult,
  type RaftOptions,
  type ReadState,
  type Ready,
  Role,
  type SoftState,
} from './types.js';
import { markUncertain, mayHaveLostMoreThan } from './uncertain-log.js';

export class Raft {
  readonly #core: RaftCore;
  readonly #invariants: Invariants;
  /** The state in the last Ready, to detect changes. */
  #softState: SoftState;
  #hardState: HardState;
  /** The Ready that was returned and not passed to advance() yet. */
  #outstanding: Ready | undefined = undefined;

  constructor(options: RaftOptions) {
    this.#core = new RaftCore(options);
    if (options.uncertainTerm) markUncertain(this.#core, options.uncertainTerm);
    this.#invariants = new Invariants(this.#core);
    this.#softState = { leader: NO_MEMBER, role: Role.Follower };
    this.#hardState = this.#core.persisted;
  }

  get id(): MemberId {
    return this.#core.id;
  }

  get term(): number {
    return this.#core.term;
  }

  /** The known leader of the current term; 0n for none. */
  get leader(): MemberId {
    return this.#core.leader;
  }

  /** Whether the known leader has been silent for two election timeouts. A voter would have campaigned by then. */
  get isLeaderSilent(): boolean {
    return this.#core.electionElapsedTicks >= 2 * this.#core.options.electionTicks;
  }

  /** Whether a heartbeat would change nothing: the leader is alive, and every entry is committed and sent to all. */
  get isSettled(): boolean {
    const { role, leader, log, tracker, electionElapsedTicks, leadTransferee, id } = this.#core;
    if (leader === NO_MEMBER || log.applied < log.lastIndex()) return false;
    if (role !== Role.Leader) return electionElapsedTicks <= 1;
    return leadTransferee === NO_MEMBER && tracker.members.every(each => each.id === id || !each.awaitsResponse);
  }

  get hasUncommittedEntries(): boolean {
    return this.#core.log.committed < this.#core.log.lastIndex();
  }

  /** On a leader: whether a read waits for a quorum to confirm the leadership. */
  get hasUnconfirmedReads(): boolean {
    return this.#core.reads.count > 0;
  }

  /** On a leader: whether a write or a read waits for the responses of a quorum. */
  get awaitsQuorum(): boolean {
    return this.hasUncommittedEntries || this.hasUnconfirmedReads;
  }

  /** On a leader: whether {@link awaitsResponseOf} is true of any other member. */
  get awaitsFollower(): boolean {
    const { tracker, id } = this.#core;
    return tracker.members.some(each => each.id !== id && this.#awaitsResponseOf(each));
  }

  /** The member that this one voted for in the current term; 0n for none. */
  get vote(): MemberId {
    return this.#core.vote;
  }

  /** The log may have lost acknowledged entries of terms up to this one; 0 for none. It must survive a restart. */
  get uncertainTerm(): number {
    return this.#core.uncertainTerm;
  }

  /** Whether the log may lack entries that this member has acknowledged, and no leader has replaced them yet. */
  get uncertain(): boolean {
    return mayHaveLostMoreThan(this.#core, this.#core.log.lastTerm());
  }

  /** The last leader whose committed entries differed from this member's. The member does not follow it. */
  get committedConflict(): CommittedConflict | undefined {
    return this.#core.committedConflict;
  }

  get role(): Role {
    return this.#core.role;
  }

  get isLeader(): boolean {
    return this.#core.role === Role.Leader;
  }

  get lastIndex(): number {
    return this.#core.log.lastIndex();
  }

  get committedIndex(): number {
    return this.#core.log.committed;
  }

  get appliedIndex(): number {
    return this.#core.log.applied;
  }

  /** The current configuration: that of the last applied conf change or installed snapshot. */
  get confState(): ConfState {
    return this.#core.tracker.config;
  }

  /** On a leader: whether a configuration change may be in progress, so that another one would be rejected (I11). */
  get confChangePending(): boolean {
    return this.#core.pendingConfIndex > this.#core.log.applied;
  }

  /** The current status as plain data. Allocates a new object on every access. */
  get status(): RaftStatus {
    return readStatus(this.#core);
  }

  /** On a leader: returns whether the most up-to-date members form a quorum without the member `id`. */
  isOutsideQuorum(id: MemberId): boolean {
    return this.#core.tracker.isOutsideQuorum(id, this.#core.id);
  }

  /** On a leader: returns whether the members that confirmed the last reads form a quorum without the member `id`. */
  isOutsideReadQuorum(id: MemberId): boolean {
    return this.#core.tracker.isOutsideReadQuorum(id, this.#core.id);
  }

  /**
   * On a leader: returns whether it needs the acknowledgements of the member `id` for more than a quorum: to send it
   * further entries, to transfer the leadership, or to allow its promotion.
   */
  awaitsResponseOf(id: MemberId): boolean {
    const progress = this.#core.tracker.get(id);
    return progress === undefined || this.#awaitsResponseOf(progress);
  }

  /** Advances the logical clock by one tick. */
  tick(): void {
    this.#assertBetweenReadies();
    if (this.#core.role === Role.Leader) tickLeader(this.#core);
    else tickElection(this.#core);
  }

  /**
   * Handles a message from another member. Ignores stale messages and responses from non-members; asserts on impossible
   * ones.
   */
  step(message: Message): void {
    this.#assertBetweenReadies();
    step(this.#core, message);
  }

  /** Returns why a message from the untrusted link to `sender` must not be stepped, or undefined. */
  findInconsistency(sender: MemberId, message: Message): string | undefined {
    return findInconsistency(this.#core, sender, message);
  }

  /** Campaigns without waiting for a timeout, as the first member of a new cluster does. Does nothing on a leader. */
  campaign(): void {
    this.#assertBetweenReadies();
    this.#core.electionElapsedTicks = 0;
    campaign(this.#core, false);
  }

  /**
   * Proposes entries, all or none. A conf change that is not currently allowed is replaced by an empty entry. Proposals
   * are dropped without a leader, during a leadership transfer, beyond uncommittedBytesMax, and on a leader that was
   * removed.
   */
  propose(proposals: readonly Proposal[]): ProposalResult {
    const core = this.#core;
    assert(proposals.length > 0, 'proposals must not be empty');
    if (core.role === Role.Leader) return proposeAsLeader(core, proposals) ? 'accepted' : 'dropped';
    if (core.role !== Role.Follower || core.leader === NO_MEMBER) return 'dropped';
    forwardProposals(core, proposals);
    return 'forwarded';
  }

  /**
   * Requests a linearizable read. Once it is confirmed, Ready.readStates contains {index, context}; serve the read when
   * that index is applied. The response may never arrive (lost message, new leader). A retry may repeat the context,
   * but a later read needs a new one, not even used before a restart: the leader may still respond to the earlier
   * request, with an older index.
   */
  readIndex(context: number): ProposalResult {
    const core = this.#core;
    assert(Number.isSafeInteger(context) && context > 0, 'read context must be a positive safe integer', { context });
    if (core.role === Role.Leader) return acceptRead(core, core.id, context) ? 'accepted' : 'dropped';
    if (core.role !== Role.Follower || core.leader === NO_MEMBER) return 'dropped';
    const message = core.draft(MessageType.ReadIndex, core.leader);
    message.context = context;
    core.outbox.put(message);
    return 'forwarded';
  }

  /** Transfers leadership to the voter `to`; a follower forwards the request. Aborted after one election timeout. */
  transferLeadership(to: MemberId): ProposalResult {
    const core = this.#core;
    if (core.role === Role.Leader) return startTransfer(core, to) ? 'accepted' : 'dropped';
    if (core.role !== Role.Follower || core.leader === NO_MEMBER || core.leader === to) return 'dropped';
    const message = core.draft(MessageType.TransferLeader, core.leader);
    message.from = to;
    core.outbox.put(message);
    return 'forwarded';
  }

  /**
   * Applies a committed conf change; call it while applying the entry. A change that the member rejects is applied with
   * nodeId 0n. Returns the new configuration, which the member must persist with its state.
   */
  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#core, change);
  }

  /**
   * Reports that `id` runs, although it sends no messages. That counts as a message from it for CheckQuorum, and for the
   * election timeout if it is still the leader. It confirms no read and commits nothing.
   */
  reportBusy(id: MemberId, isLeader: boolean): void {
    const core = this.#core;
    const progress = core.tracker.get(id);
    if (progress !== undefined && core.role === Role.Leader) progress.recentActive = true;
    else if (isLeader && id === core.leader) core.electionElapsedTicks = 0;
  }

  /** Reports that messages to `id` could not be delivered. */
  reportUnreachable(id: MemberId): void {
    const progress = this.#core.tracker.get(id);
    if (progress !== undefined && this.#core.role === Role.Leader) handleUnreachable(progress);
  }

  /** Reports whether the snapshot to `id` was delivered completely. Must be called for every MsgSnap that was sent. */
  reportSnapshot(id: MemberId, ok: boolean): void {
    const progress = this.#core.tracker.get(id);
    if (progress !== undefined && this.#core.role === Role.Leader) handleSnapshotReport(progress, ok);
  }

  /** Ends the batch: creates the messages that are due, and returns whether the member has any work to do. */
  hasReady(): boolean {
    this.#assertBetweenReadies();
    const core = this.#core;
    this.#flush();
    return (
      core.log.hasUnstable() ||
      !core.outbox.isEmpty ||
      core.log.hasCommittedToApply() ||
      core.readStates.length > 0 ||
      core.log.pendingSnapshot() !== undefined ||
      this.#hardStateChanged() ||
      this.#softStateChanged()
    );
  }

  /** Returns the work of this batch. The caller must call advance() when it is done. */
  ready(): Ready {
    this.#assertBetweenReadies();
    const core = this.#core;
    this.#flush();
    const entries = core.log.unstable();
    const snapshot = core.log.pendingSnapshot();
    const hardStateChanged = this.#hardStateChanged();
    const hardState = hardStateChanged ? core.hardState : undefined;
    const termOrVoteChanged = core.term !== this.#hardState.term || core.vote !== this.#hardState.vote;
    const ready: Ready = {
      softState: this.#softStateChanged() ? { leader: core.leader, role: core.role } : undefined,
      hardState,
      entries,
      snapshot,
      committedEntries: this.#committedEntries(),
      sendNow: core.outbox.takeNow(),
      sendAfterPersist: core.outbox.takeAfterPersist(),
      readStates: this.#takeReadStates(),
      mustSync: entries.length > 0 || termOrVoteChanged || snapshot !== undefined,
    };
    if (ready.softState !== undefined) this.#softState = ready.softState;
    if (hardState !== undefined) this.#hardState = hardState;
    this.#outstanding = ready;
    return ready;
  }

  /**
   * Reports that the Ready was sent, persisted and applied. Only now do this member's own vote and log count (I6, I9).
   * If only the first `applied` of its committed entries were applied, the next Ready has the others again.
   */
  advance(ready: Ready, applied = ready.committedEntries.length): void {
    assert(this.#outstanding === ready, 'advance() must be called with the outstanding Ready');
    this.#outstanding = undefined;
    const core = this.#core;
    const { log } = core;
    if (ready.hardState !== undefined) core.persisted = ready.hardState;
    if (ready.snapshot !== undefined) log.snapshotInstalled(ready.snapshot.index);
    const last = ready.entries[ready.entries.length - 1];
    if (last !== undefined) log.stableTo(last.index, last.term);
    const { committedEntries } = ready;
    this.#markApplied(applied < committedEntries.length ? committedEntries.slice(0, applied) : committedEntries);
    if (core.role === Role.Leader) ackOwnLog(core);
    countOwnVote(core);
    this.#invariants.check();
  }

  #awaitsResponseOf(progress: Progress): boolean {
    return progress.awaitsResponse || progress.isLearner || progress.id === this.#core.leadTransferee;
  }

  #flush(): void {
    const core = this.#core;
    if (core.role === Role.Leader) {
      maybeLeaveJoint(core);
      flushReplication(core);
      flushHeartbeats(core);
    } else {
      flushVoteRequests(core);
    }
  }

  #committedEntries(): readonly Entry[] {
    const { log, options } = this.#core;
    const entries = log.committedToApply(options.committedBytesMax ?? options.messageBytesMax);
    // A quorum has these entries on disk. This member's log has them once this Ready's entries are appended.
    const last = entries[entries.length - 1];
    assert(last === undefined || last.index <= log.lastIndex(), 'I6: only persisted entries may be applied');
    return entries;
  }

  #markApplied(entries: readonly Entry[]): void {
    const { log } = this.#core;
    const last = entries[entries.length - 1];
    if (last === undefined) return;
    log.appliedTo(last.index);
    if (this.#core.role === Role.Leader) reduceUncommittedBytes(this.#core, entries);
  }

  #takeReadStates(): readonly ReadState[] {
    const readStates = this.#core.readStates;
    if (readStates.length > 0) this.#core.readStates = [];
    return readStates;
  }

  #hardStateChanged(): boolean {
    const { term, vote, log } = this.#core;
    return term !== this.#hardState.term || vote !== this.#hardState.vote || log.committed !== this.#hardState.commit;
  }

  #softStateChanged(): boolean {
    return this.#core.leader !== this.#softState.leader || this.#core.role !== this.#softState.role;
  }

  #assertBetweenReadies(): void {
    assert(this.#outstanding === undefined, 'advance() must precede the next step, tick or ready');
  }
}
