/** Which in-process clients wait for a new leader, and which lose their writes, as the clients of etcd do. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcCode } from '../../src/index.js';
import { simulate, type World, type WorldMember } from '../../src/simulator/index.js';
import { EtcdErrorCode, etcdError } from '../../src/wire/errors.js';

const CALM = { seed: 1, faults: false };
const LEADER_FAILURE = etcdError(EtcdErrorCode.TimeoutDueToLeaderFail).message;

/** Kills the leader, and returns it with one of its followers. */
async function killLeader({ cluster, sleep }: World): Promise<{ leader: WorldMember; follower: WorldMember }> {
  const leader = await cluster.waitForLeader();
  await leader.kill();
  await sleep(100);
  return { leader, follower: cluster.members.find(member => member !== leader) as WorldMember };
}

test('cluster.client() sends its writes to the next leader, in their order', async () => {
  await simulate({ ...CALM, runs: 10 }, async world => {
    const client = world.cluster.client();
    await killLeader(world);
    const read = client.txn({ success: [{ get: 'k' }] });
    const puts = [];
    while (world.cluster.leader() === undefined) {
      puts.push(client.put('k', 'v'));
      await world.sleep(3);
    }
    puts.push(client.put('k', 'v'));
    const revisions = (await Promise.all(puts)).map(({ revision }) => revision);
    assert.deepEqual(
      revisions,
      puts.map((_, at) => at + 2),
    );
    assert.equal((await read).succeeded, true);
  });
});

test('cluster.client() serves a serializable read and applies its timeout during an election', async () => {
  await simulate(CALM, async world => {
    const client = world.cluster.client();
    await killLeader(world);
    await assert.rejects(client.put('k', 'v', { timeoutMs: 100 }), { code: GrpcCode.DeadlineExceeded });
    assert.equal(await client.get('k', { serializable: true }), undefined);
    assert.equal(world.cluster.leader(), undefined);
    await world.cluster.waitForLeader();
    assert.equal(await client.get('k'), undefined);
  });
});

test('a watch or a lock of cluster.client() that begins at any moment of an election survives it', async () => {
  await simulate({ ...CALM, runs: 3 }, async world => {
    await killLeader(world);
    const pending = [];
    while (world.cluster.leader() === undefined) {
      const client = world.cluster.client();
      pending.push(client.watch('k').created, client.lock(`job-${pending.length}`));
      await world.sleep(2);
    }
    await Promise.all(pending);
  });
});

test('without a quorum, a write of cluster.client() succeeds if a member returns, and otherwise times out', async () => {
  await simulate(CALM, async world => {
    const client = world.cluster.client();
    const { leader, follower } = await killLeader(world);
    await follower.kill();
    await assert.rejects(client.put('k', 'lost'), { code: GrpcCode.DeadlineExceeded });
    await Promise.all([client.put('k', 'v'), leader.start()]);
  });
});

test('a pinned client and a client behind a proxy lose a write that follows the kill of the leader', async () => {
  await simulate(CALM, async world => {
    const { cluster } = world;
    const proxy = await cluster.proxy('worker');
    const { follower } = await killLeader(world);
    const puts = [cluster.client({ member: follower }), proxy.client()].map(client => client.put('k', 'v'));
    await Promise.all(puts.map(put => assert.rejects(put, { code: GrpcCode.Unavailable, message: LEADER_FAILURE })));
    assert.equal(await cluster.client().get('k'), undefined);
  });
});

test('under random faults, cluster.client() loses a write that follows a power cut of the leader', async () => {
  await simulate({ seed: 1 }, async ({ cluster, sleep }) => {
    let leader = cluster.leader();
    while (leader?.running !== false) {
      leader = cluster.leader();
      await sleep(10);
    }
    await assert.rejects(cluster.client().put('k', 'v'), { code: GrpcCode.Unavailable });
  });
});
