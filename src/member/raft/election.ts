/**
 * Leader election: campaigning, voting and counting votes.
 *
 * The election timeout is randomized again at every role change. With preVote a member first checks whether it could
 * win, which changes no term or vote on any member (thesis §9.6, I22). With checkQuorum, members that heard from a
 * leader within the last election timeout ignore vote requests, so that a member that rejoins after a partition cannot
 * depose the leader (the lease of §6.4, as seen by the voters). A leadership transfer is exempt.
 *
 * Requests are resent every heartbeat interval to voters that have not responded. A repeated vote for the same
 * candidate counts once, and the first election of a new cluster need not wait a full timeout for a member that started
 * slightly later.
 *
 * A follower that rejects a pre-vote because its own log is newer campaigns as early as it may. A failover therefore takes
 * no longer if some followers lag, as those on standby do.
 *
 * Requests and rejections carry the sender's commit index. Without a leader, that is how a member learns that a
 * configuration change is committed, and stops waiting for the vote of a member that the change has removed.
 */
import { assert } from '../../base/assert.js';
import type { RaftCore } from './core.js';
import { NO_DATA } from './core.js';
import { hasUnappliedConfChange } from './membership.js';
import type { Draft } from './outbox.js';
import type { Vote } from './quorum.js';
import { appendAsLeader } from './replication.js';
import { EntryType, type MemberId, type Message, MessageType, NO_MEMBER, Role } from './types.js';
import { mayHaveLostMoreThan } from './uncertain-log.js';

/** Starts an election, unless this member is the leader or not eligible. A leadership `transfer` skips the pre-vote. */
export function campaign(core: RaftCore, transfer: boolean): void {
  if (core.role === Role.Leader || !core.isPromotable() || hasUnappliedConfChange(core)) return;
  if (core.options.preVote && !transfer) {
    core.becomePreCandidate();
    core.votes.set(core.id, ownVote(core));
    if (core.tracker.voteResult(core.votes) === 'won') startElection(core, false);
    else core.voteRequestDue = true;
    return;
  }
  startElection(core, transfer);
}

/** Handles a tick on a non-leader: campaigns on an election timeout, or resends pending vote requests. */
export function tickElection(core: RaftCore): void {
  core.electionElapsedTicks++;
  if (core.isPromotable() && core.pastElectionTimeout()) {
    core.electionElapsedTicks = 0;
    campaign(core, false);
    return;
  }
  if (core.role !== Role.PreCandidate && core.role !== Role.Candidate) return;
  if (core.electionElapsedTicks % core.options.heartbeatTicks === 0) core.voteRequestDue = true;
}

/** Whether a vote request must be ignored because a leader is believed to be alive (I22). */
export function isLeaseProtected(core: RaftCore, message: Message): boolean {
  if (message.campaignTransfer || !core.options.checkQuorum) return false;
  return core.leader !== NO_MEMBER && core.electionElapsedTicks < core.options.electionTicks;
}

/** Responds to a Vote or PreVote whose term is at least ours. */
export function handleVoteRequest(core: RaftCore, message: Message): void {
  const preVote = message.type === MessageType.PreVote;
  const free = core.vote === NO_MEMBER && core.leader === NO_MEMBER;
  const mayVote = core.vote === message.from || free || (preVote && message.term > core.term);
  const granted = mayVote && core.log.isUpToDate(message.index, message.logTerm);
  const response = core.draft(preVote ? MessageType.PreVoteResp : MessageType.VoteResp, message.from);
  // A granted pre-vote carries the requested term. A rejection carries this member's term, because the candidate may be
  // behind.
  response.term = granted ? message.term : core.term;
  response.reject = !granted;
  response.uncertain = granted && mayHaveLostMoreThan(core, message.logTerm, message.context);
  if (!granted) addCommit(core, response);
  core.outbox.put(response);
  if (preVote && mayVote && !granted && core.role === Role.Follower) {
    core.randomizedElectionTicks = core.options.electionTicks;
  }
  if (!granted || preVote) return;
  assert(message.term === core.term, 'I9: a vote must be for the current term', { term: message.term, own: core.term });
  core.vote = message.from;
  core.electionElapsedTicks = 0;
}

/** Counts a response to the current vote request. Ignores responses to earlier requests. */
export function handleVoteResponse(core: RaftCore, message: Message): void {
  const preVote = message.type === MessageType.PreVoteResp;
  if (preVote !== (core.role === Role.PreCandidate)) return;
  if (preVote && !message.reject && message.term !== core.term + 1) return;
  countVote(core, message.from, message.uncertain ? 'uncertain' : !message.reject);
}

/** Sends vote requests to the voters that have not responded yet. */
export function flushVoteRequests(core: RaftCore): void {
  if (!core.voteRequestDue) return;
  core.voteRequestDue = false;
  const preVote = core.role === Role.PreCandidate;
  const lastTerm = core.log.lastTerm();
  for (const { id } of core.tracker.voters) {
    if (id === core.id || core.votes.has(id)) continue;
    const message = core.draft(preVote ? MessageType.PreVote : MessageType.Vote, id);
    message.term = preVote ? core.term + 1 : core.term;
    message.index = core.log.lastIndex();
    message.logTerm = lastTerm;
    message.context = core.ledTerm;
    message.campaignTransfer = core.campaignTransfer;
    addCommit(core, message);
    core.outbox.put(message);
  }
}

/** Adopts the commit index from a vote request or rejection. It is valid regardless of the message's term. */
export function learnCommit(core: RaftCore, { commit, commitTerm }: Message): void {
  if (core.role === Role.Leader || !core.log.matches(commit, commitTerm) || !core.log.commitTo(commit)) return;
  if (core.role !== Role.Follower && hasUnappliedConfChange(core)) core.becomeFollower(core.term, NO_MEMBER);
}

function addCommit({ log }: RaftCore, message: Draft): void {
  message.commit = log.committed;
  message.commitTerm = log.term(log.committed) ?? 0;
}

/** Counts the candidate's own vote once it is on disk (I9). */
export function countOwnVote(core: RaftCore): void {
  if (core.role !== Role.Candidate || !core.ownVotePending) return;
  if (core.persisted.term !== core.term || core.persisted.vote !== core.id) return;
  core.ownVotePending = false;
  countVote(core, core.id, ownVote(core));
}

function ownVote(core: RaftCore): Vote {
  return mayHaveLostMoreThan(core, core.log.lastTerm()) ? 'uncertain' : true;
}

function startElection(core: RaftCore, transfer: boolean): void {
  core.becomeCandidate(transfer);
  core.voteRequestDue = true;
}

function countVote(core: RaftCore, from: MemberId, vote: Vote): void {
  // Only the first response counts: a member does not change its vote within a term.
  if (!core.votes.has(from)) core.votes.set(from, vote);
  const result = core.tracker.voteResult(core.votes);
  if (result === 'lost') core.becomeFollower(core.term, NO_MEMBER);
  if (result !== 'won') return;
  if (core.role === Role.PreCandidate) startElection(core, false);
  else winElection(core);
}

/** Becomes the leader and appends an empty entry, whose commit also commits all earlier entries (§5.4.2, §6.4). */
function winElection(core: RaftCore): void {
  core.becomeLeader();
  const appended = appendAsLeader(core, [{ type: EntryType.Normal, data: NO_DATA }]);
  assert(appended, 'I21: an empty entry must always be accepted');
}
