/** Splits a member's log into segments of entries with the same status. */
import type { IndexAndTerm, MemberState } from '../../lab/responses.js';

export interface Segment {
  readonly from: number;
  /** Exclusive end index. */
  readonly to: number;
  /** `divergent` means that the entries are not in the leader's log. */
  readonly kind: 'committed' | 'pending' | 'divergent';
}

const termAt = (runs: readonly IndexAndTerm[], index: number): number | undefined =>
  runs.findLast(([first]) => first <= index)?.[1];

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
    const isDivergent =
      leaderState !== undefined &&
      (from > leaderState.lastIndex || termAt(terms, from) !== termAt(leaderState.terms, from));
    const kind = from <= commitIndex ? 'committed' : isDivergent ? 'divergent' : 'pending';
    return { from, to: inside[at + 1] ?? lastIndex + 1, kind };
  });
}
