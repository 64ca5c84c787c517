/**
 * A slow link is no outage: with a constant delay on every link and a stable leader, every kind of request completes at
 * every member. The random runs require progress only after their faults have ended.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { EtcdClient } from '../../src/index.js';
import type { ClusterOptions } from '../../src/simulator/cluster.js';
import { simulate, type World } from '../../src/simulator/index.js';
import { Method } from '../../src/wire/methods.js';
import { encode } from '../../src/wire/schema.js';
import { type LoadFixture, withLoadFixture } from './load-fixture.js';

/** The console's delays, and one whose round trip just fits in the election timeout. */
const DELAYS_MS = [50, 200, 450, 1_000];
/** A sudden delay is a gap in the heartbeats, so it is raised in steps that cause no election. */
const STEP_MS = 50;
const STEP_INTERVAL_MS = 500;
const TTL = { ttlSeconds: 600 } as const;

function listSteps(delayMs: number): { minDelayMs: number; maxDelayMs: number }[] {
  const delaysMs = Array.from({ length: delayMs / STEP_MS }, (_, at) => (at + 1) * STEP_MS);
  return delaysMs.map(ms => ({ minDelayMs: ms, maxDelayMs: ms }));
}

function setDelay({ cluster }: World, faults: { minDelayMs: number; maxDelayMs: number }): void {
  for (const from of cluster.members) {
    for (const to of cluster.members) if (from !== to) cluster.setLinkFaults(from, to, faults);
  }
}

/** Runs `scenario` with delayed links, and checks that there was no election. */
async function simulateDelay(delayMs: number, scenario: (world: World) => Promise<void>): Promise<void> {
  await simulate({ seed: delayMs, faults: false }, async world => {
    const readTerm = async (): Promise<number> => (await world.cluster.client().status()).raftTerm;
    const term = await readTerm();
    for (const step of listSteps(delayMs)) {
      setDelay(world, step);
      await world.sleep(STEP_INTERVAL_MS);
    }
    await scenario(world);
    assert.equal(await readTerm(), term);
  });
}

/** Each kind gets a client of the tested member, one of the leader, and an unused name. */
const REQUESTS: Record<string, (client: EtcdClient, leader: EtcdClient, name: string) => Promise<unknown>> = {
  async reads(client, leader, name) {
    await leader.put(name, 'value');
    assert.equal((await client.get(name))?.value, 'value');
    assert.equal((await client.txn({ success: [{ get: name }] })).succeeded, true);
    for await (const { value } of client.stream({ prefix: name })) assert.equal(value, 'value');
  },
  async writes(client, _leader, name) {
    await client.put(name, 'value');
    await client.stm(async tx => tx.put(name, `${await tx.get(name)}!`));
    await client.compact((await client.delete(name)).revision, { physical: true });
  },
  async watches(client, leader, name) {
    const { revision } = await leader.put(name, 'value');
    for await (const { kv } of client.watch(name, { startRevision: revision })) return assert.equal(kv.value, 'value');
  },
  async leases(client) {
    const { id } = await client.leaseGrant(TTL);
    assert.ok((await client.leases()).includes(id));
    await client.leaseRevoke(id);
  },
  async 'keep-alives and TTLs'(client, leader) {
    const { id } = await leader.leaseGrant(TTL);
    assert.equal((await client.leaseTimeToLive(id))?.grantedTtlSeconds, TTL.ttlSeconds);
    const renew = (): Promise<unknown> =>
      new Promise((resolve, reject) => {
        const stream = client.channel.stream(Method.LeaseKeepAlive, { message: resolve, end: reject }, {});
        stream.send(encode('etcdserverpb.LeaseKeepAliveRequest', { ID: id }));
      });
    // The second renewal arrives during the round of the first.
    await Promise.all([renew(), client.status().then(renew)]);
  },
  async locks(client, _leader, name) {
    await (await client.lock(name, TTL)).unlock();
  },
  async 'users and roles'(client, _leader, name) {
    await client.role.add(name);
    await client.user.add(name, undefined);
    await client.user.grantRole(name, name);
    assert.deepEqual(await client.user.get(name), [name]);
    assert.equal((await client.auth.status()).enabled, false);
  },
  async maintenance(client) {
    const [{ id, peerUrls } = assert.fail('no member')] = await client.memberList();
    await client.memberUpdate(id, peerUrls);
    assert.deepEqual(await client.alarms(), []);
    await client.defragment();
    await client.channel.unary(Method.HashKv, encode('etcdserverpb.HashKVRequest', {}));
  },
};

for (const delayMs of DELAYS_MS) {
  for (const [kind, request] of Object.entries(REQUESTS)) {
    test(`${kind} complete at every member if all links are delayed by ${delayMs} ms`, () =>
      simulateDelay(delayMs, async ({ cluster }) => {
        for (const member of cluster.members) await request(cluster.client({ member }), cluster.client(), member.name);
      }));
  }

  test(`advance expires exactly the abandoned leases if all links are delayed by ${delayMs} ms`, () =>
    simulateDelay(delayMs, async ({ cluster }) => {
      const client = cluster.client();
      const held = await Promise.all(cluster.members.map(member => cluster.client({ member }).lease(TTL)));
      const first = await client.leaseGrant({ ttlSeconds: 100 });
      const second = await client.leaseGrant({ ttlSeconds: 200 });
      const kept = await client.leaseGrant(TTL);
      const { expired } = await cluster.advance({ seconds: 1_000, keep: [kept.id] });
      assert.deepEqual(expired, [first.id, second.id]);
      assert.deepEqual(new Set(await client.leases()), new Set([kept, ...held].map(({ id }) => id)));
    }));
}

