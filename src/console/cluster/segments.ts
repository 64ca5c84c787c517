/** Splits a member's log into segments of entries with the same status. */
import type { IndexAndTerm, MemberState } from '../../lab/responses.js';

interface Segment {
  readonly from: number;
  /** Exclusive end index. */
  readonly to: number;
  /** `divergent` means that the entries are not in the leader's log. */
  readonly kind: 'committed' | 'pending' | 'divergent';
}

const termAt = (runs: readonly IndexAndTerm[], index: number): number | undefined =>
  runs.findLast(([first]) => first <= index)?.[1];

function isDivergent(index: number, term: number | undefined, leaderState: MemberState | undefined): boolean {
  if (leaderState === undefined || term === undefined) return false;
  // The members are not read at the same instant, so a follower may seem to be ahead of its leader.
  if (index > leaderState.lastIndex) return term < leaderState.term;
  return term !== (termAt(leaderState.terms, index) ?? term);
}

/** Returns the segments from index `start` on. `leaderState` is undefined if there is no leader. */
export function splitLog(member: MemberState, leaderState: MemberState | undefined, start: number): readonly Segment[] {
  const { terms, lastIndex, commitIndex } = member;
  const edges = [
    start,
    commitIndex + 1,
    ...terms.map(([first]) => first),
    ...(leaderState?.terms ?? []).map(([first]) => first),
    (leaderState?.lastIndex ?? 0) + 1,
  ];
  const inside = [...new Set(edges.map(edge => Math.max(start, 1, edge)))]
    .filter(edge => edge <= lastIndex)
    .sort((a, b) => a - b);
  return inside.map((from, at) => {
    const kind =
      from <= commitIndex ? 'committed' : isDivergent(from, termAt(terms, from), leaderState) ? 'divergent' : 'pending';
    return { from, to: inside[at + 1] ?? lastIndex + 1, kind };
  });
}
