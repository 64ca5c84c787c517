/** The next test finds a clean cluster, whatever the previous test did. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ClosedError, type Cluster, type ClusterMember, connect, GrpcCode } from 'kvorum';
import pino from 'pino';
import { Registry } from 'prom-client';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { isPortFree } from '../../src/runtime/port-reservation.js';
import { type ClusterFixtures, useCluster } from '../../src/testing/index.js';
import createJestEnvironment from '../../src/testing/jest-environment.js';
import { Method } from '../../src/wire/methods.js';
import { temporaryDirectory } from '../support/directory.js';
import { allKeys, manualFixture, startedFixture } from './manual-hooks.js';

const setup = ({ client }: ClusterFixtures) => client.put('seed', '1');
const ignore = (): void => {};

function follower(cluster: Cluster): ClusterMember {
  return cluster.members.find(member => member !== cluster.leader()) as ClusterMember;
}

async function assertClean(etcd: ClusterFixtures, keys: readonly string[]): Promise<void> {
  const { cluster, client } = etcd;
  const states = cluster.members.map(({ name, running, paused }) => [name, running, paused]);
  const expected = ['m1', 'm2', 'm3'].map(name => [name, true, false]);
  assert.deepEqual(states, expected);
  assert.equal((await client.memberList()).length, 3);
  assert.equal((await client.put('probe', '1')).revision, keys.length + 2);
  assert.equal(new Set((await cluster.host.requests.hashes()).values()).size, 1);
  assert.deepEqual(await allKeys(etcd), [...keys, 'probe'].sort());
}

test('a reset keeps the cluster and clears', async t => {
  const { etcd, nextTest } = await startedFixture(t, { setup });
  const { cluster } = etcd;
  const faults: Record<string, () => unknown> = {
    'full disks': () => cluster.members.map(member => member.disk({ full: true })),
    'a failing sync': () => follower(cluster).disk({ failNextSync: true }),
    'a partition': () => cluster.partition([follower(cluster)]),
    'a cut link': () => cluster.setLinkFaults(cluster.leader() as ClusterMember, follower(cluster), { cut: true }),
    'a killed member': () => follower(cluster).kill(),
    'a stop that is not awaited': () => void follower(cluster).stop(),
    'a pause that is not awaited': () => void follower(cluster).pause().catch(ignore),
    'a write that waits for paused members': async () => {
      const followers = cluster.members.filter(member => member !== cluster.leader());
      await Promise.all(followers.map(member => member.pause()));
      etcd.client.put('late', '1').catch(ignore);
    },
  };
  for (const [name, inject] of Object.entries(faults)) {
    await t.test(name, async () => {
      await inject();
      await nextTest();
      assert.equal(etcd.cluster, cluster);
      await assertClean(etcd, ['seed']);
    });
  }
});

test('a reset closes the clients, checkpoints and forks of the previous test, but not those of a hook', async t => {
  const { etcd, hooks, nextTest } = manualFixture(t, { members: 1 });
  await hooks.before();
  const ofHook = etcd.client;
  await hooks.beforeEach();
  const clients = [etcd.client, etcd.cluster.client()];
  const checkpoint = await etcd.cluster.checkpoint();
  const fork = await etcd.cluster.fork();
  await nextTest();
  for (const client of clients) await assert.rejects(client.put('leaked', '1'), ClosedError);
  await assert.rejects(checkpoint.restore(), { code: 'KVORUM_CHECKPOINT_RELEASED' });
  assert.equal(fork.closed, true);
  await ofHook.put('allowed', '1');
  assert.deepEqual(await allKeys(etcd), ['allowed']);
});

test("a reset closes the test's proxies and traces, heals those of a hook, and removes all rules", async t => {
  const { etcd, hooks, nextTest } = manualFixture(t, { members: 1 });
  await hooks.before();
  const { cluster } = etcd;
  const ofHook = await cluster.proxy('of-hook');
  const [hookClient, hookTrace] = [ofHook.client(), cluster.trace({ method: 'Put', key: 'next' })];
  const remote = connect({ endpoints: ofHook.endpoints });
  t.after(() => remote.close());
  await hooks.beforeEach();
  const ofTest = await cluster.proxy('of-test');
  const [testClient, testTrace] = [
    (await cluster.proxy('of-hook')).client(),
    cluster.trace({ method: 'Put', key: 'next' }),
  ];
  const gate = cluster.inject({ method: 'Put', hold: true, times: Number.POSITIVE_INFINITY });
  const held = hookClient.put('held by a rule', '1');
  await Promise.all([gate.next(), remote.status()]);
  ofHook.cut();
  const cutOff = [hookClient, remote].map(client =>
    assert.rejects(client.put('cut off', '1'), { code: GrpcCode.Unavailable }),
  );
  await Promise.all([nextTest(), held.catch(ignore), ...cutOff]);
  assert.deepEqual([cluster.proxies, ofHook.isCut, ofTest.closed, cluster.rules], [[ofHook], false, true, []]);
  await assert.rejects(testClient.put('leaked', '1'), ClosedError);
  await hookClient.put('next', '1');
  assert.deepEqual(await allKeys(etcd), ['next']);
  assert.deepEqual([hookTrace.read().length, testTrace.read().length], [1, 0]);
});

test('a failed test prints its own last requests, including those without a response, and no value', async t => {
  const { etcd, hooks, nextTest } = await startedFixture(t, { members: 1, setup });
  const write = t.mock.method(process.stderr, 'write', () => true);
  for (let put = 0; put < 30; put += 1) await etcd.client.put('of a passing test', '1');
  await nextTest();
  assert.equal(write.mock.callCount(), 0);
  const client = (await etcd.cluster.proxy('worker')).client();
  for (let put = 1; put <= 22; put += 1) await client.put(`key-${put}\x1b`, 'secret');
  etcd.cluster.inject({ hold: true });
  client.get('stuck').catch(ignore);
  await hooks.afterEach({ error: new Error('on purpose') });
  write.mock.restore();
  const lines = String(write.mock.calls[0]?.arguments[0])
    .split('Last requests of the failed test:\n\n')[1]
    ?.split('\n');
  assert.equal(lines?.[0], '(2 earlier)');
  assert.match(lines[1] ?? '', /worker m1 Put key-3\\x1b rev 5 /);
  assert.match(lines[21] ?? '', /worker m1 Range stuck .* no response yet \[rule 1: hold\]$/);
  assert.doesNotMatch(lines.join(), /secret|passing|seed/);
});

test('a failed test prints its name and its faults, and nothing of the reset before it', async t => {
  const { etcd, hooks } = await startedFixture(t, { setup });
  await follower(etcd.cluster).kill();
  await hooks.afterEach();
  const context = { name: 'survives a partition' };
  await hooks.beforeEach(context);
  const { cluster } = etcd;
  const { name } = follower(cluster);
  cluster.partition(name);
  cluster.inject({ method: 'Put', error: 'timeout' });
  (await cluster.proxy('worker')).cut();
  await cluster.member(name).kill();
  const write = t.mock.method(process.stderr, 'write', () => true);
  await hooks.afterEach(Object.assign(context, { error: new Error('on purpose') }));
  write.mock.restore();
  const report = String(write.mock.calls[0]?.arguments[0]);
  const events = [
    `partitioned: \\[${name}\\]`,
    'rule 1 was added',
    'proxy worker was cut',
    `${name} killing the member`,
  ];
  assert.match(report, new RegExp(`^Failed test: survives a partition\n.*${events.join('.*')}`, 's'));
  assert.doesNotMatch(report, /restored a checkpoint|starting the member|healed/);
});

test('a compaction frees space in every test, and the reset after it keeps the clients of a hook', async t => {
  const { etcd, hooks, nextTest } = manualFixture(t, { members: 1, setup });
  await hooks.before();
  const ofHook = etcd.client;
  await ofHook.put('of-hook', '1');
  await hooks.beforeEach();
  for (let round = 0; round < 2; round += 1) {
    assert.equal((await ofHook.getAll({ prefix: '' }, { revision: 2 })).count, 1);
    assert.deepEqual(await allKeys(etcd), ['of-hook', 'seed']);
    for (let count = 0; count < 20; count += 1) await ofHook.put('large', Buffer.alloc(100_000));
    await ofHook.compact((await ofHook.delete({ prefix: '' })).revision, { physical: true });
    await ofHook.channel.unary(Method.Defragment, new Uint8Array());
    assert.ok((await ofHook.status()).dbSizeBytes < 500_000);
    await nextTest();
  }
});

test('a cluster is replaced when its file of initial keys has other contents, but not when the file is gone', async t => {
  const initialKeys = join(temporaryDirectory(t), 'keys.yaml');
  writeFileSync(initialKeys, 'a: "1"');
  const { etcd, nextTest } = await startedFixture(t, { members: 1, initialKeys });
  const { cluster } = etcd;
  for (const change of [() => writeFileSync(initialKeys, 'a: "1"'), () => rmSync(initialKeys)]) {
    change();
    await nextTest();
    assert.equal(etcd.cluster, cluster);
  }
  writeFileSync(initialKeys, 'b: "1"');
  await nextTest();
  assert.deepEqual(await allKeys(etcd), ['b']);
});

test('the fixture leaves the methods of the cluster as they are', async t => {
  const { etcd } = await startedFixture(t, { members: 1 });
  assert.deepEqual(
    Object.getOwnPropertyNames(etcd.cluster).filter(name => name in Object.getPrototypeOf(etcd.cluster)),
    [],
  );
});

test('a replacement has the same ports, and the data of setup and of the before hook, after', async t => {
  const { etcd, hooks, nextTest } = manualFixture(t, { setup, strictReconfigCheck: false });
  await hooks.before();
  await etcd.client.put('before', '1');
  await hooks.beforeEach();
  const { endpoints } = etcd;
  const changes: Record<string, (cluster: Cluster) => unknown> = {
    'close()': cluster => cluster.close(),
    'memberUpdate()': cluster => cluster.client().memberUpdate(BigInt(`0x${follower(cluster).id}`), ['http://a:1']),
    'removeMember()': cluster => cluster.removeMember(follower(cluster).name),
    'addMember() that is not awaited': cluster => void cluster.addMember({ learner: true }),
  };
  for (const [name, change] of Object.entries(changes)) {
    await t.test(name, async () => {
      const previous = etcd.cluster;
      await change(previous);
      await nextTest();
      assert.equal(previous.closed, true);
      assert.deepEqual(etcd.endpoints, endpoints);
      await assertClean(etcd, ['seed', 'before']);
    });
  }
});

test('the ports of a closed cluster stay reserved for its replacement until the after hook', async t => {
  const { etcd, hooks, nextTest } = await startedFixture(t, { members: 1 });
  const port = Number(new URL(etcd.endpoints[0]!).port);
  for (let round = 0; round < 2; round += 1) {
    await etcd.cluster.close();
    assert.equal(await isPortFree(port), false);
    await nextTest();
  }
  await hooks.after();
  assert.equal(await isPortFree(port), true);
});

test('setup runs once for each cluster', async t => {
  const seen: string[][] = [];
  const { etcd, nextTest } = await startedFixture(t, { members: 1, setup: ({ endpoints }) => seen.push(endpoints) });
  await nextTest();
  assert.deepEqual(seen, [etcd.endpoints]);
  await etcd.cluster.close();
  await nextTest();
  assert.deepEqual(seen, [etcd.endpoints, etcd.endpoints]);
});

test('a failing setup fails the before hook and closes the cluster', async t => {
  let started: Cluster | undefined;
  const failure = new Error('invalid seed');
  const failingSetup = ({ cluster }: ClusterFixtures): never => {
    started = cluster;
    throw failure;
  };
  await assert.rejects(manualFixture(t, { members: 1, setup: failingSetup }).hooks.before(), failure);
  assert.equal(started?.closed, true);
});

test('the replacement of a cluster with dataDir and ports has its initial data in a temporary directory', async t => {
  const dataDir = temporaryDirectory(t);
  const ports = await freePorts(1);
  const first = await startedFixture(t, { dataDir, ports, setup });
  await first.hooks.after();
  const { etcd, nextTest } = await startedFixture(t, { dataDir, ports });
  await etcd.client.put('of-a-test', '1');
  await etcd.cluster.close();
  await nextTest();
  assert.notEqual(etcd.cluster.dataDir, dataDir);
  assert.deepEqual(etcd.endpoints, [`http://127.0.0.1:${ports[0]}`]);
  assert.deepEqual(await allKeys(etcd), ['seed']);
});

test('the after hook passes when the last test closed the cluster, or cost it the quorum', async t => {
  const closed = await startedFixture(t, { members: 1 });
  await closed.etcd.cluster.close();
  await closed.hooks.after();
  const { etcd, hooks } = await startedFixture(t, { members: 1, startAddedMembers: false });
  const { cluster } = etcd;
  await etcd.client.memberAdd(['http://127.0.0.1:1']);
  await hooks.after();
  assert.equal(cluster.closed, true);
});

test('the after hook rejects when the members differ', async t => {
  const { etcd, hooks } = await startedFixture(t, { members: 1 });
  const { cluster } = etcd;
  t.mock.method(cluster.host.requests, 'hashes', async () => new Map(Object.entries({ m1: 1, m2: 2 })));
  await assert.rejects(hooks.after(), { code: 'KVORUM_MEMBERS_DIVERGED' });
  assert.equal(cluster.closed, true);
});

test('custom hooks reject a test that overlaps another one', async t => {
  const { hooks } = manualFixture(t, { members: 1 });
  await hooks.before();
  await hooks.beforeEach({ name: 'first' });
  await assert.rejects(hooks.beforeEach({ name: 'second' }), { code: 'KVORUM_UNSUPPORTED_RUNNER' });
});

test('a fixture logs to the option logger, also after a replacement', async t => {
  const messages: string[] = [];
  const logger = pino({}, { write: line => void messages.push(JSON.parse(line).msg) });
  const { etcd, nextTest } = await startedFixture(t, { members: 1, logger });
  await etcd.cluster.close();
  await nextTest();
  await etcd.cluster.close();
  assert.equal(messages.filter(message => message === 'closed').length, 2);
});

test("the fixtures reject metricsRegistry and reuse, and jest's environment also logger", () => {
  const logger = pino({ enabled: false });
  const metricsRegistry = new Registry();
  for (const options of [{ metricsRegistry }, { kubernetes: { cluster: { metricsRegistry } } }]) {
    assert.throws(() => useCluster(options), { code: 'KVORUM_INVALID_OPTION', message: /metricsRegistry/ });
  }
  for (const options of [{ reuse: true }, { kubernetes: { cluster: { reuse: true } } }]) {
    assert.throws(() => useCluster(options), { code: 'KVORUM_INVALID_OPTION', message: /reuse/ });
  }
  for (const testEnvironmentOptions of [{ logger }, { metricsRegistry }, { kubernetes: { cluster: { logger } } }]) {
    const projectConfig = { rootDir: '.', runner: '', setupFilesAfterEnv: [], testEnvironmentOptions };
    const expected = { code: 'KVORUM_INVALID_OPTION', message: /is not supported/ };
    assert.throws(() => createJestEnvironment({ projectConfig }, {}), expected);
  }
});

test('useCluster rejects invalid options, and getters outside of tests', async t => {
  const call = (options: unknown) => () => useCluster(options as never);
  assert.throws(call(3), { name: 'TypeError', code: 'KVORUM_INVALID_ARGUMENT' });
  for (const options of [{ setup: './seed.js' }, { setUp: setup }, { hooks: { before: ignore } }]) {
    assert.throws(call(options), { name: 'TypeError', code: 'KVORUM_INVALID_OPTION' });
  }
  const { etcd, hooks } = manualFixture(t, { members: 0 });
  assert.throws(() => etcd.client, { code: 'KVORUM_FIXTURE_UNAVAILABLE' });
  await assert.rejects(hooks.before(), { code: 'KVORUM_INVALID_OPTION' });
});

test('a reset and a replacement keep the initial keys, and what setup has made of them', async t => {
  const initialKeys = { kept: '1', removed: '1' };
  const setup = ({ client }: ClusterFixtures) => client.delete('removed');
  // With dataDir, a replacement starts from a snapshot.
  for (const options of [{}, { dataDir: temporaryDirectory(t) }]) {
    const { etcd, hooks, nextTest } = await startedFixture(t, { members: 1, initialKeys, setup, ...options });
    for (const disturb of [() => etcd.client.delete('kept'), () => etcd.cluster.close()]) {
      await disturb();
      await nextTest();
      assert.deepEqual(await allKeys(etcd), ['kept']);
    }
    await hooks.after();
  }
});
