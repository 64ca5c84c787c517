/**
 * Checkpoints of real clusters: everything is as it was, on every member, whatever happened to members in between; and
 * whoever watched hears that it is so.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterMember, CompactedError, connect, type EtcdClient, StartError } from 'kvorum';
import { followerOf, leaderOf, startTestCluster, temporaryDirectory, until } from '../../support/cluster.js';
import { call, clientFor } from '../maintenance/stage.js';

const quick = { heartbeatIntervalMs: 50, electionTimeoutMs: 500, bcryptCost: 4 };

/** What clients can see of a state: keys with all their revisions, leases, users, roles, alarms. */
async function sight(client: EtcdClient): Promise<unknown> {
  const { kvs, revision } = await client.getAll({ prefix: '' });
  const leases = (await client.leases()).sort();
  const users = await Promise.all((await client.user.list()).map(async name => [name, await client.user.get(name)]));
  const { errors } = await client.status();
  return { kvs, revision, leases, users, roles: await client.role.list(), errors };
}

/** The members' HashKV at a revision, each told once. */
async function hashesOf(t: TestContext, { members }: Cluster, revision: number): Promise<unknown[]> {
  const hashes = members.map(async member => {
    const { hash } = await call(await clientFor(t, member), 'Maintenance/HashKV', { revision: BigInt(revision) });
    return hash;
  });
  return [...new Set(await Promise.all(hashes))];
}

/** Everything that a test may leave behind. */
async function makeAMess(client: EtcdClient): Promise<void> {
  for (let at = 0; at < 20; at += 1) await client.put(`mess/${at}`, 'x'.repeat(at));
  await client.put('kept', 'changed');
  await client.delete('deleted');
  await client.put('leased', 'on none');
  await client.leaseRevoke({ id: 77n });
  const { id } = await client.leaseGrant({ ttlSeconds: 60 });
  await client.put('on another', 'lease', { lease: { id } });
  await client.user.delete('ann');
  await client.user.add('bob', 'pass');
  await client.role.add('other');
}

async function furnish(client: EtcdClient): Promise<void> {
  await client.put('kept', 'first');
  await client.put('kept', 'second');
  await client.put('gone', 'x');
  await client.delete('gone');
  await client.put('deleted', 'not yet');
  await client.leaseGrant({ ttlSeconds: 600, id: 77n });
  await client.put('leased', 'on 77', { lease: { id: 77n } });
  await client.role.add('reader');
  await client.user.add('ann', 'secret');
  await client.user.grantRole('ann', 'reader');
}

test('keys, revisions, leases, users and roles are as they were, on every member, as often as is wanted', async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  const client = cluster.client();
  await furnish(client);
  const before = await sight(client);
  const checkpoint = await cluster.checkpoint();
  const file = join(temporaryDirectory(t), 'snapshot.db');
  assert.equal((await cluster.snapshot(file)).revision, checkpoint.revision, 'a snapshot file knows nothing of it');
  const hashes = await hashesOf(t, cluster, checkpoint.revision);
  assert.equal(hashes.length, 1);
  for (let round = 0; round < 2; round += 1) {
    await makeAMess(client);
    // A compaction is answered and obeyed, but nothing is lost by it.
    const { revision } = await client.put('last', 'word');
    if (round > 0) await client.compact(revision - 2, { physical: true });
    await checkpoint.restore();
    assert.deepEqual(await sight(client), before);
    assert.deepEqual(await hashesOf(t, cluster, checkpoint.revision), hashes);
    assert.equal((await client.get('kept', { revision: 2 }))?.value, 'first', 'history is there');
    assert.deepEqual((await client.leaseTimeToLive({ id: 77n }, { keys: true }))?.keys, ['leased']);
  }
  const { revision } = await client.put('kept', 'third');
  assert.equal(revision, checkpoint.revision + 1);
  assert.equal((await client.get('kept'))?.version, 3);
});

