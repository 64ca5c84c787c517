/** The rule by which a change of the membership prevents the restore of a checkpoint. */

interface Role {
  readonly isLearner: boolean;
}

/**
 * Returns why a checkpoint that has the member `saved` cannot be restored, or undefined if that member allows it.
 * Membership cannot be rolled back. `current` is undefined if the member was removed.
 */
export function findRestoreObstacle(name: string, saved: Role, current: Role | undefined): string | undefined {
  if (current === undefined) return `member ${name} was removed since then, and a removed member never comes back`;
  if (!saved.isLearner || current.isLearner) return undefined;
  return `member ${name} was promoted since then, and a voter never becomes a learner again`;
}
