/** `advance()` together with closed clients, faults, auth and auto-compaction. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterMember, connect, type EtcdClient, GrpcCode } from 'kvorum';
import { followerOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { ONE_THREAD } from '../threads.js';

/** Long enough that no lease expires in real time, however slow the machine is. */
const TTL = { ttlSeconds: 3_600 };
const PAST_TTL = { seconds: 3_700 };

function remoteClient(t: TestContext, cluster: Cluster): EtcdClient {
  const client = connect({ endpoints: cluster.endpoints });
  t.after(() => client.close());
  return client;
}

async function enableAuth(client: EtcdClient): Promise<void> {
  await client.user.add('root', 'pass');
  await client.role.add('root');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
}

/** The HTTP status of a serializable read with `token`. */
async function statusOfRead({ endpoint }: ClusterMember, token: string): Promise<number> {
  const body = JSON.stringify({ key: 'aw==', serializable: true });
  const response = await fetch(`${endpoint}/v3/kv/range`, { method: 'POST', headers: { authorization: token }, body });
  await response.arrayBuffer();
  return response.status;
}

for (const kind of ['in-process', 'socket']) {
  test(`advance expires a lease right after release() or close(), and keeps the others (${kind} client)`, async t => {
    const cluster = await startTestCluster(t, ONE_THREAD);
    for (let round = 0; round < 3; round += 1) {
      const client = kind === 'socket' ? remoteClient(t, cluster) : cluster.client();
      const [kept, released] = [await client.lease(TTL), await client.lease(TTL)];
      released.release();
      assert.deepEqual(await cluster.advance(PAST_TTL), { expired: [released.id], keptAlive: [kept.id] });
      client.close();
      assert.deepEqual(await cluster.advance(PAST_TTL), { expired: [kept.id], keptAlive: [] });
    }
  });
}

const LEADER_FAULTS: Record<string, (cluster: Cluster, leader: ClusterMember) => unknown> = {
  partitioned: (cluster, leader) => cluster.partition([leader]),
  paused: (_, leader) => leader.pause(),
  killed: (_, leader) => leader.kill(),
};

for (const [name, inject] of Object.entries(LEADER_FAULTS)) {
  test(`advance right after the leader was ${name} expires the leases of clients that cannot fail over`, async t => {
    const cluster = await startTestCluster(t, { ...ONE_THREAD, ...FAST_ELECTIONS });
    const leader = await cluster.waitForLeader();
    const kept = await cluster.client().lease(TTL);
    const stranded = await cluster.client({ member: leader }).lease(TTL);
    await cluster.client().leaseGrant({ ttlSeconds: 10 * TTL.ttlSeconds });
    await waitUntilSettled(cluster);
    await inject(cluster, leader);
    assert.deepEqual(await cluster.advance(PAST_TTL), { expired: [stranded.id], keptAlive: [kept.id] });
  });
}

test('a simple token expires at a member that was partitioned during advance', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, bcryptCost: 4, authTokenTtlSeconds: TTL.ttlSeconds });
  await enableAuth(cluster.client());
  const token = await cluster.client().auth.authenticate('root', 'pass');
  const member = followerOf(cluster);
  assert.equal(await statusOfRead(member, token), 200);
  cluster.partition([member]);
  await cluster.advance(PAST_TTL);
  assert.equal(await statusOfRead(member, token), 401);
});

test('a JWT expires by the advanced clock, and is valid again after a restore', async t => {
  const secretFile = join(temporaryDirectory(t), 'secret');
  writeFileSync(secretFile, 'secret');
  const authToken = `jwt,sign-method=HS256,priv-key=${secretFile},ttl=10m`;
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4, authToken });
  const [client, member] = [cluster.client(), cluster.member('m1')];
  await enableAuth(client);
  const token = await client.auth.authenticate('root', 'pass');
  const checkpoint = await cluster.checkpoint();
  assert.equal(await statusOfRead(member, token), 200);
  await cluster.advance(PAST_TTL);
  assert.equal(await statusOfRead(member, token), 401);
  assert.equal(await statusOfRead(member, await client.auth.authenticate('root', 'pass')), 200);
  await checkpoint.restore();
  assert.equal(await statusOfRead(member, token), 200);
});

for (const [autoCompactionMode, autoCompactionRetention] of [
  ['periodic', '1h'],
  ['revision', '1'],
] as const) {
  test(`a century passes in one step, and ${autoCompactionMode} auto-compaction runs again after a restore`, async t => {
    const cluster = await startTestCluster(t, { ...ONE_THREAD, autoCompactionMode, autoCompactionRetention });
    const client = cluster.client();
    const empty = await cluster.checkpoint();
    for (let round = 0; round < 2; round += 1) {
      const { revision } = await client.put('k', '1');
      for (const value of ['2', '3']) await client.put('k', value);
      await cluster.advance({ seconds: 1 });
      assert.equal((await client.get('k', { revision }))?.value, '1');
      await cluster.advance({ seconds: 100 * 365 * 86_400 });
      await assert.rejects(client.get('k', { revision }), { code: GrpcCode.OutOfRange });
      await empty.restore();
    }
  });
}
