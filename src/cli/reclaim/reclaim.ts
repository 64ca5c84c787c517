/** Frees the space of a kvorum or etcd cluster: compacts, defragments each member, and clears NOSPACE. */
import { disarmAll } from '../../client/admin/alarms.js';
import { type EtcdClient, EtcdError } from '../../client/client.js';
import { hasEtcdMessage } from '../../client/errors.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { connectTo, type Server } from '../connect/server.js';
import type { MemberReport } from '../status/report.js';

/** The time for each step. A defragmentation copies all live data of a member. */
export const RECLAIM_TIMEOUT_MS = 120_000;

export interface Reclaimed {
  /** The revision before which the history was discarded. */
  readonly revision: number;
  /** Why a voting member was not defragmented, by its name. */
  readonly failures: ReadonlyMap<string, string>;
  /** The names of the learners, which serve no such request and are left out. */
  readonly learners: readonly string[];
  readonly hasClearedAlarm: boolean;
}

/** Rejects with EtcdError if the cluster cannot compact. The failure of one member does not stop the others. */
export async function reclaimSpace(
  server: Server,
  members: readonly MemberReport[],
  timeoutMs = RECLAIM_TIMEOUT_MS,
): Promise<Reclaimed> {
  const withClient = async <Result>(endpoints: readonly string[], use: (client: EtcdClient) => Promise<Result>) => {
    const client = connectTo({ ...server, endpoints });
    return await use(client).finally(() => client.close());
  };
  const revision = await withClient(server.endpoints, async client => {
    const { revision } = await client.getAll('health', { countOnly: true, timeoutMs });
    await compact(client, revision, timeoutMs);
    return revision;
  });
  // A learner that is down has no role in the report.
  const listed = await withClient(server.endpoints, client => client.memberList({ timeoutMs }));
  const isLearner = ({ id }: MemberReport): boolean =>
    listed.some(each => each.isLearner && each.id.toString(16) === id);
  const failures = new Map<string, string>();
  // An etcd member serves nothing while it defragments, so the leader is last, in case that causes an election.
  const voters = members
    .filter(member => !isLearner(member))
    .toSorted((a, b) => Number(a.role === 'leader') - Number(b.role === 'leader'));
  for (const { name, state, endpoint } of voters) {
    const failure =
      state === 'running' && endpoint !== null
        ? await withClient([endpoint], client => defragment(client, revision, timeoutMs))
        : `it is ${state}`;
    if (failure !== undefined) failures.set(name, failure);
  }
  // CORRUPT has another cause, and must stay.
  const cleared = await withClient(server.endpoints, ({ channel }) => disarmAll(channel, { timeoutMs }, 'NOSPACE'));
  const learners = members.filter(isLearner).map(({ name }) => name);
  return { revision, failures, learners, hasClearedAlarm: cleared.length > 0 };
}

/** Returns the message of a failure. */
async function defragment(client: EtcdClient, revision: number, timeoutMs: number): Promise<string | undefined> {
  try {
    // Only the member that is asked waits for the removal of the old revisions, and does so also if it is asked again.
    await compact(client, revision, timeoutMs);
    await client.defragment({ timeoutMs });
    return undefined;
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    return error.message;
  }
}

async function compact(client: EtcdClient, revision: number, timeoutMs: number): Promise<void> {
  await client.compact(revision, { physical: true, timeoutMs }).catch(error => {
    if (!hasEtcdMessage(error, EtcdErrorCode.Compacted)) throw error;
  });
}
