/** Lease expiry in real time, with elections. Times are checked only against lower bounds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { followersOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { CLOCK_SLACK_MS, type Deletion, everyMember, LeaseClient, pause, RpcError, UNKNOWN } from './lease-client.js';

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

test('a keep-alive that races with expiry gets TTL 0 only after the keys are deleted (L6)', async context => {
  const cluster = await startTestCluster(context, FAST_ELECTIONS);
  const clients = await everyMember(context, cluster);

  const runLease = async (number: number): Promise<void> => {
    const id = BigInt(number);
    const client = clients[number % 3] as LeaseClient;
    const sentMs = performance.now();
    await client.grant(id, 1);
    if (!(await putInTime(client, `k${id}.`, id))) return;
    // The last lease is certain to have expired.
    if (number === 40)
      await eventually(
        () => client.timeToLive(id),
        ({ ttlSeconds }) => ttlSeconds < 0,
      );
    else await pause(sentMs + 1_000 + number * 25 - performance.now());
    const renewedMs = performance.now();
    const ttlSeconds = await client.keepAlives().renew(id);
    if (ttlSeconds === 0) {
      assert.ok(performance.now() - sentMs > 1_000 - CLOCK_SLACK_MS, 'not early');
      for (const each of clients) assert.deepEqual((await each.keys(`k${id}.`)).keys, []);
      assert.deepEqual(await client.timeToLive(id), UNKNOWN);
    } else {
      assert.equal(ttlSeconds, 1);
      const { keys } = await client.keys(`k${id}.`);
      if (keys.length > 0) assert.deepEqual(keys, [`k${id}.@${id}`]);
      else assert.ok(performance.now() - renewedMs > 1_000 - CLOCK_SLACK_MS, 'not early after the renewal');
    }
  };
  await Promise.all(Array.from({ length: 40 }, (_, at) => runLease(at + 1)));
});

test('2,000 leases expire at a limited rate after a leader kill, none early and none missed', async context => {
  const count = 2_000;
  let left = count + 1;
  // With a shorter election timeout, the client's member could replace a busy leader.
  const cluster = await startTestCluster(context, { electionTimeoutMs: 1_000 });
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
  let last = count;
  await eventually(() => grant(++last));
  const leader = await cluster.waitForLeader();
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

test("without a leader, requests time out with etcd's errors and leases do not expire", async context => {
  const cluster = await startTestCluster(context, FAST_ELECTIONS);
  const [survivor, second] = followersOf(cluster);
  const leader = leaderOf(cluster);
  const client = await LeaseClient.connectFor(context, survivor);
  // A 2 s lease could expire before the leader is killed.
  await client.grant(5n, 5);
  await client.put('k', 5n);
  await Promise.all([leader.kill(), second.kill()]);
  await eventually(async () => (await cluster.client({ member: survivor }).status()).leader === 0n);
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
