/**
 * The state of one Raft member, and its role transitions.
 *
 *                  timeout            quorum of pre-votes        quorum of votes
 *     Follower --------------> PreCandidate ---------> Candidate ---------> Leader
 *        ^                          |                      |                   |
 *        +--------------------------+----------------------+-------------------+
 *          a higher term, a leader of this term, a lost vote, or a lost quorum (leader)
 *
 * The state is one object, shared by the stateless modules election, replication, reads, membership and follower. This
 * file defines what a role transition resets; it does not handle messages.
 */
import { assert } from '../../base/assert.js';
import { type Draft, draftMessage, Outbox } from './outbox.js';
import type { Vote } from './quorum.js';
import { LogView } from './raft-log.js';
import { ReadIndexQueue } from './read-index.js';
import { Tracker } from './tracker.js';
import {
  type CommittedConflict,
  type HardState,
  type MemberId,
  MessageType,
  NO_MEMBER,
  type RaftOptions,
  type ReadState,
  Role,
} from './types.js';

/** A read that is postponed until the leader has committed an entry of its own term. */
interface PendingRead {
  readonly from: MemberId;
  readonly context: number;
}

export class RaftCore {
  readonly id: MemberId;
  readonly options: RaftOptions;
  readonly log: LogView;
  readonly tracker: Tracker;
  readonly outbox = new Outbox();
  readonly reads = new ReadIndexQueue();
  readStates: ReadState[] = [];

  term: number;
  vote: MemberId;
  leader: MemberId = NO_MEMBER;
  role: Role = Role.Follower;
  /** The term and vote that are on disk. Updated by advance(). */
  persisted: HardState;
  /** The log may have lost acknowledged entries of terms up to this one (uncertain-log.ts); 0 for none. */
  uncertainTerm = 0;
  /** The last term that this member has led since its start (uncertain-log.ts); 0 for none. */
  ledTerm = 0;
  /** The last leader whose committed entries differed from this member's (committed-conflict.ts). */
  committedConflict: CommittedConflict | undefined = undefined;

  electionElapsedTicks = 0;
  heartbeatElapsedTicks = 0;
  randomizedElectionTicks = 0;

  /** Candidates: the votes received so far. A candidate's own vote is added only once it is on disk (I9). */
  readonly votes = new Map<MemberId, Vote>();
  ownVotePending = false;
  /** Candidates: whether the previous leader requested this election. */
  campaignTransfer = false;

  /** No committed entry between the applied index and this one is a conf change (I13), so they need no second scan. */
  confScanIndex = 0;

  /**
   * Leader: the index of its first entry. Only entries from there on are committed by counting replicas (§5.4.2, I7).
   */
  termStartIndex = 0;
  /** Leader: there may be an unapplied conf change at or below this index (I11). */
  pendingConfIndex = 0;
  /** Leader: data bytes of its term's entries that are not applied (I21). */
  uncommittedBytes = 0;
  leadTransferee: MemberId = NO_MEMBER;
  pendingReads: PendingRead[] = [];
  /**
   * Messages are due to the other members: MsgApps, heartbeats or vote requests. They are created once, at the end of
   * the batch.
   */
  replicationDue = false;
  heartbeatDue = false;
  voteRequestDue = false;

