/**
 * A follower: takes entries, commit index and snapshots from the leader, and forwards requests to it.
 */
import { assert } from '../../base/assert.js';
import type { RaftCore } from './core.js';
import { entryOf, type Message, MessageType, NO_MEMBER, type Proposal, type SnapshotMetadata } from './types.js';
import { hasLostEntries, markUncertain } from './uncertain-log.js';

/**
 * Handles what only the leader of this term sends. Two leaders in one term would break Raft's guarantees, so the member
 * stops (I1).
 */
export function noteLeader(core: RaftCore, message: Message): void {
  assert(core.leader === NO_MEMBER || core.leader === message.from, 'I1: one leader in a term', {
    term: core.term,
    leader: core.leader,
    other: message.from,
  });
  core.leader = message.from;
  core.electionElapsedTicks = 0;
}

export function handleAppend(core: RaftCore, message: Message): void {
  const { log } = core;
  const response = core.draft(MessageType.AppResp, message.from);
  if (message.index < log.committed) {
    // An old append: what is committed here is also in the leader's log.
    response.index = log.committed;
    core.outbox.put(response);
    return;
  }
  const matched = log.maybeAppend(message.index, message.logTerm, message.entries);
  if (matched !== undefined) {
    log.commitTo(Math.min(message.commit, matched));
    // The disk has no room for any of the entries. As with a lost message, there is no answer, and the leader repeats
    // it after the next heartbeat.
    if (matched === message.index && message.entries.length > 0) return;
    response.index = matched;
    core.outbox.put(response);
    return;
  }
  // Skip our entries of terms above the leader's there: they cannot match. The leader does the same with our answer.
  const hint = log.findConflictByTerm(Math.min(message.index, log.lastIndex()), message.logTerm);
  response.reject = true;
  response.index = message.index;
  response.rejectHint = hint.index;
  response.logTerm = hint.term ?? 0;
  core.outbox.put(response);
}

export function handleHeartbeat(core: RaftCore, message: Message): void {
  if (hasLostEntries(core, message)) {
    markUncertain(core, core.term);
    // The higher term makes the leader step down.
    core.outbox.put(core.draft(MessageType.AppResp, message.from));
    return;
  }
  core.log.commitTo(message.commit);
  const response = core.draft(MessageType.HeartbeatResp, message.from);
  response.context = message.context;
  core.outbox.put(response);
}

/** The state has arrived. If it is newer than this log, Ready.snapshot asks the member to install it. */
export function handleSnapshot(core: RaftCore, message: Message): void {
  const { snapshot } = message;
  assert(snapshot !== undefined, 'a MsgSnap carries a snapshot');
  const installed = restoreSnapshot(core, snapshot);
  const response = core.draft(MessageType.AppResp, message.from);
  response.index = installed ? core.log.lastIndex() : core.log.committed;
  core.outbox.put(response);
}

/** Passes proposals to the leader as they are; they get their place in the log there. */
export function forwardProposals(core: RaftCore, proposals: readonly Proposal[]): void {
  const message = core.draft(MessageType.Prop, core.leader);
  message.entries = proposals.map(proposal => entryOf(proposal, 0, 0));
  core.outbox.put(message);
}

/**
 * Forwards a request unchanged. The answer goes to the member that sent it first. A request from the leader itself is
 * dropped.
 */
export function forwardToLeader(core: RaftCore, message: Message): void {
  if (core.leader === NO_MEMBER || core.leader === message.from) return;
  core.outbox.put({ ...message, to: core.leader });
}

/**
 * Returns whether the snapshot has replaced the log. Its configuration need not include this member. It may be from
 * before the member joined (the change that adds it is in the log after the snapshot), or tell the member that it was
 * removed.
 */
function restoreSnapshot(core: RaftCore, snapshot: SnapshotMetadata): boolean {
  const { log } = core;
  if (snapshot.index <= log.committed) return false;
  if (log.matches(snapshot.index, snapshot.term)) {
    log.commitTo(snapshot.index);
    return false;
  }
  log.restore(snapshot);
  core.tracker.switchTo(snapshot.confState, log.lastIndex());
  return true;
}
