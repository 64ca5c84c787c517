/** Copies the end of one Raft log to another. */
import type { HardState } from '../raft/types.js';
import type { RaftLog } from './raft-log.js';

const COPY_BYTES_MAX = 1 << 20;

/** Appends the entries that `to` lacks, and stores the given term and vote with the commit index of `from`. */
export function copyLog(from: RaftLog, to: RaftLog, { term, vote }: Omit<HardState, 'commit'>): void {
  const hardState = { term, vote, commit: to.lastIndex() };
  while (to.lastIndex() < from.lastIndex()) {
    to.append(from.entries(to.lastIndex() + 1, from.lastIndex() + 1, COPY_BYTES_MAX), hardState, true);
  }
  const commit = Math.max(hardState.commit, from.initialState().hardState.commit);
  to.append([], { term, vote, commit }, true);
}
