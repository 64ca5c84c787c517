/**
 * `advance()` on real clusters: abandoned leases expire in order and with their events. Leases that a client keeps
 * alive survive, through any member. The leader does not change.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type EtcdClient, type Watch } from 'kvorum';
import { followerOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';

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
