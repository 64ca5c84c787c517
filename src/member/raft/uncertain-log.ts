/**
 * Handles a log that may have lost entries that its member has acknowledged. Raft assumes that this never happens: the
 * member could help to elect a leader that lacks a committed entry. There are two causes:
 *
 *   - The last WAL record is unreadable. A torn write, which was never acknowledged, and a damaged record, which was,
 *     look the same.
 *   - A heartbeat refers to an acknowledged entry that the log lacks: an old copy of the directory was restored.
 *
 * The lost entries are of the member's term or an earlier one. The member stores that term as `uncertainTerm` and moves
 * to the next. A leader of the old term then steps down, which discards its Progress for this member. Only leaders of
 * terms up to `uncertainTerm` can therefore have counted a lost entry. Two kinds of candidate have every entry that
 * those leaders commit:
 *
 *   - One whose log ends in a later term. The leader of that term had them (I4) before its own entries (I3).
 *   - One that has led `uncertainTerm` or a later term. It had those of earlier terms (I4), created those of its own,
 *     and no later leader replaces a committed entry. It must not have restarted since: a leader sends entries before
 *     its own fsync, and its disk may be damaged, too. `ledTerm` is therefore kept only in memory.
 *
 * I25: the member's vote for any other candidate counts only if all voters grant theirs. One of them then has the
 * entry, unless every copy is lost. Logs that were all torn still elect a leader.
 */
import type { RaftCore } from './core.js';
import { type Message, NO_MEMBER } from './types.js';

/** Records that entries of terms up to `term` may be lost, and leaves that term. */
export function markUncertain(core: RaftCore, term: number): void {
  core.uncertainTerm = term;
  if (core.term <= term) core.becomeFollower(term + 1, NO_MEMBER);
}

/**
 * Whether this member may have lost a committed entry that a candidate lacks. The candidate's last entry has
 * `lastTerm`, and `ledTerm` is the last term that it has led since its start.
 */
export function mayHaveLostMoreThan(core: RaftCore, lastTerm: number, ledTerm = 0): boolean {
  return ledTerm < core.uncertainTerm && lastTerm <= core.uncertainTerm;
}

/**
 * Returns whether the log lacks the acknowledged entry in a heartbeat. `logTerm` is 0 if the leader has compacted it.
 */
export function hasLostEntries({ log }: RaftCore, { index, logTerm }: Message): boolean {
  if (index <= log.committed) return false;
  return logTerm === 0 ? index > log.lastIndex() : !log.matches(index, logTerm);
}
