/** Frees the space of a kvorum or etcd cluster: compacts, defragments each member, and clears NOSPACE. */
import { type EtcdClient, EtcdError } from '../../client/client.js';
import { EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { encode, enums } from '../../wire/schema.js';
import { connectTo, type Server } from '../connect/server.js';
import type { MemberReport } from '../status/report.js';

/** The time for each step. etcd takes about ten seconds to defragment a gigabyte. */
export const RECLAIM_TIMEOUT_MS = 120_000;

export interface Reclaimed {
  /** The revision before which the history was discarded. */
  readonly revision: number;
  /** Why a voting member was not defragmented, by its name. A learner serves no such request, and is left out. */
  readonly failures: ReadonlyMap<string, string>;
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
  const failures = new Map<string, string>();
  const voters = members.filter(({ role }) => role !== 'learner');
  // An etcd member serves nothing while it defragments, so the leader is last, in case that causes an election.
  for (const { name, state, endpoint } of voters.toSorted(
    (a, b) => Number(a.role === 'leader') - Number(b.role === 'leader'),
  )) {
    const failure =
      state === 'running' && endpoint !== null
        ? await withClient([endpoint], client => defragment(client, revision, timeoutMs))
        : `it is ${state}`;
    if (failure !== undefined) failures.set(name, failure);
  }
  return {
    revision,
    failures,
    hasClearedAlarm: await withClient(server.endpoints, each => clearNoSpace(each, timeoutMs)),
  };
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
  await client.compact(revision, { physical: true, timeoutMs }).catch((error: Error) => {
    if (error.message !== etcdError(EtcdErrorCode.Compacted).message) throw error;
  });
}

/** Leaves CORRUPT, which `disarm` would clear too. Returns whether there was an alarm. */
async function clearNoSpace(client: EtcdClient, timeoutMs: number): Promise<boolean> {
  const alarms = (await client.alarms({ timeoutMs })).filter(({ type }) => type === 'NOSPACE');
  for (const { memberId } of alarms) {
    const request = encode('etcdserverpb.AlarmRequest', {
      action: enums['etcdserverpb.AlarmRequest.AlarmAction'].DEACTIVATE,
      memberID: memberId,
      alarm: enums['etcdserverpb.AlarmType'].NOSPACE,
    });
    await client.channel.unary(Method.Alarm, request, { timeoutMs });
  }
  return alarms.length > 0;
}
