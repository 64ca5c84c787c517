/** The mistakes that docs/workload.md diagnoses. The variable MISTAKE adds one of them to every write. */
import type { EtcdClient } from 'kvorum/client';

const MISTAKES = new Map([
  ['hot-key', incrementVersion],
  ['slow-range', listNewestChanges],
  ['leak', awaitRollout],
]);

const { MISTAKE = '' } = process.env;
export const makeMistake = MISTAKES.get(MISTAKE);
if (MISTAKE && !makeMistake) throw new Error(`unknown MISTAKE ${MISTAKE}; use ${[...MISTAKES.keys()].join(', ')}`);

/** All writes compare and swap one key, so they repeat each other's work. */
async function incrementVersion(client: EtcdClient, _flag: string): Promise<void> {
  await client.stm(async tx => tx.put('version', String(Number((await tx.get('version'))?.value ?? 0) + 1)));
}

/** The server reads and sorts the whole audit log, whatever the limit is. */
async function listNewestChanges(client: EtcdClient): Promise<void> {
  await client.getAll({ prefix: 'audit/' }, { sortBy: 'modRevision', descending: true, limit: 10 });
}

/** Nothing cancels the watch or revokes the lease. */
async function awaitRollout(client: EtcdClient, flag: string): Promise<void> {
  await client.watch(`rollouts/${flag}`).created;
  await client.leaseGrant({ ttlSeconds: 3_600 });
}
