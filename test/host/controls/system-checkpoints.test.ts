/**
 * Checkpoints of real clusters: a restore returns every member to the saved state, and notifies watches, election
 * observers and range streams.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Cluster, CompactedError, connect, type EtcdClient, GrpcCode, StartError } from 'kvorum';
import { followerOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';
import { changeEverything, hashesOf, populate, readState } from './state.js';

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

test('revoke() revokes a lease again after a restore has brought it back', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const lease = await client.lease({ ttlSeconds: 600 });
  const checkpoint = await cluster.checkpoint();
  await lease.revoke();
  await checkpoint.restore();
  assert.deepEqual(await client.leases(), [lease.id]);
  await lease.revoke();
  assert.deepEqual(await client.leases(), []);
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

test('a watch from a future revision gets the same event before and after a restore', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const empty = await cluster.checkpoint();
  for (let round = 0; round < 2; round += 1) {
    const watch = client.watch('k', { startRevision: 4 });
    await watch.created;
    for (let put = 0; put < 5; put += 1) await client.put('k', 'v');
    assert.equal((await watch[Symbol.asyncIterator]().next()).value?.revision, 4);
    watch.cancel();
    await empty.restore();
  }
});

test('an election observer reports the leader after a restore, although its revision repeats', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const election = cluster.client().election('e');
  const empty = await cluster.checkpoint();
  const leaders = election.observe();
  for (const value of ['first', 'second', 'second']) {
    await election.campaign(value);
    assert.equal((await leaders.next()).value?.value, value);
    await empty.restore();
  }
  await leaders.return();
});

test('a range stream that spans a restore fails instead of mixing two states', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const empty = await cluster.checkpoint();
  const fill = async (letter: string): Promise<void> => {
    for (let key = 100; key < 150; key += 1) await client.put(`s/${key}`, letter.repeat(200_000));
  };
  await fill('a');
  const stream = client.stream({ prefix: 's/' });
  await stream.next();
  await empty.restore();
  await fill('b');
  const readRest = async (): Promise<void> => {
    for await (const { value } of stream) assert.equal(value[0], 'a');
  };
  await assert.rejects(readRest, { code: GrpcCode.OutOfRange });
});

test('restoring a checkpoint releases one of the same revision with a later compaction', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const client = cluster.client();
  await client.put('k', '1');
  const { revision } = await client.put('k', '2');
  const first = await cluster.checkpoint();
  await client.compact(revision);
  const second = await cluster.checkpoint();
  await first.restore();
  await assert.rejects(second.restore(), { code: 'KVORUM_CHECKPOINT_RELEASED' });
  const member = followerOf(cluster);
  await member.stop();
  await member.start();
  assert.equal(new Set((await cluster.host.requests.hashes()).values()).size, 1);
});

test('the log names a checkpoint that holds back a compaction, and again when it causes NOSPACE', async t => {
  const path = join(temporaryDirectory(t), 'log');
  const cluster = await startTestCluster(t, {
    members: 1,
    quotaBackendBytes: 4_000_000,
    logLevel: 'warn',
    logOutputs: [path],
  });
  const client = cluster.client();
  await cluster.checkpoint();
  const fill = async (): Promise<void> => {
    for (let put = 0; put < 1_000; put += 1)
      await client.compact((await client.put('k', 'x'.repeat(200_000))).revision);
  };
  await assert.rejects(fill, { code: GrpcCode.ResourceExhausted });
  const records = (): Record<string, unknown>[] =>
    readFileSync(path, 'utf8')
      .trim()
      .split('\n')
      .map(line => JSON.parse(line));
  await eventually(records, logged => logged.some(({ msg }) => msg === 'alarms raised'));
  const warnings = records().filter(record => 'compact-revision' in record);
  assert.equal(warnings.length, 1);
  assert.equal(records().find(({ msg }) => msg === 'alarms raised')?.cause, warnings[0]?.msg);
});
