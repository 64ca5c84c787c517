/** Waits for a leader on behalf of a lab request. */
import type { Cluster } from '../host/cluster/cluster.js';
import { StartError } from '../host/start-error.js';
import { LabError } from './error.js';
import type { Asked } from './queries.js';
import { seatOf } from './state.js';

const waitMsDefault = 10_000;
const waitMsMax = 600_000;

export interface Leader {
  readonly leader: string;
  readonly term: number;
  readonly endpoint: string;
}

/** Resolves when there is a leader as requested. Rejects with LabError when there is none in time. */
export async function nextLeader(
  cluster: Cluster,
  { after = 0, not, timeoutMs = waitMsDefault }: Asked<'leader'>,
  signal?: AbortSignal,
): Promise<Leader> {
  const excluded = not === undefined ? undefined : seatOf(cluster, not);
  try {
    const options = { not: excluded, afterTerm: after, timeoutMs: Math.min(timeoutMs, waitMsMax), signal };
    const { name, endpoint } = await cluster.waitForLeader(options);
    return { leader: name, term: seatOf(cluster, name).term, endpoint };
  } catch (error) {
    if (!(error instanceof StartError && error.code === 'KVORUM_NO_LEADER')) throw error;
    const wanted = not === undefined ? `of a term after ${after}` : `but ${not}`;
    throw new LabError(504, 'timeout', `no leader ${wanted} within ${timeoutMs} ms`);
  }
}
