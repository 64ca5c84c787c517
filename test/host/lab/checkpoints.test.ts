/**
 * Checkpoints of real clusters: a restore returns every member to the saved state, whatever faults occurred in between,
 * and watchers are notified.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterMember, CompactedError, connect, type EtcdClient, StartError } from 'kvorum';
import { followerOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { call, clientFor } from '../maintenance/calls.js';

/** Reads the state that clients can see: keys with their revisions, leases, users, roles, alarms. */
async function readState(client: EtcdClient): Promise<unknown> {
  const { kvs, revision } = await client.getAll({ prefix: '' });
  const leases = (await client.leases()).sort();
  const users = await Promise.all((await client.user.list()).map(async name => [name, await client.user.get(name)]));
  const { errors } = await client.status();
  return { kvs, revision, leases, users, roles: await client.role.list(), errors };
}

/** Returns the distinct HashKV values of the members at a revision. */
async function hashesOf(t: TestContext, { members }: Cluster, revision: number): Promise<unknown[]> {
  const hashes = members.map(async member => {
    const { hash } = await call(await clientFor(t, member), 'Maintenance/HashKV', { revision: BigInt(revision) });
    return hash;
  });
  return [...new Set(await Promise.all(hashes))];
}

/** Makes every kind of change that a test may leave behind. */
async function changeEverything(client: EtcdClient): Promise<void> {
  for (let at = 0; at < 3; at += 1) await client.put(`mess/${at}`, 'x'.repeat(at));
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

async function populate(client: EtcdClient): Promise<void> {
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

test('restore() repeatedly returns keys, revisions, leases, users and roles to the checkpoint on every member', async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  const client = cluster.client();
  await populate(client);
  const before = await readState(client);
  const checkpoint = await cluster.checkpoint();
  const file = join(temporaryDirectory(t), 'snapshot.db');
  assert.equal(
    (await cluster.snapshot(file)).revision,
    checkpoint.revision,
    'a checkpoint does not change the revision',
  );
  const hashes = await hashesOf(t, cluster, checkpoint.revision);
  assert.equal(hashes.length, 1);
  for (let round = 0; round < 2; round += 1) {
    await changeEverything(client);
    // A compaction succeeds and takes effect, but the checkpoint loses nothing.
    const { revision } = await client.put('last', 'word');
    if (round > 0) await client.compact(revision - 2, { physical: true });
    await checkpoint.restore();
    assert.deepEqual(await readState(client), before);
    assert.deepEqual(await hashesOf(t, cluster, checkpoint.revision), hashes);
    assert.equal((await client.get('kept', { revision: 2 }))?.value, 'first', 'the history is restored');
    assert.deepEqual((await client.leaseTimeToLive({ id: 77n }, { keys: true }))?.keys, ['leased']);
  }
  const { revision } = await client.put('kept', 'third');
  assert.equal(revision, checkpoint.revision + 1);
  assert.equal((await client.get('kept'))?.version, 3);
});

test('restoring an earlier checkpoint releases later ones, and a released one cannot be restored', async t => {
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
  const isReleased = (error: unknown): boolean =>
    error instanceof StartError && error.code === 'KVORUM_CHECKPOINT_RELEASED';
  await assert.rejects(inner.restore(), isReleased);
  await outer.release();
  await assert.rejects(outer.restore(), isReleased);
});

test('restore() returns leases to their remaining TTL, even after every member has restarted', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const { id } = await client.leaseGrant({ ttlSeconds: 100_000 });
  await cluster.advance({ seconds: 90_000 });
  const checkpoint = await cluster.checkpoint();
  for (const member of cluster.members) {
    await waitUntilSettled(cluster);
    await member.stop();
    await member.start();
  }
  for (let round = 0; round < 2; round += 1) {
    await checkpoint.restore();
    assert.deepEqual((await cluster.advance({ seconds: 5_000 })).expired, []);
    assert.deepEqual((await cluster.advance({ seconds: 5_000 })).expired, [id]);
  }
});

test('compacted space is freed once the checkpoint is released or its cluster has restarted', async t => {
  const dataDir = temporaryDirectory(t);
  const bytesInUse = async (cluster: Cluster) => (await cluster.client().status()).dbSizeInUseBytes;
  const fill = async (client: EtcdClient) => {
    const value = 'x'.repeat(50_000);
    for (let round = 0; round < 40; round += 1) await client.put('k', value);
    return (await client.put('k', 'small')).revision;
  };
  const first = await startTestCluster(t, { dataDir, members: 1 });
  const kept = await first.checkpoint();
  await first.client().compact(await fill(first.client()), { physical: true });
  assert.ok((await bytesInUse(first)) > 1_500_000, 'the checkpoint retains all values');
  await kept.release();
  await eventually(
    () => bytesInUse(first),
    value => value < 1_000_000,
  );
  await first.checkpoint();
  await first.client().compact(await fill(first.client()), { physical: true });
  await first.close();
  const second = await startTestCluster(t, { dataDir, members: 1 });
  await eventually(
    () => bytesInUse(second),
    value => value < 1_000_000,
  );
  assert.equal((await second.client().get('k'))?.value, 'small');
});

