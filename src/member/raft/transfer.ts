/**
 * Leadership transfer (thesis §3.10): the leader stops accepting proposals, brings the transferee up to date, and sends
 * it MsgTimeoutNow.
 *
 * A transfer that does not complete within one election timeout is aborted (the transferee may have crashed), and
 * proposals are accepted again. The transferee campaigns without pre-vote and with campaignTransfer set, so that the
 * old leader's lease does not block it.
 */
import type { RaftCore } from './core.js';
import type { Progress } from './progress.js';
import { type MemberId, MessageType, NO_MEMBER } from './types.js';

/** Starts a transfer on the leader. Returns false if `to` is not another voter. Repeating a request has no effect. */
export function startTransfer(core: RaftCore, to: MemberId): boolean {
  const progress = core.tracker.get(to);
  if (progress === undefined || progress.isLearner || to === core.id) return false;
  if (core.leadTransferee === to) return true;
  core.leadTransferee = to;
  core.electionElapsedTicks = 0;
  if (!transferWhenCaughtUp(core, progress)) {
    progress.appendDue = true;
    core.replicationDue = true;
  }
  return true;
}

/** Sends MsgTimeoutNow if the transferee has the whole log. Returns whether it was sent. */
export function transferWhenCaughtUp(core: RaftCore, progress: Progress): boolean {
  if (progress.match !== core.log.lastIndex()) return false;
  core.outbox.put(core.draft(MessageType.TimeoutNow, progress.id));
  return true;
}

/**
 * Transfers leadership to the most up-to-date voter if the leader was removed or demoted. It does not simply step down,
 * because the others may need its heartbeats to learn that the change is committed, and its vote before that: if one of
 * two members is removed, the other cannot win an election in the old configuration alone.
 */
export function transferIfNotVoter(core: RaftCore): void {
  if (core.leadTransferee !== NO_MEMBER || core.tracker.isVoter(core.id)) return;
  let best: Progress | undefined;
  for (const voter of core.tracker.voters) {
    if (voter.recentActive && (best === undefined || voter.match > best.match)) best = voter;
  }
  if (best !== undefined) startTransfer(core, best.id);
}

export function abortTransfer(core: RaftCore): void {
  core.leadTransferee = NO_MEMBER;
}
