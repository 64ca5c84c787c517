/**
 * `advance()` on real clusters: abandoned leases expire in order and with their events, and leases that a client keeps
 * alive survive. Also with closed clients, faults, auth and auto-compaction.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterMember, connect, type EtcdClient, GrpcCode, type Watch } from 'kvorum';
import { followerOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { ONE_THREAD } from '../threads.js';

/** Returns the keys and revisions of the next deletions that a watch reports. */
async function deletions(watch: Watch, count: number): Promise<[key: string, revision: number][]> {
  const found: [string, number][] = [];
  for await (const { type, kv } of watch) {
    if (type === 'delete') found.push([kv.key, kv.modRevision]);
    if (found.length === count) break;
  }
  return found;
}

async function putWithLease(client: EtcdClient, key: string, ttlSeconds: number): Promise<bigint> {
  const { id } = await client.leaseGrant({ ttlSeconds });
  await client.put(key, 'v', { lease: { id } });
  return id;
}

test('advance() expires abandoned leases in order, and renews those that are kept alive', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const watch = client.watch({ prefix: '' });
  await watch.created;
  const term = (await client.status()).raftTerm;
  const held = await client.lease({ ttlSeconds: 100 });
  const follower = connect({ endpoints: [followerOf(cluster).endpoint] });
  t.after(() => follower.close());
  const heldElsewhere = await follower.lease({ ttlSeconds: 600 });
  await client.put('held', 'v', { lease: held });
  // This follows the first renewal on the same connection, so the member then knows that the lease is kept alive.
  await follower.put('held elsewhere', 'v', { lease: heldElsewhere });
  const later = await putWithLease(client, 'c', 6_600);
  const ids = [await putWithLease(client, 'b', 6_000), await putWithLease(client, 'a', 600)];
  assert.deepEqual((await cluster.advance({ seconds: 6_000 })).expired, ids.reverse());
  assert.deepEqual(
    (await deletions(watch, 2)).map(([key]) => key),
    ['a', 'b'],
  );
  assert.deepEqual(
    (await client.getAll({ prefix: '' })).kvs.map(({ key }) => key),
    ['c', 'held', 'held elsewhere'],
  );
  assert.ok(((await client.leaseTimeToLive(held))?.ttlSeconds ?? 0) >= 80, 'it was renewed on the way');
  assert.equal((await client.status()).raftTerm, term);
  // They expire too once no client keeps them alive.
  held.release();
  follower.close();
  assert.deepEqual(
    new Set((await cluster.advance({ seconds: 600 })).expired),
    new Set([held.id, later, heldElsewhere.id]),
  );
  assert.deepEqual(await client.leases(), []);
});

test('a new leader gives a lease its whole TTL again; a lease that is kept alive does not expire', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const abandoned = await putWithLease(client, 'forgotten', 6_000);
  const held = await client.lease({ ttlSeconds: 600 });
  await client.put('held', 'v', { lease: held });
  assert.deepEqual((await cluster.advance({ seconds: 5_900 })).expired, []);
  const previous = leaderOf(cluster);
  await waitUntilSettled(cluster);
  await previous.stop();
  assert.deepEqual((await cluster.advance({ seconds: 5_900 })).expired, []);
  assert.deepEqual((await cluster.advance({ seconds: 200 })).expired, [abandoned]);
  assert.deepEqual(await client.leases(), [held.id]);
  assert.equal(held.lost.aborted, false);
});

test('advance() also applies to tokens and auto-compaction', async t => {
  const cluster = await startTestCluster(t, {
    bcryptCost: 4,
    authTokenTtlSeconds: 300,
    autoCompactionRetention: '1',
  });
  const client = cluster.client();
  await client.user.add('root', 'pass');
  await client.role.add('root');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const { revision } = await client.put('k', '1');
  await client.put('k', '2');
  const token = await client.auth.authenticate('root', 'pass');
  const read = async () => {
    const response = await fetch(`${followerOf(cluster).endpoint}/v3/kv/range`, {
      method: 'POST',
      headers: { authorization: token },
      body: JSON.stringify({ key: 'aw==' }),
    });
    return response.status;
  };
  assert.equal(await read(), 200);
  await cluster.advance({ seconds: 200 });
  assert.equal(await read(), 200);
  await cluster.advance({ seconds: 301 });
  assert.equal(await read(), 401);
  assert.equal((await client.get('k', { revision }))?.value, '1');
  await cluster.advance({ seconds: 2 * 3_600 });
  await assert.rejects(client.get('k', { revision }), { message: /compacted/ });
});

test('advance() rejects invalid durations and unknown options', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  for (const seconds of [0, -1, Number.NaN, Number.POSITIVE_INFINITY, '5' as never]) {
    await assert.rejects(cluster.advance({ seconds }), { code: 'KVORUM_INVALID_OPTION' });
  }
  await assert.rejects(cluster.advance({ seconds: 1, minutes: 1 } as never), {
    code: 'KVORUM_INVALID_OPTION',
  });
  assert.deepEqual(await cluster.advance({ seconds: 0.5 }), { expired: [], keptAlive: [] });
});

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

test('advance expires a lease that is released behind a held renewal, and a trace omits the release', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const client = remoteClient(t, cluster);
  const [kept, released] = [await client.lease(TTL), await client.lease(TTL)];
  await cluster.advance({ seconds: 1 });
  using trace = cluster.trace({ keepAlives: true });
  using rule = cluster.inject({ method: 'LeaseKeepAlive', hold: true });
  const late = await client.lease(TTL);
  const renewal = await rule.next();
  late.release();
  released.release();
  await client.get('key');
  renewal.release();
  const { expired, keptAlive } = await cluster.advance(PAST_TTL);
  assert.deepEqual([new Set(expired), keptAlive], [new Set([released.id, late.id]), [kept.id]]);
  const renewals = trace.read().filter(({ method }) => method === 'LeaseKeepAlive');
  assert.equal(renewals.length, 1);
});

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

test('after advance(), a client on a socket knows that its lease was revoked, and keeps its own deadlines', async t => {
  const cluster = await startTestCluster(t);
  const proxy = await cluster.proxy('cut-off');
  const [connected, cutOff] = [followerOf(cluster).endpoint, proxy.endpoints].map(endpoints => connect({ endpoints }));
  assert.ok(connected !== undefined && cutOff !== undefined);
  t.after(() => [connected, cutOff].map(client => client.close()));
  const [revoked, expired] = [await connected.lease({ ttlSeconds: 600 }), await cutOff.lease({ ttlSeconds: 600 })];
  await cluster.advance({ seconds: 1 });
  await cluster.client().leaseRevoke(revoked.id);
  proxy.cut();
  await cluster.advance({ seconds: 3_600, clients: true });
  assert.deepEqual([revoked.lost.aborted, expired.lost.aborted], [true, false]);
  await cluster.healAll();
  assert.equal(expired.lost.aborted, true);
});
