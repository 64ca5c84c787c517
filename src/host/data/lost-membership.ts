/**
 * The membership changes that `kvorum member recover` repeats, because the log that it keeps ends before them. A removed
 * member would otherwise count as a voter again (M3), and an added one would have files but no place in the cluster.
 */
import type { IntactMember, MembershipChange } from '../../transport/tasks.js';
import { idToHex } from '../../wire/ids.js';
import { type ClusterDescription, currentMembers } from './description.js';

/**
 * Returns the changes that give `kept`, the log of member `keptId`, the members of `description`.
 *
 * @param removedIds - The members that the states of other members list as removed.
 */
export function findLostChanges(
  description: ClusterDescription,
  keptId: string,
  kept: IntactMember,
  removedIds: readonly bigint[],
): MembershipChange[] {
  const described = currentMembers(description).map(member => ({ ...member, id: BigInt(`0x${member.id}`) }));
  const isOutdated = kept.appliedIndex < (description.membersIndex ?? 0);
  const removed = kept.members.filter(({ id, name }) => {
    if (described.some(member => member.id === id)) return false;
    // Earlier releases only dropped an added member from the description. It was listed there before it got its name.
    return description.removed?.includes(idToHex(id)) || removedIds.includes(id) || (isOutdated && name !== '');
  });
  const remaining = kept.members.filter(member => !removed.includes(member));
  const promoted = remaining.every(({ isLearner }) => isLearner)
    ? described.filter(({ id }) => idToHex(id) === keptId)
    : [];
  const added = described.filter(
    ({ id }) => !kept.removedIds.includes(id) && !remaining.some(member => member.id === id),
  );
  return [
    ...promoted.map(member => ({ kind: 'promote' as const, member })),
    ...removed.map(member => ({ kind: 'remove' as const, member })),
    // The description does not say which members vote, and a promotion cannot be undone.
    ...added.map(member => ({ kind: 'addLearner' as const, member })),
  ];
}

/** Returns one line that tells the operator of a change to the log of the member `source`. */
export function describeLostChange({ kind, member }: MembershipChange, source: string): string {
  const id = idToHex(member.id);
  const label = member.name === '' ? id : `${member.name} (${id})`;
  if (kind === 'promote') return `all voters in the log of ${source} were removed later; ${source} is now a voter`;
  if (kind === 'remove') return `the log of ${source} lacked the removal of member ${label}; it stays removed`;
  const remedy = `to let it vote, start the cluster and run: kvorum member promote ${id}`;
  return `the log of ${source} lacked the addition of member ${label}; it is now a learner; ${remedy}`;
}
