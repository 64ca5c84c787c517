/** Waits for a leader on behalf of a lab request. */

import { StartError } from '../base/start-error.js';
import { LabError } from './error.js';
import { type QueryParams, WAIT_MS } from './queries.js';
import type { Leader } from './responses.js';
import { endpointOf, findMember, type LabContext } from './state.js';

/** Waits for a leader that matches the query. Rejects with LabError on timeout. */
export async function waitForLeader(
  { cluster, proxy }: Pick<LabContext, 'cluster' | 'proxy'>,
  { after = 0, not, timeoutMs = WAIT_MS.default }: QueryParams<'leader'>,
  signal?: AbortSignal,
): Promise<Leader> {
  const excluded = not === undefined ? undefined : findMember(cluster, not);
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
