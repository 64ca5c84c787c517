/** Partitions, link faults and pauses in a running cluster, through the library and with real threads. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { type Cluster, type ClusterMember, connect, type EtcdClient, StartError } from 'kvorum';
import { followerOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { scrape } from '../../support/exposition.js';
import { FAST_ELECTIONS, HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { call, clientFor } from '../maintenance/calls.js';

/** Returns a client that only connects to one member. */
function clientOf(t: TestContext, { endpoint }: ClusterMember): EtcdClient {
  const client = connect({ endpoints: [endpoint] });
  t.after(() => client.close());
  return client;
}

/** Resolves with the leader once it differs from `previous`. */
function leaderAfter(cluster: Cluster, previous: ClusterMember): Promise<ClusterMember> {
  return cluster.waitForLeader({ not: previous, timeoutMs: HANG_TIMEOUT_MS });
}

/** Returns every member's HashKV at the newest revision, once all have reached it. */
async function hashes(t: TestContext, { members }: Cluster): Promise<unknown[]> {
  const clients = await Promise.all(members.map(member => clientFor(t, member)));
  const readRevisions = async () => {
    const states = await Promise.all(clients.map(client => call(client, 'Maintenance/Status')));
    return states.map(({ header }) => (header as { revision: bigint }).revision);
  };
  // The member that acknowledged the last write has it, and no member has a later one.
  const [revision] = await eventually(readRevisions, areAllEqual);
  const responses = await Promise.all(clients.map(client => call(client, 'Maintenance/HashKV', { revision })));
  return responses.map(({ hash }) => hash);
}

function areAllEqual(values: readonly unknown[]): boolean {
  return new Set(values).size === 1;
}

async function hasLeader(member: ClusterMember): Promise<boolean> {
  return (await scrape(member.endpoint)).value('etcd_server_has_leader') === 1;
}

