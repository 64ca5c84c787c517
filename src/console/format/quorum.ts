/** What a cluster state says about the quorum, by the same rule as `waitForLeader`. */
import { findElectable } from '../../lab/health.js';
import type { ClusterState } from '../../lab/responses.js';

export interface Quorum {
  /** The members that reach a majority. Without any, the quorum is lost until a fault ends. */
  readonly electable: readonly string[];
  /** The leader, if it reaches a majority. */
  readonly leader: string | undefined;
  readonly term: number | undefined;
}

export function readQuorum({ leader, members, links }: ClusterState): Quorum {
  const electable = findElectable(members, links);
  const connected = members.filter(({ name }) => electable.includes(name));
  // A resumed leader keeps its role until it learns of a later term.
  const found = connected.find(({ name, term }) => name === leader && connected.every(other => other.term <= term));
  return { electable, leader: found?.name, term: found?.term };
}

/** Returns the names of the voting members. */
export function listVoters({ members }: ClusterState): string[] {
  return members.filter(({ isLearner }) => !isLearner).map(({ name }) => name);
}