test('one in another: restoring the outer one ends the inner one, which says so; a released one is gone', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  await client.put('k', 'outer');
  const outer = await cluster.checkpoint();
  await client.put('k', 'inner');
  const inner = await cluster.checkpoint();
  await client.put('k', 'later');
  await inner.restore();
  assert.equal((await client.get('k'))?.value, 'inner');
  await outer.restore();
  assert.equal((await client.get('k'))?.value, 'outer');
  const isGone = (error: unknown): boolean =>
    error instanceof StartError && error.code === 'KVORUM_CHECKPOINT_RELEASED';
  await assert.rejects(inner.restore(), isGone);
  await outer.release();
  await assert.rejects(outer.restore(), isGone);
});

test('leases have the time that they had left, whoever leads, and when every member has been restarted since', async t => {
  const cluster = await startTestCluster(t, quick);
  const client = cluster.client();
  const { id } = await client.leaseGrant({ ttlSeconds: 100_000 });
  await cluster.advance({ seconds: 90_000 });
  const checkpoint = await cluster.checkpoint();
  for (const member of cluster.members) {
    await member.stop();
    await member.start();
  }
  for (let round = 0; round < 2; round += 1) {
    await checkpoint.restore();
    assert.deepEqual((await cluster.advance({ seconds: 5_000 })).expired, []);
    assert.deepEqual((await cluster.advance({ seconds: 5_000 })).expired, [id]);
  }
});

test('compactions remove what they left for a checkpoint once that is released, or its process is gone', async t => {
  const dataDir = temporaryDirectory(t);
  const bytesOf = async (cluster: Cluster) => (await cluster.client().status()).dbSizeInUseBytes;
  const fill = async (client: EtcdClient) => {
    const value = 'x'.repeat(50_000);
    for (let round = 0; round < 40; round += 1) await client.put('k', value);
    return (await client.put('k', 'small')).revision;
  };
  const first = await startTestCluster(t, { dataDir, members: 1 });
  const kept = await first.checkpoint();
  await first.client().compact(await fill(first.client()), { physical: true });
  assert.ok((await bytesOf(first)) > 1_500_000, 'all values are there');
  await kept.release();
  await until(async () => (await bytesOf(first)) < 1_000_000);
  await first.checkpoint();
  await first.client().compact(await fill(first.client()), { physical: true });
  await first.close();
  const second = await startTestCluster(t, { dataDir, members: 1 });
  await until(async () => (await bytesOf(second)) < 1_000_000);
  assert.equal((await second.client().get('k'))?.value, 'small');
});

test('watches are canceled with the revision from which they may go on, that of a client that was away, too', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  await client.put('k', '1');
  const checkpoint = await cluster.checkpoint();
  const awayFrom = followerOf(cluster);
  const watches = cluster.members
    .filter(member => member !== awayFrom)
    .map(({ endpoint }) => {
      const remote = connect({ endpoints: [endpoint] });
      t.after(() => remote.close());
      return remote.watch('k');
    });
  await Promise.all(watches.map(watch => watch.created));
  const away = cluster
    .client({ member: awayFrom })
    .watch('k', { startRevision: checkpoint.revision + 1 })
    [Symbol.asyncIterator]();
  await client.put('k', 'of the lost future');
  assert.equal((await away.next()).value?.kv.value, 'of the lost future');
  const isTold = (error: unknown): boolean =>
    error instanceof CompactedError && error.compactRevision === checkpoint.revision + 1;
  const heard = watches.map(async watch => {
    const values: unknown[] = [];
    await assert.rejects(async () => {
      for await (const { kv } of watch) values.push(kv.value);
    }, isTold);
    return values;
  });
  await awayFrom.stop();
  await checkpoint.restore();
  for (const values of await Promise.all(heard)) assert.deepEqual(values, ['of the lost future']);
  await awayFrom.start();
  await assert.rejects(away.next(), isTold);
  const again = client.watch('k', { startRevision: checkpoint.revision + 1 });
  await again.created;
  await client.put('k', 'new');
  for await (const { kv } of again) {
    assert.equal(kv.value, 'new');
    break;
  }
});

