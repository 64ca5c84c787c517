/**
 * The watch streams of a remote client. Watches share a stream, and still behave as if each had its own. A watch that
 * reconnects must find the history that it has been following.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { CompactedError } from 'kvorum';
import { connectInternally } from '../../src/client/connect.js';
import { followerOf, leaderOf, startTestCluster, waitUntilSettled } from '../support/cluster.js';
import { startRelay } from '../support/relay.js';
import { connectTestClient, nextEvent } from './servers.js';
import { type RestorableServer, runContinuityCases } from './watch-continuity-cases.js';
import { LARGE_VALUE, runSharingCases, STREAMS_MAX, writeLargeValues } from './watch-sharing-cases.js';

test('shared watch streams', async t => {
  const cluster = await startTestCluster(t, { members: 1, maxConcurrentStreams: STREAMS_MAX, bcryptCost: 4 });
  await runSharingCases(t, cluster.endpoints[0]!);
});

test('a watch that is created after advance() has expired the token logs in again', async t => {
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const client = connectTestClient(t, cluster.endpoints, { username: 'root', password: 'secret' });
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const first = client.watch('k');
  await first.created;
  await cluster.advance({ seconds: 3_600 });
  const second = client.watch('k');
  await second.created;
  await client.put('k', '1');
  for (const watch of [first, second]) assert.equal((await nextEvent(watch))?.kv.value, '1');
});

test('a watch whose token has expired continues when another user is added', async t => {
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const admin = cluster.client();
  await admin.user.add('root', 'secret');
  await admin.user.grantRole('root', 'root');
  await admin.auth.enable();
  // With a fixed token, the client cannot log in again and resume a canceled watch.
  const options = { endpoints: cluster.endpoints, authToken: await admin.auth.authenticate('root', 'secret') };
  using client = connectInternally(options);
  const watch = client.watch('k');
  await watch.created;
  await cluster.advance({ seconds: 3_600 });
  await admin.user.add('other', 'secret');
  await admin.put('k', '1');
  assert.equal((await nextEvent(watch))?.kv.value, '1');
});

test('restoring a checkpoint fails a slow watch on a shared stream, even if the revision catches up', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = connectTestClient(t, cluster.endpoints);
  const checkpoint = await cluster.checkpoint();
  const [slow, idle] = [client.watch('k'), client.watch('idle')];
  await Promise.all([slow.created, idle.created]);
  await writeLargeValues(client, 'k', 8);
  await checkpoint.restore();
  for (let i = 0; i < 10; i++) await client.put('k', 'after the restore');
  await assert.rejects(nextEvent(idle), CompactedError);
  await assert.rejects(async () => {
    for await (const { kv } of slow) assert.equal(kv.value.length, LARGE_VALUE.length);
  }, CompactedError);
});

async function startRestorableServer(t: TestContext, token: string): Promise<RestorableServer> {
  const cluster = await startTestCluster(t, { members: 1, token });
  const checkpoint = await cluster.checkpoint();
  return { endpoint: cluster.endpoints[0]!, rollBack: () => checkpoint.restore() };
}

test('a watch that reconnects', async t => {
  await runContinuityCases(t, await startRestorableServer(t, 'one'), await startRestorableServer(t, 'other'));
});

test('a watch that reconnects to a lagging member waits for it and misses no event', async t => {
  const cluster = await startTestCluster(t);
  const [lagging, leader] = [followerOf(cluster), leaderOf(cluster)];
  const { memberId } = await cluster.client({ member: lagging }).status();
  const relay = await startRelay(t, leader.endpoint);
  const watch = connectTestClient(t, relay.endpoint).watch('k', { requireLeader: false });
  await watch.created;
  await waitUntilSettled(cluster);
  cluster.partition([lagging]);
  const { revision } = await cluster.client().put('k', '1');
  assert.equal((await nextEvent(watch))?.kv.value, '1');
  relay.switchTo(lagging.endpoint);
  watch.requestProgress();
  const { value: progress } = await watch.batches().next();
  assert.deepEqual([progress?.header.memberId, progress?.revision], [memberId, revision]);
  await cluster.client().put('k', '2');
  cluster.heal();
  assert.equal((await nextEvent(watch))?.kv.value, '2');
  await cluster.client().put('k', '3');
  assert.equal((await nextEvent(watch))?.kv.value, '3');
});
