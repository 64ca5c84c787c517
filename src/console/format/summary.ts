/**
 * Summarizes the cluster state in prose: its health, the effect on writes, and the remedy.
 *
 *     summarize(state, 0) -> { level: 'healthy', title: 'm1 leads term 3', details: ['Elected with the votes of …'] }
 */

import { formatList, plural } from '../../base/prose.js';
import { assessHealth, findFollowers, type Health } from '../../lab/health.js';
import type { ClusterState, MemberState } from '../../lab/responses.js';

interface Summary extends Pick<Health, 'level' | 'title'> {
  readonly details: readonly string[];
}

const CORRUPT_REMEDY = 'To recover, replace the member whose data differ, then disarm the alarm.';

/** `settledIndex` is an index that every healthy member has by now. */
export function summarize(state: ClusterState, settledIndex: number): Summary {
  const health = assessHealth(state);
  const { level, title, problems, remedy } = health;
  const faults = [...problems, ...(remedy === null ? [] : [remedy])].map(
    clause =>
      `${clause.replace(/^(the|proxy|rule|run|release|to|if) /, word => word.charAt(0).toUpperCase() + word.slice(1))}.`,
  );
  if (level === 'unavailable') return { level, title, details: [...faults, ...describeRecovery(state, health)] };
  const lagging = findLagging(state, settledIndex);
  const details = [
    ...faults,
    ...state.members.flatMap(({ name, disk }) => (disk.full ? [`Writes through ${name} are rejected.`] : [])),
    ...describeElection(state),
    ...state.members.flatMap(member => (lagging.includes(member) ? describeLog(member, state) : [])),
    describeTolerance(health.toleratedFailures, state.members.length),
  ];
  return { level, title, details };
}

/**
 * Returns the members whose logs do not keep up. Under load every follower lacks the latest entries, so a follower
 * counts only if it lacks the entry at `settledIndex`.
 */
export function findLagging({ members, links, leader }: ClusterState, settledIndex: number): readonly MemberState[] {
  const leaderState = members.find(({ name }) => name === leader);
  const following = leaderState === undefined ? [] : findFollowers(leaderState, members, links);
  const committed = Math.max(...members.map(({ commitIndex }) => commitIndex));
  return members.filter(member =>
    following.includes(member)
      ? member.lastIndex < Math.min(settledIndex, committed)
      : member.commitIndex < Math.max(committed, member.lastIndex),
  );
}

/** Describes logs that have not diverged: which members lack entries, and what they wait for. */
export function describeReplication(state: ClusterState, settledIndex: number): string {
  const { members, links } = state;
  const { hasQuorum, leader } = assessHealth(state);
  const committed = Math.max(...members.map(({ commitIndex }) => commitIndex));
  const lagging = findLagging(state, settledIndex).filter(({ lastIndex }) => lastIndex < committed);
  const names = formatList(lagging.map(({ name }) => name));
  const missing = `${names} ${lagging.length === 1 ? 'is' : 'are'} missing the latest entries.`;
  const leaderState = members.find(({ name }) => name === leader);
  if (!hasQuorum || leaderState === undefined) {
    const cause = leader === null ? 'There is no leader' : `${leader} has no quorum`;
    return `${cause}, so no entry can be committed.${lagging.length === 0 ? '' : ` ${missing}`}`;
  }
  if (lagging.length === 0) return 'The members agree on the log. The newest entries may still be replicating.';
  const following = findFollowers(leaderState, members, links);
  const isSending = lagging.every(member => following.includes(member) && !member.isBlocked && !member.disk.full);
  return `${missing} ${leader} ${isSending ? 'is sending them' : 'will send them once the fault has ended'}.`;
}

function describeElection({ leader, quorum, members }: ClusterState): string[] {
  const term = members.find(({ name }) => name === leader)?.term;
  const voters = members.filter(({ vote, voteTerm }) => vote === leader && voteTerm === term).map(({ name }) => name);
  return members.length > 1 && voters.length >= quorum ? [`Elected with the votes of ${formatList(voters)}.`] : [];
}

function describeLog(member: MemberState, { members }: ClusterState): string[] {
  const { name, state, role, term, lastIndex, commitIndex } = member;
  if (state !== 'running') return [];
  const behind = Math.max(...members.map(other => other.lastIndex)) - lastIndex;
  const parts = [
    ...(role === 'leader' ? [`is a stale leader of term ${term}`] : []),
    ...(lastIndex > commitIndex
      ? [`has ${plural(lastIndex - commitIndex, 'uncommitted entry', 'uncommitted entries')}`]
      : []),
    ...(behind > 0 ? [`is ${plural(behind, 'entry', 'entries')} behind`] : []),
  ];
  return parts.length === 0 ? [] : [`${name} ${formatList(parts)}.`];
}

function describeTolerance(tolerated: number, members: number): string {
  if (members === 1) return 'A single member tolerates no failure. Add members to see elections.';
  if (tolerated === 0) return 'Writes will block if another member fails.';
  return `The cluster tolerates ${plural(tolerated, 'member failure')}.`;
}

function describeRecovery({ members, links, alarms, quorum }: ClusterState, { hasQuorum }: Health): string[] {
  if (hasQuorum) {
    if (alarms.length > 0) return alarms.includes('CORRUPT') ? [CORRUPT_REMEDY] : [];
    return ['To recover, clear the disk faults or free disk space.'];
  }
  const voters = members.filter(({ isLearner }) => !isLearner);
  if (voters.some(({ isBlocked }) => isBlocked)) return ['Writes block until a majority responds.'];
  const absent = voters.filter(({ state }) => state !== 'running');
  if (voters.length - absent.length >= quorum) {
    const hasCuts = links.some(({ cut, dropRate }) => cut || dropRate >= 1);
    return [`Writes block until a majority elects a leader${hasCuts ? ' or the links are healed' : ''}.`];
  }
  // A member that keeps dying has its own remedy.
  const remedies = absent
    .filter(({ failure }) => failure === undefined)
    .map(({ name, state, isDamaged }) => `${isDamaged ? 'replace' : state === 'down' ? 'start' : 'resume'} ${name}`);
  return [remedies.length === 0 ? 'Writes block.' : `Writes block. To recover, ${remedies.join(' or ')}.`];
}
