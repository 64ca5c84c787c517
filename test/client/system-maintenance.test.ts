/** Alarms, defragmentation, leader transfers, and mirrors of a restored store. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { followersOf, leaderOf, startTestCluster } from '../support/cluster.js';
import { eventually } from '../support/wait.js';
import { connectTestClient } from './servers.js';

test('a client recovers a full store with alarms(), compact(), defragment() and disarm()', async t => {
  const cluster = await startTestCluster(t, { members: 1, quotaBackendBytes: 4 << 20 });
  const client = connectTestClient(t, cluster.endpoints);
  assert.deepEqual([await client.alarms(), await client.disarm()], [[], []]);
  await eventually(
    () => client.put('large', Buffer.alloc(1 << 20)).catch(error => error.code),
    outcome => outcome === GrpcCode.ResourceExhausted,
  );
  const { memberId, dbSizeBytes } = await client.status();
  const alarms = await eventually(
    () => client.alarms(),
    found => found.length > 0,
  );
  assert.deepEqual(alarms, [{ memberId, type: 'NOSPACE' }]);
  await client.delete('large');
  await client.compact((await client.status()).revision, { physical: true });
  await client.defragment();
  assert.ok((await client.status()).dbSizeBytes < dbSizeBytes);
  assert.deepEqual([await client.disarm(), await client.alarms()], [alarms, []]);
  await client.put('small', '');
});

test("moveLeader() finds the leader among the endpoints, and fails at a follower's only endpoint", async t => {
  const cluster = await startTestCluster(t);
  const [next, other] = followersOf(cluster);
  const { memberId } = await cluster.client({ member: next }).status();
  await assert.rejects(connectTestClient(t, other.endpoint).moveLeader(memberId), {
    code: GrpcCode.FailedPrecondition,
  });
  await connectTestClient(
    t,
    [next, other, leaderOf(cluster)].map(({ endpoint }) => endpoint),
  ).moveLeader(memberId);
  assert.equal(await cluster.waitForLeader(), next);
});

test("sync() neither waits for another watch whose events a rule holds, nor overtakes the mirror's own", async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = connectTestClient(t, cluster.endpoints);
  using mirror = await client.mirror('mirrored');
  await client.watch('watched').created;
  const rule = cluster.inject({ method: 'Watch', key: 'watched', hold: true });
  await client.put('watched', '');
  await eventually(() => rule.held[0]);
  const onCall = t.mock.fn();
  subscribe('tracing:kvorum:client:call:start', onCall);
  t.after(() => void unsubscribe('tracing:kvorum:client:call:start', onCall));
  await mirror.sync();
  assert.deepEqual(
    onCall.mock.calls.map(({ arguments: [call] }) => call.method),
    ['Range', 'Status'],
  );
  cluster.inject({ method: 'Watch', key: 'mirrored', delayMs: 200 });
  await client.put('mirrored', 'late');
  await client.put('other', '');
  await mirror.sync();
  assert.equal(mirror.get('mirrored')?.value, 'late');
});

test('a mirror follows the store back to a checkpoint, in process and over the network', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  await client.put('kept', '1');
  const checkpoint = await cluster.checkpoint();
  using local = await client.mirror({ prefix: '' });
  using remote = await connectTestClient(t, cluster.endpoints).mirror({ prefix: '' });
  // After the restore, the revision stays below the mirror's, reaches it, and passes it.
  for (const writesAfter of [0, 2, 4]) {
    await checkpoint.restore();
    for (const value of ['a', 'b']) await client.put('k', value);
    await Promise.all([local.sync(), remote.sync()]);
    await checkpoint.restore();
    for (let count = 1; count <= writesAfter; count++) await client.put('k', String(count));
    for (const mirror of [local, remote]) {
      await mirror.sync();
      assert.deepEqual(
        [...mirror.values()].map(({ value }) => value),
        writesAfter === 0 ? ['1'] : [String(writesAfter), '1'],
      );
    }
  }
});
