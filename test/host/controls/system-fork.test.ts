/** A fork starts with the state of the original cluster, and is independent from then on. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { startTestCluster } from '../../support/cluster.js';

test('a fork has the same state and member ids on other ports, and is independent', async t => {
  const cluster = await startTestCluster(t, { autoCompactionRetention: '5' });
  const client = cluster.client();
  await client.put('k', 'v');
  await client.leaseGrant({ ttlSeconds: 600, id: 5n });
  await client.put('on a lease', 'v', { lease: { id: 5n } });
  const checkpoint = await cluster.checkpoint();
  const fork = await cluster.fork();
  t.after(() => fork.close());
  assert.deepEqual(await fork.client().getAll({ prefix: '' }), await client.getAll({ prefix: '' }));
  assert.deepEqual(
    fork.members.map(({ id }) => id),
    cluster.members.map(({ id }) => id),
  );
  assert.equal(new Set([...fork.endpoints, ...cluster.endpoints]).size, 6);
  for (const [at, endpoint] of fork.endpoints.entries()) {
    const remote = connect({ endpoints: [endpoint] });
    t.after(() => remote.close());
    await remote.put('only there', `${at}`);
    assert.deepEqual((await remote.get('k'))?.value, 'v');
  }
  assert.equal(await client.get('only there'), undefined);
  await client.put('only here', 'v');
  assert.equal(await fork.client().get('only here'), undefined);
  assert.deepEqual((await fork.advance({ seconds: 700 })).expired, [5n]);
  assert.deepEqual(await client.leases(), [5n]);
  await checkpoint.restore();
  assert.equal(await client.get('only here'), undefined);
  // Fork the fork after the original is closed.
  await cluster.close();
  await using second = await fork.fork();
  assert.equal((await second.client().get('only there'))?.value, '2');
});

test('a fork has the added members and not the removed ones', async t => {
  const cluster = await startTestCluster(t, { tls: true, strictReconfigCheck: false });
  await cluster.client().put('k', 'v');
  const { name } = await cluster.addMember();
  await cluster.moveLeader('m2');
  await cluster.removeMember('m1');
  await using fork = await cluster.fork();
  assert.deepEqual(fork.members.map(member => member.name).sort(), ['m2', 'm3', name]);
  const { ca } = fork.tls ?? assert.fail('the fork has no certificates');
  await using remote = connect({ endpoints: fork.endpoints, tls: { ca } });
  assert.equal((await remote.get('k'))?.value, 'v');
});
