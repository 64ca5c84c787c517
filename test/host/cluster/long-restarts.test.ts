/** Repeated kills and restarts, and large clusters, with a thread for each member. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type ClusterMember, connect, type EtcdClient } from 'kvorum';
import { Prng } from '../../../src/base/prng.js';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { ONE_THREAD } from '../threads.js';
import { assertIntact, damage, previousFiles, stoppedCluster } from './damage.js';

test('the cluster serves writes while each member in turn is killed and restarted', async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS, { compareHashes: true });
  for (const [at, member] of cluster.members.entries()) {
    await waitUntilSettled(cluster);
    await member.kill();
    await cluster.client().put(`while ${member.name} is down`, String(at));
    await member.start();
  }
  assert.equal((await cluster.client().getAll({ prefix: 'while' })).kvs.length, 3);
});

test('a cluster of 5 members serves writes', async t => {
  const cluster = await startTestCluster(t, { members: 5 });
  await cluster.client().put('k', 'v');
  assert.equal((await cluster.client().memberList()).length, 5);
});

test('of overlapping starts, stops and kills, the last one decides', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const member = cluster.member('m1');
  const prng = new Prng(1);
  const actions = ['start', 'start', 'stop', 'kill'] as const satisfies (keyof ClusterMember)[];
  for (let round = 0; round < 10; round += 1) {
    const chosen = Array.from({ length: 3 }, () => actions[prng.nextBelow(actions.length)] ?? 'start');
    await Promise.all(chosen.map(action => member[action]()));
    const isUp = chosen.at(-1) === 'start';
    const responds = await fetch(`${member.endpoint}/version`, { headers: { connection: 'close' } }).then(
      response => response.ok,
      () => false,
    );
    assert.deepEqual([member.running, responds], [isUp, isUp], chosen.join(', '));
  }
  await cluster.close();
  await assert.rejects(member.start(), { code: 'KVORUM_CLUSTER_CLOSED' });
});

// One member checksums a large request, and all members derive their checksums from that one. Every way to write a
// value must produce checksums that verify when logs and states are read again.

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
  const options = { dataDir: temporaryDirectory(t), logLevel: 'error' } as const;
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

test('two damaged members of five are replaced under load, and a restart keeps every write', async t => {
  const dataDir = await stoppedCluster({ members: 5 });
  damage(dataDir, 'm1', 'm4');
  const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir, members: 5 });
  let isReplacing = true;
  const replaced = Promise.all(['m1', 'm4'].map(name => cluster.replaceMember(name))).finally(() => {
    isReplacing = false;
  });
  let count = 0;
  do await cluster.client().put('k', String(++count));
  while (isReplacing);
  await replaced;
  assert.equal(statSync(join(previousFiles(dataDir, 'm1')[0] as string, 'wal-0')).size, 0);
  await cluster.close();
  await assertIntact(await startTestCluster(t, { ...ONE_THREAD, dataDir, members: 5 }), String(count));
});
