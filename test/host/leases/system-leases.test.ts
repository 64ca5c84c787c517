/**
 * Leases on real clusters: their calls through any member, and their behavior when members are killed, stopped or
 * restarted. A lease never expires early (L1) and is never shortened by a leader change (L2). Its keys are deleted in
 * one revision (L4), and no call succeeds for a lease that is gone (L6).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { followersOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { CLOCK_SLACK_MS, type Deletion, everyMember, LeaseClient, UNKNOWN } from './lease-client.js';

/** Every member holds the same history. */
async function assertConsistent(clients: readonly LeaseClient[]): Promise<void> {
  const revisions = await Promise.all(clients.map(async client => (await client.keys('none')).revision));
  const revision = Math.min(...revisions);
  const hashes = await Promise.all(clients.map(client => client.hashKv(revision)));
  assert.equal(new Set(hashes).size, 1, `hashes at ${revision}: ${hashes}`);
}

test('Grant, Leases and TimeToLive work through any member', async context => {
  const cluster = await startTestCluster(context);
  const client = await LeaseClient.connectFor(context, followersOf(cluster)[0]);
  const chosen = await client.grant(0n, 600);
  assert.ok(chosen.id > 0n, `a positive id: ${chosen.id}`);
  assert.equal(chosen.ttlSeconds, 600);
  const [lowest, highest] = [-(2n ** 63n), 2n ** 63n - 1n];
  for (const [id, requested, given] of [
    [77n, 300, 300],
    [-5n, 400, 400],
    [lowest, 9_000_000_000, 9_000_000_000],
    [highest, 500, 500],
    // The minimum is one and a half election timeouts.
    [6n, 0, 75],
    [7n, -100, 75],
  ] as const) {
    assert.deepEqual(await client.grant(id, requested), { id, ttlSeconds: given });
  }
  await assert.rejects(client.grant(-5n, 60), { message: '9 etcdserver: lease already exists' });
  await assert.rejects(client.grant(9n, 9_000_000_001), { message: '11 etcdserver: too large lease TTL' });
  await assert.rejects(client.revoke(9n), { message: '5 etcdserver: requested lease not found' });
  await assert.rejects(client.put('k', 9n), { message: '5 etcdserver: requested lease not found' });
  for (const each of [6n, 7n]) await client.revoke(each);
  const leader = await LeaseClient.connectFor(context, leaderOf(cluster));
  assert.deepEqual(await leader.list(), [77n, -5n, highest, chosen.id, lowest], 'soonest expiry first');
  await leader.keepAlives().renew(77n);
  for (const each of await everyMember(context, cluster)) {
    assert.deepEqual(await each.timeToLive(9n), UNKNOWN);
    const { ttlSeconds, ...rest } = await each.timeToLive(-5n);
    assert.deepEqual(rest, { grantedSeconds: 400, keys: [] });
    assert.ok(ttlSeconds >= 340 && ttlSeconds < 400, `what is left, rounded down: ${ttlSeconds}`);
    // Read through the member first, so that it has applied everything.
    await each.keys('none');
    const known = await each.list();
    assert.deepEqual(new Set(known), new Set([77n, -5n, highest, chosen.id, lowest]));
  }
});

test('keys move between leases and leave them; a revocation deletes the rest in order, in one revision', async context => {
  const cluster = await startTestCluster(context);
  const [client, other, third] = (await everyMember(context, cluster)) as [LeaseClient, LeaseClient, LeaseClient];
  const watches = await Promise.all([client, other, third].map(each => each.deletions('k')));
  for (const id of [1n, -2n, 3n]) await client.grant(id, 60);
  for (const key of ['k3', 'k1', 'k\x00', 'k2', 'k1x']) await client.put(key, 1n);
  await client.put('k4', 1n);
  await client.put('k4', -2n);
  await client.put('k5', 1n);
  await client.put('k5', 0n);
  await client.put('k6', 1n);
  await client.delete('k6');
  await client.put('k2', 0n, { ignore_lease: true });
  assert.deepEqual((await other.timeToLive(1n)).keys, ['k\x00', 'k1', 'k1x', 'k2', 'k3']);
  assert.deepEqual((await third.timeToLive(-2n)).keys, ['k4']);
  const { revision } = await client.keys('none');
  assert.equal(await third.revoke(3n), revision, 'a lease without keys takes no revision');
  assert.equal(await other.revoke(1n), revision + 1);
  assert.deepEqual((await client.keys('k')).keys, ['k4@-2', 'k5@0']);
  for (const watch of watches) {
    const observed = (await watch.next(6)).map(deletion => [deletion.revision, ...deletion.keys]);
    assert.deepEqual(observed, [
      [revision - 1, 'k6'],
      [revision + 1, 'k\x00', 'k1', 'k1x', 'k2', 'k3'],
    ]);
  }
  assert.deepEqual(await third.timeToLive(1n), UNKNOWN);
  assert.equal(await client.keepAlives().renew(1n), 0);
  await assertConsistent([client, other, third]);
});

