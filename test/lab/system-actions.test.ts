/** The lab's load generator, the write statistics, and `reset`. test/cli/kubernetes/ resets a real API server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcCode } from '../../src/client/client.js';
import type { MemberSupervisor } from '../../src/host/cluster/supervisor.js';
import { Checkpoints } from '../../src/lab/checkpoints.js';
import { listMembers } from '../../src/lab/state.js';
import { WriteSampler } from '../../src/lab/writes.js';
import { Histogram, Scalar } from '../../src/transport/metric-cells.js';
import { eventually } from '../support/wait.js';
import { startTestLab, type TestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

/** Runs an action. Returns the status, followed by the error code if there is one. */
async function act({ lab }: TestLab, action: string, post: object, etcdToken?: string): Promise<string> {
  const { status, body } = await requestLab(lab.variable, `/lab/${action}`, {
    post,
    headers: { 'etcd-token': etcdToken },
  });
  return `${status} ${(body as { error?: { code: string } }).error?.code ?? ''}`.trim();
}

test('load writes through every member, and stop-load deletes only its own keys and lease', async t => {
  const fixture = await startTestLab(t);
  const { cluster, readState } = fixture;
  const client = cluster.client();
  await client.put('kvorum-load/mine', 'kept');
  assert.equal(await act(fixture, 'load', { seconds: 300 }), '200');
  const countWrites = (): number[] =>
    listMembers(cluster).map(({ handle }) =>
      handle.metrics.read(Histogram.writeLatency).counts.reduce((a, b) => a + b),
    );
  await eventually(countWrites, counts => counts.every(count => count >= 10));
  assert.equal(await act(fixture, 'load', { rate: 5, seconds: 300 }), '200');
  const { load } = await readState();
  assert.equal(load?.rate, 5);
  const { kvs } = await client.getAll({ prefix: '' });
  assert.deepEqual(
    kvs.map(({ key }) => key).filter(key => !key.startsWith(load.prefix)),
    ['kvorum-load/mine'],
  );

  assert.equal(await act(fixture, 'stop-load', {}), '200');
  assert.equal((await readState()).load, null);
  assert.equal((await client.getAll({ prefix: '' })).count, 1);
  assert.deepEqual(await client.leases(), []);
});

test('load ends after its duration, when its lease is gone, and when the lab closes', async t => {
  const fixture = await startTestLab(t, { members: 1 });
  const { cluster, lab, readState } = fixture;
  const client = cluster.client();
  const countKeys = async (): Promise<number> => (await client.getAll({ prefix: '' })).count;
  for (const body of [{ rate: 0 }, { rate: 1_001 }, { seconds: 301 }])
    assert.equal(await act(fixture, 'load', body), '400 value');

  assert.equal(await act(fixture, 'load', { seconds: 0.1 }), '200');
  await eventually(
    async () => (await readState()).load,
    load => load === null,
  );
  assert.deepEqual([await countKeys(), (await readState()).loadFailure], [0, null]);

  assert.equal(await act(fixture, 'load', { seconds: 300 }), '200');
  for (const lease of await client.leases()) await client.leaseRevoke(lease);
  await eventually(
    async () => (await readState()).load,
    load => load === null,
  );
  assert.match((await readState()).loadFailure ?? '', /lease not found/);

  assert.equal(await act(fixture, 'load', { seconds: 300 }), '200');
  await lab.close();
  await eventually(countKeys, count => count === 0);
});

test('load stops before the store reaches its quota, and does not start in a store that is half full', async t => {
  const fixture = await startTestLab(t, { members: 1, quotaBackendBytes: 512 << 10 });
  const { cluster, readState } = fixture;
  assert.equal(await act(fixture, 'load', { rate: 1_000, seconds: 300 }), '200');
  await eventually(
    async () => (await readState()).load,
    load => load === null,
  );
  assert.match((await readState()).loadFailure ?? '', /half of its quota/);
  await cluster.client().put('large', 'x'.repeat(260 << 10));
  await eventually(
    () => act(fixture, 'load', { rate: 1 }),
    response => response === '409 state',
  );
  assert.deepEqual((await readState()).alarms, []);
});

test('with auth enabled, load needs a user who may write its keys', async t => {
  const fixture = await startTestLab(t, { members: 1, bcryptCost: 4 });
  const client = fixture.cluster.client();
  for (const name of ['root', 'ann']) await client.user.add(name, 'word');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const logIn = async (name: string): Promise<string> => {
    const { body } = await requestLab(fixture.lab.variable, '/v3/auth/authenticate', {
      post: { name, password: 'word' },
    });
    return (body as { token: string }).token;
  };
  assert.equal(await act(fixture, 'load', {}), '401 login');
  assert.equal(await act(fixture, 'load', {}, await logIn('ann')), '403 permission');
  assert.deepEqual(await client.leases(), []);
  assert.equal(await act(fixture, 'load', { seconds: 300 }, await logIn('root')), '200');
  await eventually(
    () => client.getAll({ prefix: 'kvorum-load/' }),
    ({ count }) => count > 5,
  );
});

