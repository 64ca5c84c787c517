/**
 * Quorum arithmetic for simple and joint configurations: vote results, and the index that a quorum has reached.
 *
 * A configuration is one group of voters, or two while it is joint (thesis §4.3). Every decision needs a majority of
 * BOTH groups (I14): commits, elections, read confirmation and CheckQuorum all use this module. An empty group agrees
 * to everything, so that the empty outgoing half of a simple configuration has no effect.
 */

/** A voter's response: granted, rejected, or granted by a member whose log is uncertain (uncertain-log.ts). */
export type Vote = boolean | 'uncertain';

export type VoteResult = 'pending' | 'won' | 'lost';

/** Returns the number of votes needed in a group of `count` voters. */
export function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * Returns the highest index that a majority of `voters` has reached according to `reachedIndex`, or Infinity for an
 * empty group. Uses an O(n²) insertion sort in a scratch array, because groups are small and this runs for every batch.
 */
function reachedByMajority<Voter>(voters: readonly Voter[], reachedIndex: (voter: Voter) => number): number {
  const count = voters.length;
  if (count === 0) return Infinity;
  for (let i = 0; i < count; i++) {
    const index = reachedIndex(voters[i]!);
    let hole = i;
    while (hole > 0 && scratch[hole - 1]! < index) {
      scratch[hole] = scratch[hole - 1]!;
      hole--;
    }
    scratch[hole] = index;
  }
  return scratch[majority(count) - 1]!;
}

/** Returns the highest index that majorities of both groups have reached, or 0 if there are no voters. */
export function reachedByQuorum<Voter>(
  incoming: readonly Voter[],
  outgoing: readonly Voter[],
  reachedIndex: (voter: Voter) => number,
): number {
  const a = reachedByMajority(incoming, reachedIndex);
  const b = reachedByMajority(outgoing, reachedIndex);
  const index = Math.min(a, b);
  return index === Infinity ? 0 : index;
}

/**
 * Returns the outcome of a vote in one group. `voteOf` returns undefined for a voter that has not responded. An
 * uncertain vote counts only if the group is unanimous (I25).
 */
function majorityVote<Voter>(voters: readonly Voter[], voteOf: (voter: Voter) => Vote | undefined): VoteResult {
  let granted = 0;
  let missing = 0;
  let rejected = 0;
  for (const voter of voters) {
    const vote = voteOf(voter);
    if (vote === undefined) missing++;
    else if (vote === true) granted++;
    else if (vote === false) rejected++;
  }
  const needed = majority(voters.length);
  if (granted >= needed || missing + rejected === 0) return 'won';
  return granted + missing >= needed || rejected === 0 ? 'pending' : 'lost';
}

/** Returns the outcome of a vote that must be won in both groups. */
export function quorumVote<Voter>(
  incoming: readonly Voter[],
  outgoing: readonly Voter[],
  voteOf: (voter: Voter) => Vote | undefined,
): VoteResult {
  const a = majorityVote(incoming, voteOf);
  const b = majorityVote(outgoing, voteOf);
  if (a === b) return a;
  return a === 'lost' || b === 'lost' ? 'lost' : 'pending';
}

const scratch: number[] = [];
