/**
 * One member checksums a large request, and all members derive their checksums from that one. Every way to write a
 * value must produce checksums that verify when logs and states are read again.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { connect, type EtcdClient } from 'kvorum';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { ONE_THREAD } from '../threads.js';

/** Writes large values with every kind of request. Returns the values by key. */
async function writeInEveryWay(client: EtcdClient, prefix: string): Promise<Map<string, string>> {
  const values = new Map<string, string>();
  const createPut = (name: string, bytes: number) => {
    values.set(prefix + name, randomBytes(bytes / 2).toString('hex'));
    return { put: prefix + name, value: values.get(prefix + name) as string };
  };
  const lease = await client.lease({ ttlSeconds: 600 });
  for (const [{ put, value }, options] of [
    [createPut('small', 16_000), {}],
    [createPut('plain', 16_400), {}],
    [createPut('on a lease', 100_000), { lease, previous: true }],
    [createPut('largest', 1_500_000), {}],
    [createPut('long key'.repeat(4_000), 20_000), {}],
  ] as const) {
    await client.put(put, value, options);
  }
  await client.put(`${prefix}plain`, '', { ignoreValue: true });
  const guarded = createPut('guarded', 50_000);
  await client.txn({ compare: [{ key: guarded.put, version: 0 }], success: [guarded], failure: [{ get: 'other' }] });
  await client.txn({ success: [createPut('first of two', 30_000), createPut('second of two', 30_000)] });
  await client.txn({ success: [createPut('before', 10), createPut('between', 200_000), createPut('after', 10)] });
  return values;
}

test('large values are intact after all members were killed, whichever member received them', async t => {
  const options = { ...ONE_THREAD, dataDir: temporaryDirectory(t), logLevel: 'error' } as const;
  const cluster = await startTestCluster(t, options);
  const clients = cluster.members.map(({ endpoint }) => connect({ endpoints: endpoint }));
  t.after(() => {
    for (const client of clients) client.close();
  });
  const written = await Promise.all(clients.map((client, at) => writeInEveryWay(client, `${at}/`)));
  await Promise.all(cluster.members.map(member => member.kill()));
  await cluster.close();
  const restarted = await startTestCluster(t, options, { compareHashes: true });
  for (const [key, value] of written.flatMap(values => [...values])) {
    assert.ok((await restarted.client().get(key))?.value === value, key.slice(0, 20));
  }
});