test('a full database is as empty as it was: the alarm is gone, and there is room again', async t => {
  const cluster = await startTestCluster(t, { quotaBackendBytes: 2_000_000 });
  const client = cluster.client();
  await client.put('k', 'v');
  const checkpoint = await cluster.checkpoint();
  await assert.rejects(
    async () => {
      for (;;) await client.put('large', 'x'.repeat(100_000));
    },
    { message: 'etcdserver: mvcc: database space exceeded' },
  );
  await until(async () => (await client.status()).errors.length > 0);
  await checkpoint.restore();
  assert.deepEqual((await client.status()).errors, []);
  for (const { endpoint } of cluster.members) {
    const remote = connect({ endpoints: [endpoint] });
    t.after(() => remote.close());
    await remote.put('large', 'x'.repeat(100_000));
  }
  assert.deepEqual((await client.status()).errors, []);
});

test('members that are killed, stopped, paused or cut off go back as the others do', { timeout: 600_000 }, async t => {
  const cluster = await startTestCluster(t, quick);
  const client = cluster.client();
  await furnish(client);
  const before = await sight(client);
  const checkpoint = await cluster.checkpoint();
  const scenes: readonly [string, (member: ClusterMember) => unknown, (member: ClusterMember) => unknown][] = [
    ['killed', member => member.kill(), member => member.start()],
    ['stopped', member => member.stop(), member => member.start()],
    ['paused', member => member.pause(), member => member.resume()],
    ['cut off', member => cluster.partition([member]), () => cluster.heal()],
  ];
  for (const [name, part, join] of scenes) {
    for (const isBack of [true, false]) {
      const follower = followerOf(cluster);
      await makeAMess(client);
      await part(follower);
      await client.put('without', name);
      if (isBack) await join(follower);
      await checkpoint.restore();
      if (!isBack) await join(follower);
      assert.deepEqual(await sight(client), before, name);
      // Reads of each member are linearizable: it has followed.
      const remote = connect({ endpoints: [follower.endpoint] });
      assert.deepEqual(await sight(remote), before, `${name}, asked itself`);
      remote.close();
      assert.equal((await hashesOf(t, cluster, checkpoint.revision)).length, 1, name);
    }
  }
});

test('the leader dies during a restore: it happens once', { timeout: 600_000 }, async t => {
  const cluster = await startTestCluster(t, quick);
  const client = cluster.client();
  await client.put('k', 'before');
  const checkpoint = await cluster.checkpoint();
  for (let round = 0; round < 4; round += 1) {
    await client.put('k', 'after');
    const leader = leaderOf(cluster);
    const restored = checkpoint.restore();
    if (round % 2 === 0) await leader.kill();
    else await leader.pause();
    await restored;
    assert.equal((await client.get('k'))?.value, 'before');
    await client.put('k', 'stays');
    leader.resume();
    await leader.start();
    const remote = connect({ endpoints: [leader.endpoint] });
    assert.equal((await remote.get('k'))?.value, 'stays', 'what was sent twice counts once');
    remote.close();
    await checkpoint.restore();
  }
});

test('members added since are removed; without a member that was removed since, the restore is refused', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const checkpoint = await cluster.checkpoint();
  await cluster.addMember({ learner: true });
  await client.put('k', 'v');
  await checkpoint.restore();
  assert.deepEqual(
    cluster.members.map(({ name }) => name),
    ['m1', 'm2', 'm3'],
  );
  assert.equal(await client.get('k'), undefined);
  await cluster.removeMember(followerOf(cluster).name);
  await client.put('k', 'v');
  await assert.rejects(checkpoint.restore(), { message: /member m\d was removed since then, and a removed member/ });
  assert.equal((await client.get('k'))?.value, 'v');
});