describe('partitions and pauses', () => {
  test('a partitioned leader steps down, serves no stale linearizable read, and converges after heal()', async t => {
    const cluster = await startTestCluster(t, FAST_ELECTIONS);
    await cluster.client().put('k', 'old');
    const previous = await cluster.waitForLeader();
    cluster.partition([previous]);
    const isolated = clientOf(t, previous);
    // It still believes that it leads, but no quorum confirms that.
    const timeoutMs = 1_500;
    const failed = Promise.all([
      assert.rejects(isolated.get('k', { timeoutMs })),
      assert.rejects(isolated.put('lost', 'v', { timeoutMs })),
    ]);
    await leaderAfter(cluster, previous);
    await cluster.client().put('k', 'new');
    await eventually(async () => !(await hasLeader(previous)));
    assert.equal((await isolated.get('k', { serializable: true }))?.value, 'old', 'its local state');
    await failed;
    cluster.heal();
    assert.equal((await isolated.get('k'))?.value, 'new');
    assert.equal(await isolated.get('lost'), undefined);
    assert.ok(areAllEqual(await hashes(t, cluster)));
  });

  test('there is no leader unless a group has a quorum, and a partition replaces the previous one', async t => {
    const cluster = await startTestCluster(t, FAST_ELECTIONS);
    const [a, b, c] = cluster.members as [ClusterMember, ClusterMember, ClusterMember];
    cluster.partition([a], [b]);
    await eventually(
      () => cluster.leader(),
      leader => leader === undefined,
    );
    cluster.partition([a]);
    await eventually(
      () => cluster.leader(),
      leader => leader === b || leader === c,
    );
    await cluster.client().put('k', 'v');
    cluster.partition([a, b]);
    await eventually(
      () => Promise.all([a, c].map(hasLeader)),
      ([atA, atC]) => atA === true && atC === false,
    );
    cluster.heal();
    await eventually(() => hasLeader(c));
    assert.ok(areAllEqual(await hashes(t, cluster)));
  });

  test('a member that is added during a partition joins the unlisted members', async t => {
    const cluster = await startTestCluster(t, { strictReconfigCheck: false });
    const cut = followerOf(cluster);
    cluster.partition([cut]);
    const added = await cluster.addMember();
    await cluster.client().put('k', 'v');
    assert.equal((await clientOf(t, added).get('k'))?.value, 'v');
    assert.equal(await clientOf(t, cut).get('k', { serializable: true }), undefined);
    cluster.heal();
    assert.ok(areAllEqual(await hashes(t, cluster)));
  });

  test('setLinkFaults cuts, delays or drops messages in one direction, and rejects invalid faults', async t => {
    const cluster = await startTestCluster(t);
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    const client = clientOf(t, follower);
    cluster.setLinkFaults(leader, follower, { cut: true });
    await cluster.client().put('k', 'v');
    assert.equal(await client.get('k', { serializable: true }), undefined);
    assert.equal(cluster.leader(), leader, 'a member that receives nothing does not depose the leader');
    cluster.setLinkFaults(leader, follower, { dropRate: 0.3, duplicateRate: 0.2, reorderRate: 0.2 });
    await Promise.all(Array.from({ length: 200 }, (_, at) => cluster.client().put(`k${at}`, 'v')));
    await eventually(
      async () => (await client.getAll({ prefix: 'k' }, { serializable: true, keysOnly: true })).count,
      count => count === 201,
    );
    const delayMs = 150;
    cluster.setLinkFaults(leader, follower, { minDelayMs: delayMs });
    const startMs = performance.now();
    await client.get('k');
    assert.ok(performance.now() - startMs >= delayMs, 'the read index was delayed');
    cluster.heal();
    assert.ok(areAllEqual(await hashes(t, cluster)));

    assert.throws(() => cluster.setLinkFaults(leader, leader, {}), StartError);
    assert.throws(() => cluster.setLinkFaults(leader, follower, { drop: 10 } as object), /did you mean dropRate\?$/);
    assert.throws(() => cluster.setLinkFaults(leader, follower, { dropRate: 1.5 }), { code: 'KVORUM_INVALID_OPTION' });
    assert.throws(() => cluster.setLinkFaults(leader, follower, { minDelayMs: 2, maxDelayMs: 1 }), {
      code: 'KVORUM_INVALID_OPTION',
    });
    assert.throws(() => cluster.partition([leader], [leader]), { code: 'KVORUM_INVALID_ARGUMENT' });
    const { members: foreignMembers } = await startTestCluster(t, { members: 1 });
    assert.throws(() => cluster.partition(foreignMembers), { code: 'KVORUM_UNKNOWN_MEMBER' });
  });

  test('a paused member holds its requests while the others serve, and catches up after resume()', async t => {
    const cluster = await startTestCluster(t);
    const paused = followerOf(cluster);
    const client = clientOf(t, paused);
    await paused.pause();
    await paused.pause();
    assert.deepEqual([paused.paused, paused.running], [true, true]);
    let hasResponded = false;
    const read = client.get('k').finally(() => {
      hasResponded = true;
    });
    for (let at = 0; at < 10; at += 1) await cluster.client().put('k', String(at));
    assert.equal(hasResponded, false);
    paused.resume();
    assert.equal((await read)?.value, '9');
    assert.equal(paused.paused, false);
    assert.ok(areAllEqual(await hashes(t, cluster)));
  });

  test('a paused leader is replaced, and after resume() follows and sees that a lease has expired', async t => {
    const cluster = await startTestCluster(t, FAST_ELECTIONS);
    const previous = await cluster.waitForLeader();
    const client = cluster.client();
    const { id } = await client.leaseGrant({ ttlSeconds: 600 });
    await client.put('leased', 'v', { lease: id });
    await client.put('k', 'old');
    await previous.pause();
    await leaderAfter(cluster, previous);
    await client.put('k', 'new');
    assert.deepEqual((await cluster.advance({ seconds: 700 })).expired, [id]);
    previous.resume();
    const resumed = clientOf(t, previous);
    assert.equal((await resumed.get('k'))?.value, 'new', 'linearizable');
    assert.equal(await resumed.get('leased', { serializable: true }), undefined);
    assert.equal(await resumed.leaseTimeToLive(id), undefined);
    assert.equal((await scrape(previous.endpoint)).value('etcd_server_is_leader'), 0);
    assert.ok(areAllEqual(await hashes(t, cluster)));
  });

  test('a paused member can be stopped, killed, removed and closed; a stopped one cannot be paused', async t => {
    const cluster = await startTestCluster(t, { strictReconfigCheck: false });
    const [leader, follower] = [leaderOf(cluster), followerOf(cluster)];
    await follower.pause();
    await follower.kill();
    assert.deepEqual([follower.paused, follower.running], [false, false]);
    await assert.rejects(follower.pause(), { code: 'KVORUM_MEMBER_NOT_RUNNING' });
    await follower.start();
    await follower.pause();
    await follower.stop();
    await follower.start();
    await cluster.client().put('k', 'v');
    await follower.pause();
    await cluster.removeMember(follower.name);
    assert.equal(follower.running, false);
    await leader.pause();
    await cluster.close();
    assert.equal(leader.running, false);
  });
});
