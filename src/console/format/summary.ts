/**
 * Summarizes the cluster state in prose: the leader, any problems, and their effect on writes.
 *
 *     summarize(state) -> { title: 'm1 leads term 3', details: ['Elected with the votes of m1 and m3.', …] }
 */
import type { ClusterState, LinkState, MemberState } from '../../lab/responses.js';
import { formatList, plural } from './numbers.js';

export interface Summary {
  readonly title: string;
  readonly details: readonly string[];
}

export function summarize({ leader, quorum, members, links }: ClusterState): Summary {
  const leaderState = members.find(({ name }) => name === leader);
  if (leaderState === undefined) return describeNoLeader(members, quorum);
  const following = findFollowers(leaderState, members, links);
  const voting = following.filter(({ role }) => role !== 'learner');
  if (voting.length < quorum) return describeLostQuorum(leaderState, members, following);
  const voters = members
    .filter(({ vote, voteTerm }) => vote === leader && voteTerm === leaderState.term)
    .map(({ name }) => name);
  const problems = members
    .map(member => describeProblem(member, leaderState, links))
    .filter(problem => problem !== undefined);
  const details = [
    ...(members.length > 1 && voters.length >= quorum ? [`Elected with the votes of ${formatList(voters)}.`] : []),
    ...problems,
    describeTolerance(voting.length - quorum, members.length),
  ];
  return { title: `${leader} leads term ${leaderState.term}`, details };
}

/** Returns the leader and the followers that it can still reach. */
export function findFollowers(
  leaderState: MemberState,
  members: readonly MemberState[],
  links: readonly LinkState[],
): readonly MemberState[] {
  const isCut = (name: string): boolean =>
    links.some(({ from, to, cut }) => cut && [from, to].includes(leaderState.name) && [from, to].includes(name));
  return members.filter(
    ({ name, state, leader }) =>
      name === leaderState.name || (state === 'running' && leader === leaderState.name && !isCut(name)),
  );
}

function describeTolerance(tolerated: number, members: number): string {
  if (members === 1) return 'A single member tolerates no failure. Add members to see elections.';
  if (tolerated === 0) return 'Writes will block if another member fails.';
  return `The cluster tolerates ${plural(tolerated, 'member failure')}.`;
}

/** Describes a leader that has lost its quorum but has not stepped down yet. */
function describeLostQuorum(
  leaderState: MemberState,
  members: readonly MemberState[],
  following: readonly MemberState[],
): Summary {
  const others = members
    .filter(member => member.state === 'running' && !following.includes(member))
    .map(({ name }) => name);
  const next = `${formatList(others)} will elect a new leader after the election timeout.`;
  const details = ['It cannot reach a majority, so it cannot commit entries.', ...(others.length > 1 ? [next] : [])];
  return { title: `${leaderState.name} has lost its quorum`, details };
}

function describeNoLeader(members: readonly MemberState[], quorum: number): Summary {
  const up = members.filter(({ state }) => state === 'running');
  const waiting = `An election needs ${quorum} of ${members.length} members. Writes block until then.`;
  if (up.length >= quorum) {
    return { title: 'No leader yet', details: ['The members wait for an election timeout, then vote.', waiting] };
  }
  const remedies = members
    .filter(({ state }) => state !== 'running')
    .map(({ name, state }) => `${state === 'down' ? 'start' : 'resume'} ${name}`);
  return { title: 'No leader', details: [waiting, `To recover, ${remedies.join(' or ')}.`] };
}

function describeProblem(
  member: MemberState,
  leaderState: MemberState,
  links: readonly LinkState[],
): string | undefined {
  const { name, state, role, term, leader, lastIndex, commitIndex } = member;
  if (name === leaderState.name) return undefined;
  if (state === 'down') return `${name} is down.`;
  if (state === 'paused') return `${name} is paused.`;
  const uncommittedCount = lastIndex - commitIndex;
  const uncommitted =
    uncommittedCount > 0 ? `has ${plural(uncommittedCount, 'uncommitted entry', 'uncommitted entries')}` : undefined;
  const isCut = links.some(({ from, to, cut }) => cut && from === leaderState.name && to === name);
  if (role === 'leader') return sentence(`${name} is a stale leader of term ${term}`, uncommitted);
  if (!isCut) return leader === leaderState.name ? undefined : `${name} has not heard from the leader yet.`;
  const campaigning = role === 'pre-candidate' ? 'is campaigning without success' : undefined;
  return sentence(`${name} is disconnected from the leader`, campaigning, uncommitted);
}

/** Joins clauses into a sentence: `a, b and c.` */
const sentence = (...parts: readonly (string | undefined)[]): string =>
  `${formatList(parts.filter(part => part !== undefined))}.`;