test('restore() cancels watches with the revision to resume from, also at a member that was down', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  await client.put('k', '1');
  const checkpoint = await cluster.checkpoint();
  const stoppedMember = followerOf(cluster);
  const watches = cluster.members
    .filter(member => member !== stoppedMember)
    .map(({ endpoint }) => {
      const remote = connect({ endpoints: [endpoint] });
      t.after(() => remote.close());
      return remote.watch('k');
    });
  await Promise.all(watches.map(watch => watch.created));
  const stoppedWatch = cluster
    .client({ member: stoppedMember })
    .watch('k', { startRevision: checkpoint.revision + 1 })
    [Symbol.asyncIterator]();
  await client.put('k', 'rolled back');
  assert.equal((await stoppedWatch.next()).value?.kv.value, 'rolled back');
  const isCanceled = (error: unknown): boolean =>
    error instanceof CompactedError && error.compactRevision === checkpoint.revision + 1;
  const received = watches.map(async watch => {
    const values: unknown[] = [];
    await assert.rejects(async () => {
      for await (const { kv } of watch) values.push(kv.value);
    }, isCanceled);
    return values;
  });
  await stoppedMember.stop();
  await checkpoint.restore();
  for (const values of await Promise.all(received)) assert.deepEqual(values, ['rolled back']);
  await stoppedMember.start();
  await assert.rejects(stoppedWatch.next(), isCanceled);
  const again = client.watch('k', { startRevision: checkpoint.revision + 1 });
  await again.created;
  await client.put('k', 'new');
  for await (const { kv } of again) {
    assert.equal(kv.value, 'new');
    break;
  }
});

test('restore() clears the NOSPACE alarm and frees the space', async t => {
  const cluster = await startTestCluster(t, { quotaBackendBytes: 2_000_000 });
  const client = cluster.client();
  await client.put('k', 'v');
  const checkpoint = await cluster.checkpoint();
  await assert.rejects(
    async () => {
      for (let put = 0; put < 1_000; put += 1) await client.put('large', 'x'.repeat(100_000));
    },
    { message: 'etcdserver: mvcc: database space exceeded' },
  );
  await eventually(
    async () => (await client.status()).errors.length,
    length => length > 0,
  );
  await checkpoint.restore();
  assert.deepEqual((await client.status()).errors, []);
  for (const { endpoint } of cluster.members) {
    const remote = connect({ endpoints: [endpoint] });
    t.after(() => remote.close());
    await remote.put('large', 'x'.repeat(100_000));
  }
  assert.deepEqual((await client.status()).errors, []);
});

test('members that are killed, stopped, paused or partitioned are restored too', async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  const client = cluster.client();
  await populate(client);
  const before = await readState(client);
  const checkpoint = await cluster.checkpoint();
  const faults: readonly [string, (member: ClusterMember) => unknown, (member: ClusterMember) => unknown][] = [
    ['killed', member => member.kill(), member => member.start()],
    ['stopped', member => member.stop(), member => member.start()],
    ['paused', member => member.pause(), member => member.resume()],
    ['partitioned', member => cluster.partition([member]), () => cluster.heal()],
  ];
  for (const [name, inject, recover] of faults) {
    for (const recoversFirst of [true, false]) {
      const follower = followerOf(cluster);
      await changeEverything(client);
      await inject(follower);
      await client.put('without', name);
      if (recoversFirst) await recover(follower);
      await checkpoint.restore();
      if (!recoversFirst) await recover(follower);
      assert.deepEqual(await readState(client), before, name);
      // The read is linearizable, so the member has caught up.
      const remote = connect({ endpoints: [follower.endpoint] });
      assert.deepEqual(await readState(remote), before, `${name}, read at that member`);
      remote.close();
      assert.equal((await hashesOf(t, cluster, checkpoint.revision)).length, 1, name);
    }
  }
});

test('a restore is applied once if the leader dies during it', async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS);
  const client = cluster.client();
  await client.put('k', 'before');
  const checkpoint = await cluster.checkpoint();
  for (let round = 0; round < 2; round += 1) {
    await client.put('k', 'after');
    await waitUntilSettled(cluster);
    const leader = await cluster.waitForLeader();
    const restored = checkpoint.restore();
    if (round === 0) await leader.kill();
    else await leader.pause();
    await restored;
    assert.equal((await client.get('k'))?.value, 'before');
    await client.put('k', 'stays');
    leader.resume();
    await leader.start();
    const remote = connect({ endpoints: [leader.endpoint] });
    assert.equal((await remote.get('k'))?.value, 'stays', 'a retried restore is applied once');
    remote.close();
    await checkpoint.restore();
  }
});

test('restore() removes members that were added since, and is rejected if one was removed', async t => {
  const cluster = await startTestCluster(t, { strictReconfigCheck: false });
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