test('after a leader kill, each of 200 keep-alive streams gets one response per request unless canceled', async context => {
  const cluster = await startTestCluster(context, FAST_ELECTIONS);
  const client = await LeaseClient.connectFor(context, followersOf(cluster)[0]);
  await client.grant(5n, 60);
  await waitUntilSettled(cluster);
  const streams = Array.from({ length: 200 }, () => client.keepAlives());
  for (const stream of streams) stream.send(5n);
  const killed = leaderOf(cluster).kill();
  for (const stream of streams) stream.send(6n);
  const kept = streams.filter((stream, at) => {
    if (at % 2 === 1) return true;
    stream.stream.cancel();
    return false;
  });
  await killed;
  for (const stream of kept) {
    stream.stream.halfClose();
    const responses = [await stream.next(), await stream.next(), await stream.next()];
    assert.deepEqual(responses, [{ id: 5n, ttlSeconds: 60 }, { id: 6n, ttlSeconds: 0 }, undefined]);
    assert.deepEqual(await stream.stream.status, { grpcStatus: 0, grpcMessage: '' });
  }
  await eventually(() => cluster.leader());
  assert.equal(await client.keepAlives().renew(5n), 60);
});

test('a lease expires in real time, and not before its TTL (L1)', async context => {
  const cluster = await startTestCluster(context, { ...FAST_ELECTIONS, members: 1 });
  const client = await LeaseClient.connectFor(context, leaderOf(cluster));
  const sentMs = performance.now();
  await client.grant(5n, 1);
  await eventually(
    () => client.list(),
    ids => ids.length === 0,
  );
  const tookMs = performance.now() - sentMs;
  assert.ok(tookMs >= 1_000 - CLOCK_SLACK_MS, `expired after ${tookMs} ms`);
});

for (const [name, afterSeconds, takeDown] of [
  ['the leader is killed after a renewal', 100, 'kill'],
  ['the leader is killed right before the expiry', 540, 'kill'],
  ['the leader is stopped gracefully', 300, 'stop'],
] as const) {
  test(`${name}: its leases get their full TTL again and expire on all members in one revision`, async context => {
    const cluster = await startTestCluster(context, takeDown === 'kill' ? FAST_ELECTIONS : {});
    const client = cluster.client();
    const lease = await client.leaseGrant({ ttlSeconds: 600 });
    for (const key of ['k2', 'k1', 'k3']) await client.put(key, 'v', { lease });
    await cluster.advance({ seconds: 540 });
    const renewals = (await LeaseClient.connectFor(context, followersOf(cluster)[0])).keepAlives();
    assert.equal(await renewals.renew(lease.id), 600);
    assert.deepEqual(await cluster.advance({ seconds: afterSeconds }), { expired: [], keptAlive: [] }, 'L1');

    await waitUntilSettled(cluster);
    const leader = await cluster.waitForLeader();
    const others = cluster.members.filter(member => member !== leader);
    const clients = await Promise.all(others.map(member => LeaseClient.connectFor(context, member)));
    const watches = await Promise.all(clients.map(each => each.deletions('k')));
    await leader[takeDown]();
    assert.deepEqual((await cluster.advance({ seconds: 540 })).expired, [], 'the new leader restarted the TTL (L2)');
    assert.deepEqual((await cluster.advance({ seconds: 700, expire: [lease.id] })).expired, [lease.id]);
    for (const watch of watches) {
      const deletions = (await watch.next(3)).map(({ revision, keys }) => ({ revision, keys }));
      assert.deepEqual(deletions, [{ revision: 5, keys: ['k1', 'k2', 'k3'] }], 'one revision (L4)');
    }
    assert.equal(await clients[0]?.keepAlives().renew(lease.id), 0);

    await leader.start();
    const back = await LeaseClient.connectFor(context, leader);
    assert.deepEqual((await back.keys('k')).keys, []);
    assert.deepEqual(await back.list(), []);
    await assertConsistent([...clients, back]);
  });
}

test('a restarted cluster recovers its leases and their keys', async context => {
  const dataDir = temporaryDirectory(context);
  const previous = await startTestCluster(context, { dataDir });
  const before = await LeaseClient.connect(leaderOf(previous));
  for (const [id, ttlSeconds] of [
    [1n, 600],
    [-2n, 300],
    [3n, 100],
    [4n, 500],
  ] as const) {
    await before.grant(id, ttlSeconds);
    await before.put(`k${id}`, id);
    await before.put(`k${id}-moved`, id);
  }
  await before.put('k1-moved', -2n);
  await before.revoke(4n);

  await before.keepAlives().renew(3n);
  before.close();
  await previous.close();
  const cluster = await startTestCluster(context, { dataDir });
  const clients = await everyMember(context, cluster);
  const client = await LeaseClient.connectFor(context, leaderOf(cluster));
  const deletions = await client.deletions('k');
  assert.deepEqual(await client.list(), [3n, -2n, 1n]);
  assert.deepEqual((await client.timeToLive(1n)).keys, ['k1']);
  const { ttlSeconds, grantedSeconds, keys } = await client.timeToLive(-2n);
  assert.deepEqual({ grantedSeconds, keys }, { grantedSeconds: 300, keys: ['k-2', 'k-2-moved', 'k1-moved'] });
  // The new leader has added an election timeout, so that even a fresh lease may have its whole TTL left.
  assert.ok(ttlSeconds >= 290 && ttlSeconds <= 350, `the full TTL again: ${ttlSeconds}`);
  assert.deepEqual(await client.timeToLive(4n), UNKNOWN);
  assert.deepEqual((await cluster.advance({ seconds: 90 })).expired, [], 'not early');
  assert.deepEqual((await cluster.advance({ seconds: 90 })).expired, [3n]);
  const [expired] = (await deletions.next(2)) as [Deletion];
  assert.deepEqual(expired.keys, ['k3', 'k3-moved']);

  await client.revoke(-2n);
  for (const each of clients) assert.deepEqual((await each.keys('k')).keys, ['k1@1']);
  await assertConsistent(clients);
});
