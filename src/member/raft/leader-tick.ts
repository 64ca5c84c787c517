/**
 * Handles ticks on a leader: sends heartbeats, and once per election timeout checks that a quorum is still active
 * (CheckQuorum, I22) and aborts an unfinished leadership transfer.
 */
import type { RaftCore } from './core.js';
import { abortTransfer, transferIfNotVoter } from './transfer.js';
import { NO_MEMBER } from './types.js';

export function tickLeader(core: RaftCore): void {
  core.electionElapsedTicks++;
  core.heartbeatElapsedTicks++;
  if (core.electionElapsedTicks >= core.options.electionTicks) {
    core.electionElapsedTicks = 0;
    if (core.options.checkQuorum && !checkQuorum(core)) {
      core.becomeFollower(core.term, NO_MEMBER);
      return;
    }
    abortTransfer(core);
  }
  if (core.heartbeatElapsedTicks >= core.options.heartbeatTicks) {
    core.heartbeatElapsedTicks = 0;
    core.heartbeatDue = true;
    transferIfNotVoter(core);
  }
}

/** Returns whether a quorum responded within the last election timeout, and resets the activity flags. */
function checkQuorum(core: RaftCore): boolean {
  const self = core.tracker.get(core.id);
  if (self !== undefined) self.recentActive = true;
  const active = core.tracker.isQuorumActive();
  for (const progress of core.tracker.members) if (progress.id !== core.id) progress.recentActive = false;
  return active;
}