test('a write sample has the latency of writes through each member, and reports none while idle', async t => {
  const { cluster } = await startTestLab(t);
  const sampler = new WriteSampler();
  sampler.read(cluster);
  for (const member of cluster.members) {
    await cluster.client({ member }).put('key', 'value');
    const { p50Ms, p99Ms } = sampler.read(cluster);
    assert.ok(p50Ms !== null && p99Ms !== null && p50Ms > 0 && p99Ms >= p50Ms, member.name);
    assert.equal(sampler.read(cluster).p50Ms, null);
  }
  for (const member of cluster.members) await member.kill();
  sampler.read(cluster);
  assert.equal(sampler.read(cluster).puts, 0, 'a cluster without a leader has a sample too');
});

test('reset fails without a saved state, and otherwise clears the faults and restores the checkpoint', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const act = (name: string, post = {}) => requestLab(lab.variable, `/lab/${name}`, { post });
  await cluster.client().put('kept', '1');
  const { status, body } = await act('reset');
  assert.deepEqual([status, (body as { error: { code: string } }).error.code], [409, 'kubernetes']);
  await act('checkpoint');
  await cluster.client().put('lost', '1');
  const proxy = await cluster.proxy('app');
  proxy.cut();
  const held = assert.rejects(proxy.client().put('held', '1'), { code: GrpcCode.Unavailable });
  await act('load');
  await act('inject', { method: 'Range', error: 'no-leader', always: true });
  await act('kill', { member: 'm1' });
  assert.equal(((await act('reset')).body as { checkpoint: string }).checkpoint, 'c1');
  await held;
  const { kvs } = await proxy.client().getAll({ prefix: '' });
  assert.deepEqual(
    kvs.map(({ key }) => key),
    ['kept'],
  );
  assert.equal(((await requestLab(lab.variable, '/lab/state')).body as { load: unknown }).load, null);
});

test('a provisional checkpoint lets compactions remove its records, and is restored after them and a restart', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const [member] = listMembers(cluster) as [MemberSupervisor];
  await client.put('key', 'first');
  await client.put('key', 'second');
  const checkpoint = await cluster.host.checkpoints.create({ isProvisional: true, isBackup: false });
  for (let round = 0; round < 2; round += 1) {
    await member.stop().then(() => member.start());
    const removedBefore = member.handle.metrics.get(Scalar.compactedRecords);
    await client.compact((await client.put('key', 'third')).revision, { physical: true });
    await eventually(
      () => member.handle.metrics.get(Scalar.compactedRecords),
      records => records === removedBefore + 2,
    );
    await checkpoint.restore();
    assert.equal((await client.get('key'))?.value, 'second');
    assert.equal((await client.get('key', { revision: 2 }))?.value, 'first');
  }
});

test('a provisional checkpoint that is too large for a copy survives compactions after its first restore', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const overwriteAndCompact = async () =>
    client.compact((await client.put('key', 'later')).revision, { physical: true });
  for (let count = 0; count < 33; count += 1) await client.put('large', Buffer.alloc(1 << 20));
  await client.put('key', 'first');
  const used = await cluster.host.checkpoints.create({ isProvisional: true, isBackup: false });
  await used.restore();
  await cluster.member('m1').stop();
  await cluster.member('m1').start();
  await overwriteAndCompact();
  await used.restore();
  assert.equal((await client.get('key'))?.value, 'first');
  await used.release();

  const unused = await cluster.host.checkpoints.create({ isProvisional: true, isBackup: false });
  await overwriteAndCompact();
  await assert.rejects(unused.restore(), { code: 'KVORUM_CHECKPOINT_RELEASED' });
  assert.equal((await client.get('key'))?.value, 'later');
});

test("with Kubernetes, reset returns to its latest remaining checkpoint, and never uses the cluster's", async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  t.mock.method(cluster, 'checkpoint', () => assert.fail('a checkpoint of the cluster'));
  const restored: number[] = [];
  let taken = 0;
  const create = (revision: number) => ({ revision, restore: async () => void restored.push(revision) });
  const kubernetes = { initial: create(0), checkpoint: async () => create(++taken) };
  const recover = () => assert.fail('a recovery of the cluster');
  const checkpoints = new Checkpoints(cluster);
  cluster.host.dependents.add({
    createRestoreError: () => assert.fail('a restore of the cluster'),
    findCheckpoints: () => kubernetes,
    stop: async () => {},
  });
  assert.deepEqual(await checkpoints.reset(recover), {});
  await checkpoints.take();
  await checkpoints.take();
  assert.deepEqual(await checkpoints.reset(recover), { checkpoint: 'c2' });
  await checkpoints.restore('c1');
  assert.deepEqual(await checkpoints.reset(recover), { checkpoint: 'c1' });
  await checkpoints.release();
  assert.deepEqual(await checkpoints.reset(recover), {});
  assert.deepEqual(restored, [0, 2, 1, 1, 0]);
});