test('advance lists a lease that has expired in its last step, although a new delay makes that step time out', () =>
  simulateDelay(0, async world => {
    const { id } = await world.cluster.client().leaseGrant({ ttlSeconds: 10 });
    await world.sleep(9_000);
    setDelay(world, { minDelayMs: 10, maxDelayMs: 10 });
    const advanced = world.cluster.advance({ seconds: 0.4 });
    await world.sleep(5);
    setDelay(world, { minDelayMs: 700, maxDelayMs: 700 });
    assert.deepEqual((await advanced).expired, [id]);
  }));

test('advance fails without a change, and without the advice to start members, if links are too slow', async () => {
  await simulate({ seed: 1, faults: false }, async world => {
    const { id } = await world.cluster.client().leaseGrant(TTL);
    setDelay(world, { minDelayMs: 3_600_000, maxDelayMs: 3_600_000 });
    const { nowMs } = world;
    await assert.rejects(world.cluster.advance({ seconds: 1_000 }), { code: 'KVORUM_NO_LEADER', message: /links/ });
    assert.ok(world.nowMs - nowMs < 15_000, 'a link that no request survives must extend no wait');
    await world.cluster.healAll();
    assert.deepEqual(await world.cluster.client().leases(), [id]);
  });
});

test('advance rejects with KVORUM_OUTCOME_UNKNOWN if the quorum is lost after the clock has moved', async () => {
  await simulate({ seed: 1, faults: false }, async world => {
    const { cluster } = world;
    await cluster.client().leaseGrant({ ttlSeconds: 100 });
    await world.sleep(1_000);
    setDelay(world, { minDelayMs: 200, maxDelayMs: 200 });
    const advanced = cluster.advance({ seconds: 1_000 });
    // Between the confirmation of the leader and the commit of the revocation.
    await world.sleep(600);
    cluster.partition(...cluster.members);
    await assert.rejects(advanced, { code: 'KVORUM_OUTCOME_UNKNOWN' });
  });
});

/** Runs `scenario` on raw members with delayed links, and checks that there was no election. */
function withDelay(delayMs: number, options: Partial<ClusterOptions>, scenario: (fixture: LoadFixture) => void): void {
  withLoadFixture(fixture => {
    const readTerm = (): number => fixture.leader.running!.report().lastTerm;
    const term = readTerm();
    for (const step of listSteps(delayMs)) {
      fixture.cluster.setLinkFaults(() => step);
      fixture.wait(STEP_INTERVAL_MS);
    }
    scenario(fixture);
    assert.equal(readTerm(), term);
  }, options);
}

for (const delayMs of DELAYS_MS) {
  test(`a follower adds, promotes and removes a member if all links are delayed by ${delayMs} ms`, () => {
    withDelay(delayMs, {}, fixture => {
      const { cluster, leader } = fixture;
      const follower = fixture.followers[0]!;
      const peerUrls = ['http://m4:2380'];
      const add = encode('etcdserverpb.MemberAddRequest', { peerURLs: peerUrls, isLearner: true });
      assert.equal(fixture.request(follower, Method.MemberAdd, add), 'ok');
      const { id } = leader.running!.state.members.list().find(({ isLearner }) => isLearner)!;
      const learner = cluster.join({ id, name: 'm4', peerUrls, clientUrls: [] });
      cluster.start(learner);
      fixture.until(() => learner.isReady);
      // The last change fails if the leader has proposed a copy of the promotion.
      for (const method of [Method.MemberPromote, Method.MemberRemove]) {
        assert.equal(fixture.request(follower, method, encode('etcdserverpb.MemberPromoteRequest', { ID: id })), 'ok');
      }
    });
  });

  test(`a restarted member gets one snapshot and compares its hash if all links are delayed by ${delayMs} ms`, () => {
    const lines: string[] = [];
    const settings = { snapshotCount: 2, snapshotCatchUpEntries: 1, initialCorruptCheck: true };
    withDelay(delayMs, { settings, log: (_nowMs, text) => lines.push(text) }, fixture => {
      const { cluster } = fixture;
      const follower = fixture.followers[0]!;
      const count = (text: string): number => lines.filter(line => line.includes(text)).length;
      const restart = (whileDown: () => void): void => {
        cluster.kill(follower);
        whileDown();
        lines.length = 0;
        cluster.start(follower);
        assert.ok(cluster.run(cluster.time.nowMs + 60_000, () => follower.isReady));
      };
      restart(() => fixture.puts(10, 1_000));
      assert.equal(count('sending database snapshot'), 1);
      restart(() => {});
      assert.equal(count('initial corruption checking passed'), 1);
    });
  });
}
