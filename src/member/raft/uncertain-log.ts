/**
 * Handles a log that may have lost entries that its member has acknowledged. Raft assumes that this never happens: the
 * member could help to elect a leader that lacks a committed entry. There are two causes:
 *
 *   - The last WAL record is unreadable. A torn write, which was never acknowledged, and a damaged record, which was,
 *     look the same.
 *   - A heartbeat refers to an acknowledged entry that the log lacks: an old copy of the directory was restored.
 *
 * The lost entries are of the member's term or an earlier one. The member stores that term as `uncertainTerm` and moves
 * to the next. A leader of the old term then steps down, which discards its Progress for this member. Every later
 * leader has all committed entries, so a log that ends in a later term has them, too.
 *
 * I25: the member's vote for a candidate whose log ends in `uncertainTerm` or before counts only if all voters grant
 * theirs. One of them then has the entry, unless every copy is lost. Logs that were all torn still elect a leader.
 */
import type { RaftCore } from './core.js';
import { type Message, NO_MEMBER } from './types.js';

/** Records that entries of terms up to `term` may be lost, and leaves that term. */
export function markUncertain(core: RaftCore, term: number): void {
  core.uncertainTerm = term;
  if (core.term <= term) core.becomeFollower(term + 1, NO_MEMBER);
}

/** Whether this member may have lost a committed entry that is not in a log whose last entry has `lastTerm`. */
export function mayHaveLostMoreThan(core: RaftCore, lastTerm: number): boolean {
  return core.uncertainTerm > 0 && lastTerm <= core.uncertainTerm;
}

/**
 * Returns whether the log lacks the acknowledged entry in a heartbeat. `logTerm` is 0 if the leader has compacted it.
 */
export function hasLostEntries({ log }: RaftCore, { index, logTerm }: Message): boolean {
  if (index <= log.committed) return false;
  return logTerm === 0 ? index > log.lastIndex() : !log.matches(index, logTerm);
}
