/** Changes the membership in the log of a member that is not running: `--force-new-cluster` and `member recover`. */
import { type Entry, EntryType, NO_MEMBER } from '../raft/types.js';
import { WEIGHT_PER_TURN } from '../turn-limits.js';
import type { RaftLog } from './raft-log.js';

/** Returns the configuration changes after `afterIndex`, committed or not. */
export function readConfChanges(log: RaftLog, afterIndex: number): Entry[] {
  const end = log.lastIndex() + 1;
  const changes: Entry[] = [];
  for (let index = afterIndex + 1; index < end; ) {
    const entries = log.entries(index, end, WEIGHT_PER_TURN);
    changes.push(...entries.filter(({ type }) => type !== EntryType.Normal));
    index += entries.length;
  }
  return changes;
}

/** Appends `changes` in the new term `term`, and commits the whole log. Does nothing without changes. */
export function forceCommit(log: RaftLog, changes: readonly Pick<Entry, 'type' | 'data'>[], term: number): void {
  if (changes.length === 0) return;
  const end = log.lastIndex() + 1;
  const entries = changes.map((change, at) => ({ ...change, term, index: end + at }));
  log.append(entries, { term, vote: NO_MEMBER, commit: end + entries.length - 1 }, true);
}
