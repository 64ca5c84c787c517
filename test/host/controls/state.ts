/** Writes and reads every kind of state that a checkpoint covers. */
import type { TestContext } from 'node:test';
import type { Cluster, EtcdClient } from 'kvorum';
import { call, clientFor } from '../maintenance/calls.js';

/** Reads the state that clients can see: keys with their revisions, leases, users, roles, alarms. */
export async function readState(client: EtcdClient): Promise<unknown> {
  const { kvs, revision } = await client.getAll({ prefix: '' });
  const leases = (await client.leases()).sort();
  const users = await Promise.all((await client.user.list()).map(async name => [name, await client.user.get(name)]));
  const { errors } = await client.status();
  return { kvs, revision, leases, users, roles: await client.role.list(), errors };
}

/** Returns the distinct HashKV values of the members at a revision. */
export async function hashesOf(t: TestContext, { members }: Cluster, revision: number): Promise<unknown[]> {
  const hashes = members.map(async member => {
    const { hash } = await call(await clientFor(t, member), 'Maintenance/HashKV', { revision: BigInt(revision) });
    return hash;
  });
  return [...new Set(await Promise.all(hashes))];
}

/** Makes every kind of change that a test may leave behind. */
export async function changeEverything(client: EtcdClient): Promise<void> {
  for (let at = 0; at < 3; at += 1) await client.put(`mess/${at}`, 'x'.repeat(at));
  await client.put('kept', 'changed');
  await client.delete('deleted');
  await client.put('leased', 'on none');
  await client.leaseRevoke({ id: 77n });
  const { id } = await client.leaseGrant({ ttlSeconds: 60 });
  await client.put('on another', 'lease', { lease: { id } });
  await client.user.delete('ann');
  await client.user.add('bob', undefined);
  await client.role.add('other');
}

export async function populate(client: EtcdClient): Promise<void> {
  await client.put('kept', 'first');
  await client.put('kept', 'second');
  await client.put('gone', 'x');
  await client.delete('gone');
  await client.put('deleted', 'not yet');
  await client.leaseGrant({ ttlSeconds: 600, id: 77n });
  await client.put('leased', 'on 77', { lease: { id: 77n } });
  await client.role.add('reader');
  await client.user.add('ann', 'secret');
  await client.user.grantRole('ann', 'reader');
}
