/** Finds the fault of the cluster that keeps an operation of Kubernetes from finishing. */

import { StartError } from '../base/start-error.js';
import type { Cluster } from '../host/cluster/cluster.js';
import type { ClusterMember, MemberSupervisor } from '../host/cluster/supervisor.js';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';

const CHECK_INTERVAL_MS = 250;
/** Longer than a fault of `kvorum exec --chaos`, which a reset must outlast. */
const UNRESPONSIVE_MS = 3_500;

/**
 * Calls `onUnresponsive` if a member stays paused or cut off from the leader, until the timer is closed.
 *
 * The API server spreads its requests and watches over all members. It avoids one that is down, but waits for one whose
 * connections stay open, so a quorum does not help.
 */
export function watchMembers(cluster: Cluster, onUnresponsive: (error: StartError) => void): Timer {
  const faultySinceMs = new Map<ClusterMember, number>();
  return realClock.setInterval(() => {
    for (const member of cluster.members) {
      const fault = describeFault(cluster, member);
      const sinceMs = faultySinceMs.get(member) ?? realClock.nowMs();
      if (fault === undefined) faultySinceMs.delete(member);
      else if (realClock.nowMs() - sinceMs < UNRESPONSIVE_MS) faultySinceMs.set(member, sinceMs);
      else {
        const message = `kube-apiserver is waiting for member ${member.name}, which ${fault}, or stop the member`;
        onUnresponsive(new StartError('KVORUM_MEMBER_UNRESPONSIVE', message));
      }
    }
  }, CHECK_INTERVAL_MS);
}

/** Returns the end of the message of a timeout: the likely cause, if the cluster has a fault, and the remedy. */
export function adviseOnTimeout(cluster: Cluster): string {
  if (cluster.leader() === undefined) {
    const roles = cluster.members.map(member => `${member.name} ${roleOf(member)}`).join(', ');
    return `the cluster has no leader (${roles}); restore its quorum`;
  }
  if (cluster.rules.length > 0) return 'the cluster has injected rules; end them with heal(), or raise timeoutMs';
  return 'raise timeoutMs if the machine is slow';
}

function describeFault(cluster: Cluster, member: ClusterMember): string | undefined {
  if (member.paused) return 'is paused; resume it';
  const isCutOff = cluster.leader() !== undefined && roleOf(member)?.endsWith('candidate');
  return isCutOff ? 'cannot reach the leader; heal the cluster' : undefined;
}

function roleOf(member: ClusterMember): string | undefined {
  return (member as MemberSupervisor).role;
}
