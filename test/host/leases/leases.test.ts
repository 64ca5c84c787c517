/**
 * Leases on real clusters: their calls through any member, and their behavior when members are killed, stopped or
 * restarted. A lease never expires early (L1) and is never shortened by a leader change (L2). Its keys are deleted in
 * one revision (L4), and no call succeeds for a lease that is gone (L6).
 */

import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import { followersOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { removeDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { CLOCK_SLACK_MS, type Deletion, LeaseClient, pause, RpcError } from './lease-client.js';

const UNKNOWN = { ttlSeconds: -1, grantedSeconds: 0, keys: [] };

async function everyMember(context: TestContext, cluster: Cluster): Promise<LeaseClient[]> {
  return Promise.all(cluster.members.map(member => LeaseClient.connectFor(context, member)));
}

/** Every member holds the same history. */
async function assertConsistent(clients: readonly LeaseClient[]): Promise<void> {
  const revisions = await Promise.all(clients.map(async client => (await client.keys('none')).revision));
  const revision = Math.min(...revisions);
  const hashes = await Promise.all(clients.map(client => client.hashKv(revision)));
  assert.equal(new Set(hashes).size, 1, `hashes at ${revision}: ${hashes}`);
}

/** Puts a key with a short lease. Returns false if the lease has already expired, as it may on a slow machine. */
async function putInTime(client: LeaseClient, key: string, lease: bigint): Promise<boolean> {
  try {
    await client.put(key, lease);
    return true;
  } catch (error) {
    if (error instanceof RpcError && error.message.endsWith('lease not found')) return false;
    throw error;
  }
}

test('Grant, Leases and TimeToLive work through any member', async context => {
  const cluster = await startTestCluster(context);
  const client = await LeaseClient.connectFor(context, followersOf(cluster)[0]);
  const chosen = await client.grant(0n, 60);
  assert.ok(chosen.id > 0n, `a positive id: ${chosen.id}`);
  assert.equal(chosen.ttlSeconds, 60);
  const [lowest, highest] = [-(2n ** 63n), 2n ** 63n - 1n];
  for (const [id, requested, given] of [
    [77n, 30, 30],
    [-5n, 40, 40],
    [lowest, 9_000_000_000, 9_000_000_000],
    [highest, 50, 50],
    [6n, 0, 2],
    [7n, -100, 2],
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
    assert.deepEqual(rest, { grantedSeconds: 40, keys: [] });
    assert.ok(ttlSeconds >= 20 && ttlSeconds < 40, `what is left, rounded down: ${ttlSeconds}`);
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

test('a keep-alive that races with expiry gets TTL 0 only after the keys are deleted (L6)', async context => {
  const cluster = await startTestCluster(context, FAST_ELECTIONS);
  const clients = await everyMember(context, cluster);
  let gone = 0;
  const runLease = async (number: number): Promise<void> => {
    const id = BigInt(number);
    const client = clients[number % 3] as LeaseClient;
    const sentMs = performance.now();
    await client.grant(id, 1);
    if (!(await putInTime(client, `k${id}.`, id))) return;
    await pause(sentMs + 1_000 + (number % 40) * 25 - performance.now());
    const ttlSeconds = await client.keepAlives().renew(id);
    if (ttlSeconds === 0) {
      gone += 1;
      assert.ok(performance.now() - sentMs > 1_000 - CLOCK_SLACK_MS, 'not early');
      for (const each of clients) assert.deepEqual((await each.keys(`k${id}.`)).keys, []);
      assert.deepEqual(await client.timeToLive(id), UNKNOWN);
    } else {
      assert.equal(ttlSeconds, 1);
      assert.deepEqual((await client.keys(`k${id}.`)).keys, [`k${id}.@${id}`]);
    }
  };
  for (let first = 1; gone === 0; first += 40) {
    await Promise.all(Array.from({ length: 40 }, (_, number) => runLease(first + number)));
  }
});

test('2,000 leases expire at a limited rate after a leader kill, none early and none missed', async context => {
  const count = 2_000;
  let left = count + 1;
  // Use the default election timeout, so that the client's member does not replace a busy leader.
  const cluster = await startTestCluster(context);
  const client = await LeaseClient.connectFor(context, followersOf(cluster)[0]);
  const deletions = await client.deletions('k');
  const sentMs = new Map<string, number>();
  const grant = async (number: number): Promise<boolean> => {
    sentMs.set(`k${number}`, performance.now());
    await client.grant(BigInt(number), 2);
    return putInTime(client, `k${number}`, BigInt(number));
  };
  const observed = deletions.next(() => left);
  for (let from = 1; from <= count; from += 500) {
    const inTime = await Promise.all(Array.from({ length: 500 }, (_, at) => grant(from + at)));
    left -= inTime.filter(each => !each).length;
  }
  // When this last lease expires, the expected count is final.
  for (let number = count + 1; !(await grant(number)); number += 1);
  const leader = leaderOf(cluster);
  const killedMs = performance.now();
  await leader.kill();
  const all = await observed;
  const early = all.filter(({ keys: [key], seenMs }) => {
    const grantedMs = sentMs.get(key as string)!;
    // The previous leader may have revoked leases that were due before the kill, even if the event arrives later.
    const sinceMs = grantedMs + 2_000 < killedMs ? grantedMs : killedMs;
    return seenMs < sinceMs + 2_000 - CLOCK_SLACK_MS;
  });
  assert.deepEqual(early, []);
  assert.equal(all.length, left, 'a revision each');
  const times = all.map(({ seenMs }) => seenMs).filter(seenMs => seenMs > killedMs);
  // 750 a second fall due, in scans 500 ms apart.
  const tookMs = Math.max(...times) - Math.min(...times);
  const leastMs = ((times.length - 750) / 750) * 1_000 - 600;
  assert.ok(tookMs >= leastMs, `${times.length} took ${tookMs} ms, at least ${leastMs}`);
  assert.deepEqual(await client.list(), []);
});

test('after a leader kill, each of 200 keep-alive streams gets one response per request unless canceled', async context => {
  const cluster = await startTestCluster(context, FAST_ELECTIONS);
  const client = await LeaseClient.connectFor(context, followersOf(cluster)[0]);
  await client.grant(5n, 60);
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
  await eventually(() => cluster.leader() !== undefined);
  assert.equal(await client.keepAlives().renew(5n), 60);
});

// Concurrent, because these tests mostly wait.
describe('leases across kills, stops and restarts', { concurrency: 3 }, () => {
  const cases = [
    ['the leader is killed after a renewal', 300, (member: ClusterMember) => member.kill()],
    ['the leader is killed right before the expiry', 1_700, (member: ClusterMember) => member.kill()],
    ['the leader is stopped gracefully', 1_000, (member: ClusterMember) => member.stop()],
  ] as const;
  for (const [name, afterMs, takeDown] of cases) {
    /** Returns false if the lease expired before the scenario began. */
    const runScenario = async (context: TestContext): Promise<boolean> => {
      const cluster = await startTestCluster(context, FAST_ELECTIONS);
      const leader = leaderOf(cluster);
      const clients = await Promise.all(followersOf(cluster).map(each => LeaseClient.connectFor(context, each)));
      const [client] = clients as [LeaseClient];
      const watches = await Promise.all(clients.map(each => each.deletions('k')));
      await client.grant(5n, 2);
      for (const key of ['k2', 'k1', 'k3']) if (!(await putInTime(client, key, 5n))) return false;
      const renewals = client.keepAlives();
      await pause(500);
      const renewedMs = performance.now();
      if ((await renewals.renew(5n)) !== 2) return false;
      const deleted = Promise.all(watches.map(watch => watch.next(3)));
      await pause(renewedMs + afterMs - performance.now());
      const leads = cluster.leader() === leader;
      const beginsMs = performance.now();
      await takeDown(leader);
      const inTime = leads && performance.now() < renewedMs + 2_000 - CLOCK_SLACK_MS;
      const [first, second] = (await deleted) as [Deletion[], Deletion[]];
      const what = ({ keys, revision }: Deletion) => ({ keys, revision });
      assert.deepEqual(first.map(what), second.map(what), 'on every member the same');
      assert.deepEqual(
        first.map(({ keys }) => keys),
        [['k1', 'k2', 'k3']],
        'one revision (L4)',
      );
      const seenMs = Math.min(first[0]!.seenMs, second[0]!.seenMs);
      assert.ok(seenMs >= renewedMs + 2_000 - CLOCK_SLACK_MS, `early by ${renewedMs + 2_000 - seenMs} ms (L1)`);
      // If the machine was so busy that the leader went down too late or had changed, only L1 can be checked.
      if (inTime) assert.ok(seenMs >= beginsMs + 2_000 - CLOCK_SLACK_MS, 'the new leader restarted the TTL (L2)');
      assert.equal(await renewals.renew(5n), 0);
      await leader.start();
      const back = await LeaseClient.connectFor(context, leader);
      assert.deepEqual((await back.keys('k')).keys, []);
      assert.deepEqual(await back.list(), []);
      await assertConsistent([...clients, back]);
      return true;
    };
    test(`${name}: its leases get their full TTL again and expire on all members in one revision`, async context => {
      while (!(await runScenario(context)));
    });
  }

  test('a restarted cluster recovers its leases and their keys', async context => {
    const dataDir = mkdtempSync(join(tmpdir(), 'kvorum-leases-'));
    context.after(() => removeDirectory(dataDir));
    const previous = await startTestCluster(context, { dataDir });
    const before = await LeaseClient.connect(leaderOf(previous));
    for (const [id, ttlSeconds] of [
      [1n, 600],
      [-2n, 300],
      [3n, 4],
      [4n, 500],
    ] as const) {
      await before.grant(id, ttlSeconds);
      await before.put(`k${id}`, id);
      await before.put(`k${id}-moved`, id);
    }
    await before.put('k1-moved', -2n);
    await before.revoke(4n);
    const lastMs = performance.now();
    await before.keepAlives().renew(3n);
    before.close();
    await previous.close();
    const cluster = await startTestCluster(context, { dataDir });
    const clients = await everyMember(context, cluster);
    const client = await LeaseClient.connectFor(context, leaderOf(cluster));
    const deletions = await client.deletions('k');
    const listed = await client.list();
    // On a slow machine the short lease has already expired.
    assert.deepEqual(listed, performance.now() < lastMs + 4_000 ? [3n, -2n, 1n] : [...listed.slice(0, -2), -2n, 1n]);
    assert.deepEqual((await client.timeToLive(1n)).keys, ['k1']);
    const { ttlSeconds, grantedSeconds, keys } = await client.timeToLive(-2n);
    assert.deepEqual({ grantedSeconds, keys }, { grantedSeconds: 300, keys: ['k-2', 'k-2-moved', 'k1-moved'] });
    // The new leader has added an election timeout, so that even a fresh lease may have its whole TTL left.
    assert.ok(ttlSeconds >= 290 && ttlSeconds <= 301, `the full TTL again: ${ttlSeconds}`);
    assert.deepEqual(await client.timeToLive(4n), UNKNOWN);
    const [expired] = (await deletions.next(2)) as [Deletion];
    assert.deepEqual(expired.keys, ['k3', 'k3-moved']);
    assert.ok(expired.seenMs >= lastMs + 4_000 - CLOCK_SLACK_MS, 'not early');
    await client.revoke(-2n);
    for (const each of clients) assert.deepEqual((await each.keys('k')).keys, ['k1@1']);
    await assertConsistent(clients);
  });

  test("without a leader, requests time out with etcd's errors and leases do not expire", async context => {
    const cluster = await startTestCluster(context, FAST_ELECTIONS);
    const [survivor, second] = followersOf(cluster);
    const leader = leaderOf(cluster);
    const client = await LeaseClient.connectFor(context, survivor);
    // A 2 s lease could expire before the leader is killed.
    await client.grant(5n, 5);
    await client.put('k', 5n);
    await Promise.all([leader.kill(), second.kill()]);
    const timeoutMs = 5_000 + 2 * FAST_ELECTIONS.electionTimeoutMs;
    const beganMs = performance.now();
    const tookMs = (): number => performance.now() - beganMs;
    let timedOut = false;
    const after = async (what: Promise<unknown>): Promise<void> => {
      await what;
      const ms = tookMs();
      assert.ok(ms >= timeoutMs - CLOCK_SLACK_MS, `after the request timeout: ${ms} ms`);
      timedOut = true;
    };
    const noLeader = { grpcStatus: 14, grpcMessage: 'etcdserver: no leader' };
    const ends = async (metadata: Record<string, string>): Promise<void> => {
      const renewals = client.keepAlives(metadata);
      renewals.send(5n);
      assert.equal(await renewals.next(), undefined);
      assert.deepEqual(await renewals.stream.status, noLeader);
    };
    await Promise.all([
      after(ends({})),
      after(assert.rejects(client.timeToLive(5n), { message: '14 etcdserver: no leader' })),
      after(assert.rejects(client.grant(6n, 60), { message: '4 context deadline exceeded' })),
      after(assert.rejects(client.revoke(5n), { message: '4 context deadline exceeded' })),
      ends({ hasleader: 'true' }).then(() => assert.ok(!timedOut, 'a request with hasleader fails sooner')),
      client.list().then(ids => assert.deepEqual(ids, [5n], 'served from the local table')),
    ]);
    const againMs = performance.now();
    const deletions = await client.deletions('k');
    await Promise.all([leader.start(), second.start()]);
    const [expired] = (await deletions.next(1)) as [Deletion];
    assert.ok(expired.seenMs >= againMs + 5_000 - CLOCK_SLACK_MS, 'nothing expired without a leader');
    assert.deepEqual(await client.list(), [], 'the failed grant was not applied later');
  });
});
