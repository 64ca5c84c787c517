/**
 * A large request is summed up by one member, and all make their checksums from that sum. Every way in which a value gets
 * into a record must give checksums that hold when logs and states are read again.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { startTestCluster } from '../../support/cluster.js';

/** Returns the values by their keys. */
async function writeInEveryWay(client: EtcdClient, prefix: string): Promise<Map<string, string>> {
  const values = new Map<string, string>();
  const made = (name: string, bytes: number) => {
    values.set(prefix + name, randomBytes(bytes / 2).toString('hex'));
    return { put: prefix + name, value: values.get(prefix + name) as string };
  };
  const lease = await client.lease({ ttlSeconds: 600 });
  for (const [{ put, value }, options] of [
    [made('small', 16_000), {}],
    [made('plain', 16_400), {}],
    [made('on a lease', 100_000), { lease, previous: true }],
    [made('largest', 1_500_000), {}],
    [made('long key'.repeat(4_000), 20_000), {}],
  ] as const) {
    await client.put(put, value, options);
  }
  await client.put(`${prefix}plain`, '', { ignoreValue: true });
  const guarded = made('guarded', 50_000);
  await client.txn({ compare: [{ key: guarded.put, version: 0 }], success: [guarded], failure: [{ get: 'other' }] });
  await client.txn({ success: [made('first of two', 30_000), made('second of two', 30_000)] });
  await client.txn({ success: [made('before', 10), made('between', 200_000), made('behind', 10)] });
  return values;
}

test('large values are whole in every member after all were killed, whichever member was called', async t => {
  const cluster = await startTestCluster(t, { logLevel: 'error' }, { compareHashes: true });
  const clients = cluster.members.map(({ endpoint }) => connect({ endpoints: endpoint }));
  t.after(() => {
    for (const client of clients) client.close();
  });
  const written = await Promise.all(clients.map((client, at) => writeInEveryWay(client, `${at}/`)));
  await Promise.all(cluster.members.map(member => member.kill()));
  await Promise.all(cluster.members.map(member => member.start()));
  for (const [key, value] of written.flatMap(values => [...values])) {
    assert.ok((await cluster.client().get(key))?.value === value, key.slice(0, 20));
  }
});
