/** Waits for a leader on behalf of a lab request. */

import { plural } from '../base/prose.js';
import { StartError } from '../base/start-error.js';
import { LabError } from './error.js';
import { endpointOf, findMember, listPresentMembers } from './members.js';
import { type QueryParams, WAIT_MS } from './queries.js';
import type { Leader } from './responses.js';
import type { LabContext } from './state.js';

/** Waits for a leader that matches the query. Rejects with LabError. */
export async function waitForLeader(
  { cluster, proxy }: Pick<LabContext, 'cluster' | 'proxy'>,
  { after = 0, not, failover = false, timeoutMs = WAIT_MS.default }: QueryParams<'leader'>,
  signal?: AbortSignal,
): Promise<Leader> {
  const excluded = not === undefined ? undefined : findMember(cluster, not);
  if (failover) checkFailover(cluster);
  try {
    const options = { not: excluded, afterTerm: after, timeoutMs: Math.min(timeoutMs, WAIT_MS.max), signal };
    const leader = findMember(cluster, (await cluster.waitForLeader(options)).name);
    return { leader: leader.name, term: leader.term, endpoint: endpointOf(leader, proxy) };
  } catch (error) {
    if (!(error instanceof StartError && error.code === 'KVORUM_NO_LEADER')) throw error;
    const wanted = not === undefined ? `with a term greater than ${after}` : `other than ${not}`;
    throw new LabError(504, 'timeout', `no leader ${wanted} within ${timeoutMs} ms`);
  }
}

/** Throws LabError unless a quorum would remain without the leader. A member that is restarting counts as running. */
function checkFailover(cluster: LabContext['cluster']): void {
  const voters = listPresentMembers(cluster).filter(({ isLearner }) => !isLearner);
  const running = voters.filter(({ shouldRun, paused }) => shouldRun && !paused).length;
  if (running - 1 > voters.length / 2) return;
  const remedy = voters.length < 3 ? 'use at least 3 members' : 'heal the cluster first';
  const cause = `${running} of ${plural(voters.length, 'voting member')} running, and a quorum must remain`;
  throw new LabError(409, 'state', `no other member can become the leader: ${cause}; ${remedy}`);
}
