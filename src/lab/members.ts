/** The members as the lab's actions see them, in a cluster of kvorum or of a real etcd. */
import { findMember as findByNameOrId } from '../host/arguments.js';
import type { Cluster, ClusterMember } from '../host/cluster/cluster.js';
import type { ClusterProxy } from '../host/cluster/proxy.js';
import { LabError } from './error.js';

/** A member with the internal properties that both kinds of cluster have. */
export interface LabMember extends ClusterMember {
  readonly term: number;
  readonly removed: boolean;
  readonly isLearner: boolean;
  /** Whether the member runs, or is about to be started or restarted. */
  readonly shouldRun: boolean;
}

/** Returns the members that were not removed. */
export function listPresentMembers({ members }: Pick<Cluster, 'members'>): LabMember[] {
  return (members as readonly LabMember[]).filter(({ removed }) => !removed);
}

/** Finds a member by name or hexadecimal ID, or as `leader`. Throws StartError or LabError if there is none. */
export function findMember(cluster: Pick<Cluster, 'members' | 'leader'>, nameOrId: string): LabMember {
  const members = cluster.members as readonly LabMember[];
  if (nameOrId !== 'leader' || members.some(({ name }) => name === nameOrId)) return findByNameOrId(members, nameOrId);
  const leader = cluster.leader();
  if (leader !== undefined) return findByNameOrId(members, leader);
  throw new LabError(409, 'member', 'there is no leader; name a member, or wait for one with kvorum lab leader');
}

/** Returns the URL at which the lab's users reach a member. It is empty while the proxy has none for a new member. */
export function endpointOf(member: LabMember, proxy: ClusterProxy | undefined): string {
  return proxy === undefined ? member.endpoint : (proxy.endpointOf(member.id) ?? '');
}