  constructor(options: RaftOptions) {
    checkOptions(options);
    const { storage, appliedIndex } = options;
    const { hardState, confState } = storage.initialState();
    // Applied entries were committed. The commit index on disk may lag, because it is written without an fsync.
    const committed = Math.max(hardState.commit, appliedIndex);
    this.id = options.id;
    this.options = options;
    this.log = new LogView(storage, committed, appliedIndex);
    this.tracker = new Tracker(options.inflightMessagesMax, options.inflightBytesMax ?? Infinity);
    this.tracker.switchTo(options.confState ?? confState, this.log.lastIndex());
    // A crash right after a snapshot was installed can leave a log with a newer term than the hard state. This member
    // has not voted in that term, or the hard state would contain the term.
    const newerTerm = this.log.lastTerm() > hardState.term;
    this.term = newerTerm ? this.log.lastTerm() : hardState.term;
    this.vote = newerTerm ? NO_MEMBER : hardState.vote;
    this.persisted = hardState;
    this.#randomizeElectionTimeout();
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  /** Starts a message of the current term; forwarded requests carry none (I20). */
  draft(type: MessageType, to: MemberId): Draft {
    const termless = type === MessageType.Prop || type === MessageType.ReadIndex;
    return draftMessage(type, this.id, to, termless ? 0 : this.term);
  }

  /** Whether this member may become leader: a voter whose log is usable. */
  isPromotable(): boolean {
    const self = this.tracker.get(this.id);
    return self !== undefined && !self.isLearner && this.log.pendingSnapshot() === undefined;
  }

  becomeFollower(term: number, leader: MemberId): void {
    assert(term >= this.term, 'I8: term must not decrease', { term, own: this.term });
    this.#reset(term);
    this.leader = leader;
    this.role = Role.Follower;
  }

  /** Starts the pre-vote phase. This changes neither term nor vote, so it does not disrupt the cluster (I22). */
  becomePreCandidate(): void {
    assert(this.role !== Role.Leader, 'a leader must not campaign');
    this.votes.clear();
    this.ownVotePending = false;
    this.campaignTransfer = false;
    this.leader = NO_MEMBER;
    this.role = Role.PreCandidate;
  }

  becomeCandidate(campaignTransfer: boolean): void {
    assert(this.role !== Role.Leader, 'a leader must not campaign');
    this.#reset(this.term + 1);
    this.campaignTransfer = campaignTransfer;
    this.vote = this.id;
    this.ownVotePending = true;
    this.role = Role.Candidate;
  }

  /** Becomes the leader. The caller must append the term's first entry immediately afterward. */
  becomeLeader(): void {
    assert(this.role === Role.Candidate, 'only a candidate can become leader', { role: this.role });
    assert(
      this.persisted.term === this.term && this.persisted.vote === this.id,
      "I9: a leader's own vote must be on disk",
    );
    this.#reset(this.term);
    this.role = Role.Leader;
    this.leader = this.id;
    this.ledTerm = this.term;
    this.termStartIndex = this.log.lastIndex() + 1;
    // Any conf change in the log must be applied before the next one is accepted (I11), and so must the first entry of
    // this term (I12).
    this.pendingConfIndex = this.termStartIndex;
    const self = this.tracker.get(this.id);
    if (self !== undefined) self.recentActive = true;
  }

  pastElectionTimeout(): boolean {
    return this.electionElapsedTicks >= this.randomizedElectionTicks;
  }

  #reset(term: number): void {
    if (term !== this.term) {
      this.term = term;
      this.vote = NO_MEMBER;
      this.outbox.dropAppendResponses();
    }
    this.leader = NO_MEMBER;
    this.electionElapsedTicks = 0;
    this.heartbeatElapsedTicks = 0;
    this.#randomizeElectionTimeout();
    this.votes.clear();
    this.ownVotePending = false;
    this.campaignTransfer = false;
    this.termStartIndex = 0;
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.leadTransferee = NO_MEMBER;
    this.reads.clear();
    this.pendingReads = [];
    this.replicationDue = false;
    this.heartbeatDue = false;
    this.voteRequestDue = false;
    for (const progress of this.tracker.members) {
      // A member's own match index covers only what is on disk (I6).
      const match = progress.id === this.id ? this.log.stableIndex() : 0;
      progress.reset(match, this.log.lastIndex() + 1);
    }
  }

  #randomizeElectionTimeout(): void {
    const { electionTicks, prng } = this.options;
    this.randomizedElectionTicks = electionTicks + prng.nextBelow(electionTicks);
  }
}

/** The data of a no-op. */
export const NO_DATA = new Uint8Array(0);

function checkOptions(options: RaftOptions): void {
  const { id, electionTicks, heartbeatTicks, messageBytesMax, uncommittedBytesMax } = options;
  assert(id !== NO_MEMBER, 'member id must not be 0');
  assert(heartbeatTicks >= 1 && electionTicks > heartbeatTicks, 'electionTicks must exceed heartbeatTicks', {
    electionTicks,
    heartbeatTicks,
  });
  assert(messageBytesMax > 0 && uncommittedBytesMax > 0, 'byte limits must be positive');
}
