/** Membership changes in a running cluster, through the library and through the Cluster service. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type AddMemberOptions,
  type Cluster,
  type ClusterMember,
  type ClusterOptions,
  connect,
  type EtcdClient,
} from 'kvorum';
import pino from 'pino';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { scrape } from '../../support/exposition.js';
import { FAST_ELECTIONS, HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';

let clients: EtcdClient[] = [];
afterEach(() => {
  for (const client of clients) client.close();
  clients = [];
});

function start(t: TestContext, options: ClusterOptions = {}): Promise<Cluster> {
  return startTestCluster(t, { strictReconfigCheck: false, ...options });
}

/** Returns a client that only connects to one member. */
function clientOf({ endpoint }: ClusterMember): EtcdClient {
  const client = connect({ endpoints: [endpoint] });
  clients.push(client);
  return client;
}

/** Retries a promotion while the member lags. As in etcd, the leader checks that first, even for a voter. */
async function promoteOnceInSync(client: EtcdClient, { id }: ClusterMember): Promise<void> {
  const rethrowUnlessLagging = (error: Error): false => {
    if (!error.message.endsWith('in sync with leader')) throw error;
    return false;
  };
  await eventually(() => client.memberPromote(BigInt(`0x${id}`)).then(() => true, rethrowUnlessLagging));
}

async function listNames(cluster: Cluster): Promise<string[]> {
  return (await cluster.client().memberList()).map(({ name }) => name).sort();
}

test('an added member catches up, serves requests, and keeps its endpoint across a restart', async t => {
  const base = temporaryDirectory(t);
  const options = { dataDir: join(base, 'data'), members: 1, snapshotCount: 50, snapshotCatchUpEntries: 5 };
  const cluster = await start(t, options);
  for (let at = 0; at < 80; at++) await cluster.client().put(`k${at}`, 'v');
  const added = await cluster.addMember();
  assert.equal(added.running, true);
  assert.deepEqual(cluster.endpoints, [cluster.members[0]?.endpoint, added.endpoint]);
  const { kvs } = await clientOf(added).getAll({ prefix: 'k' }, { serializable: true });
  assert.equal(kvs.length, 80, 'by snapshot: the log is compacted');
  assert.deepEqual(await listNames(cluster), ['m1', 'm2']);
  await added.kill();
  await added.start();
  await clientOf(added).put('through the added one', 'v');
  await cluster.close();

  const again = await start(t, options);
  assert.deepEqual(again.members.map(({ name, id, endpoint }) => [name, id, endpoint]).slice(1), [
    ['m2', added.id, added.endpoint],
  ]);
  assert.equal((await clientOf(again.members[1] as ClusterMember).getAll({ prefix: 'k' })).kvs.length, 80);
});

test('an added member gets a metrics URL, and all members keep theirs across a restart', async t => {
  const base = temporaryDirectory(t);
  const listenMetricsUrls = ['http://127.0.0.1:0', 'http://127.0.0.1:0', 'http://127.0.0.1:0'];
  const cluster = await start(t, { dataDir: join(base, 'data'), listenMetricsUrls });
  const added = await cluster.addMember();
  const reportsOwnId = async (member: ClusterMember): Promise<boolean> => {
    const { families } = await scrape(member.metricsUrl as string);
    return families.get('etcd_server_id')?.series.get(`etcd_server_id{server_id="${member.id}"}`) === 1;
  };
  assert.equal(await reportsOwnId(added), true);
  await cluster.moveLeader('m2');
  await cluster.removeMember('m1');
  const listen = cluster.members.map(({ endpoint, metricsUrl }) => [endpoint, metricsUrl] as const);
  const initial = listen.slice(0, 2);
  await cluster.close();
  const again = await start(t, {
    dataDir: join(base, 'data'),
    listenClientUrls: ['http://127.0.0.1:0', ...initial.map(([client]) => client)],
    listenMetricsUrls: ['http://127.0.0.1:0', ...initial.map(([, metrics]) => metrics as string)],
  });
  assert.deepEqual(
    again.members.map(({ endpoint, metricsUrl }) => [endpoint, metricsUrl]),
    listen,
  );
  for (const member of again.members) assert.equal(await reportsOwnId(member), true);
  await again.close();
  const without = await start(t, { dataDir: join(base, 'data') });
  assert.deepEqual(
    without.members.map(({ metricsUrl }) => metricsUrl),
    [undefined, undefined, undefined],
  );
});

test('an added member whose ports are taken starts on others with a warning, and returns to its own later', async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1, listenMetricsUrls: ['http://127.0.0.1:0'] };
  const first = await start(t, options);
  const { name, endpoint, metricsUrl = '' } = await first.addMember({ learner: true });
  await first.close();
  const ports = [endpoint, metricsUrl].map(url => Number(new URL(url).port));
  const holders = ports.map(port => createServer().listen(port, '127.0.0.1').unref());
  await Promise.all(holders.map(holder => once(holder, 'listening')));
  const warnings: string[] = [];
  const logger = pino({ level: 'warn' }, { write: line => void warnings.push(JSON.parse(line).msg) });
  const second = await start(t, { ...options, logger, logLevel: 'warn' });
  const moved = second.member(name);
  assert.ok(
    warnings.some(text => text.startsWith(`ports ${ports.join(', ')} in use`)),
    warnings.join('\n'),
  );
  assert.equal((await fetch(`${moved.metricsUrl}/metrics`)).status, 200);
  assert.equal((await clientOf(moved).status()).isLearner, true);
  assert.deepEqual((await second.client().memberList()).find(each => each.name === name)?.clientUrls, [moved.endpoint]);
  await second.close();
  await Promise.all(holders.map(holder => once(holder.close(), 'close')));
  assert.equal((await start(t, options)).member(name).endpoint, endpoint);
});

test('a removed leader stops, its data are deleted, and its id is not reused, even after a restart', async t => {
  const base = temporaryDirectory(t);
  const options = { dataDir: join(base, 'data') };
  const cluster = await start(t, { ...options, ...FAST_ELECTIONS });
  await cluster.moveLeader('m1');
  await waitUntilSettled(cluster);
  const [first] = cluster.members as [ClusterMember];
  const startMs = performance.now();
  await cluster.removeMember('m1');
  assert.ok(performance.now() - startMs >= 1_000, 'it keeps running for a second, as in etcd');
  await cluster.waitForLeader({ timeoutMs: HANG_TIMEOUT_MS });
  assert.equal(first.running, false);
  assert.equal(existsSync(join(options.dataDir, 'm1')), false);
  await assert.rejects(first.start(), { code: 'KVORUM_MEMBER_REMOVED' });
  await assert.rejects(cluster.removeMember('m1'), { code: 'KVORUM_UNKNOWN_MEMBER' });
  await assert.rejects(cluster.client().memberRemove(BigInt(`0x${first.id}`)), /etcdserver: member not found/);
  await cluster.client().put('k', 'v');
  await cluster.close();
  const again = await start(t, options);
  assert.deepEqual(
    again.members.map(({ name }) => name),
    ['m2', 'm3'],
  );
  assert.deepEqual(await listNames(again), ['m2', 'm3']);
  const added = await again.addMember();
  assert.equal(added.name, 'm4', 'the name is not reused either');
  await assert.rejects(again.client().memberPromote(BigInt(`0x${first.id}`)), /etcdserver: member not found/);
});

test('a learner only serves local requests, and can be promoted through a follower', async t => {
  const cluster = await start(t);
  await cluster.client().put('k', 'v');
  const learner = await cluster.addMember({ learner: true });
  const client = clientOf(learner);
  assert.equal((await client.get('k', { serializable: true }))?.modRevision, 2);
  assert.equal((await client.status()).isLearner, true);
  const unsupported = /etcdserver: rpc not supported for learner/;
  await assert.rejects(client.get('k'), unsupported);
  await assert.rejects(client.put('k', 'v'), unsupported);
  await assert.rejects(client.memberList(), unsupported);
  assert.equal((await fetch(`${learner.endpoint}/health`)).status, 200, 'a learner serves health checks');
  await assert.rejects(client.leases(), unsupported);
  await assert.rejects(client.watch('k')[Symbol.asyncIterator]().next(), unsupported);
  await assert.rejects(cluster.addMember({ learner: true }), /too many learner members/);
  const follower = cluster.members.find(member => member !== cluster.leader() && member !== learner) as ClusterMember;
  const followerClient = clientOf(follower);
  await assert.rejects(promoteOnceInSync(followerClient, follower), /can only promote a learner member$/);
  await promoteOnceInSync(followerClient, learner);
  assert.equal(
    (await followerClient.memberList()).some(({ isLearner }) => isLearner),
    false,
  );
  await eventually(
    () => client.status(),
    ({ isLearner }) => !isLearner,
  );
  await client.put('k', 'from the promoted learner');
});

test('a learner that is not in sync is not promoted', async t => {
  const cluster = await start(t, { startAddedMembers: false });
  for (let at = 0; at < 5; at++) await cluster.client().put(`k${at}`, 'v');
  const { id, isLearner } = await cluster.client().memberAdd(['http://127.0.0.1:1'], { learner: true });
  assert.equal(isLearner, true);
  for (const member of cluster.members) {
    await assert.rejects(
      clientOf(member).memberPromote(id),
      /learner member which is in sync with leader/,
      member.name,
    );
  }
});

test('a member that a client adds is started automatically', async t => {
  const cluster = await start(t);
  const { id, name } = await clientOf(cluster.members[1] as ClusterMember).memberAdd(['http://127.0.0.1:1']);
  assert.equal(name, '');
  await eventually(
    () => cluster.members.length,
    length => length === 4,
  );
  const added = cluster.members[3] as ClusterMember;
  assert.deepEqual([added.name, added.id], ['m4', id.toString(16)]);
  await eventually(
    () => listNames(cluster),
    names => names.includes('m4'),
  );
  assert.equal((await clientOf(added).put('k', 'v')).revision, 2);
});

test('without startAddedMembers an added member is not started, and can be updated and removed', async t => {
  const cluster = await start(t, { startAddedMembers: false });
  const { id } = await cluster.client().memberAdd(['http://127.0.0.1:1', 'http://127.0.0.1:2']);
  await cluster.client().memberUpdate(id, ['http://127.0.0.1:3']);
  const listed = (await cluster.client().memberList()).find(member => member.id === id);
  assert.deepEqual(listed, { id, name: '', peerUrls: ['http://127.0.0.1:3'], clientUrls: [], isLearner: false });
  const own = await cluster.addMember({ name: 'own', peerUrls: [' http://127.0.0.1:5', 'http://127.0.0.1:4'] });
  assert.equal(own.name, 'own');
  assert.equal(cluster.members.length, 4);
  await cluster.removeMember(id.toString(16));
  assert.equal((await cluster.client().memberList()).length, 4);
});

test('a rejected addMember changes neither the membership nor cluster.json', async t => {
  const base = temporaryDirectory(t);
  const cluster = await start(t, { dataDir: join(base, 'data') });
  const described = readFileSync(join(base, 'data', 'cluster.json'), 'utf8');
  const taken = createServer();
  await new Promise<void>(resolve => taken.listen(0, '127.0.0.1', resolve));
  const { port } = taken.address() as { port: number };
  await assert.rejects(cluster.addMember({ port }), { code: 'KVORUM_ADDRESS_IN_USE' });
  taken.close();
  await assert.rejects(cluster.addMember({ name: 'm2' }), { code: 'KVORUM_MEMBER_EXISTS' });
  await assert.rejects(cluster.addMember({ name: '../m9' }), { code: 'KVORUM_INVALID_OPTION' });
  const misspelled = cluster.addMember({ leaner: true } as AddMemberOptions);
  await assert.rejects(misspelled, { code: 'KVORUM_INVALID_OPTION' });
  await assert.rejects(cluster.addMember({ peerUrls: ['nonsense'] }), /given member URLs are invalid/);
  await assert.rejects(cluster.addMember({ peerUrls: ['http://127.0.0.1:22380'] }), /Peer URLs already exists/);
  await assert.rejects(cluster.removeMember('m7'), { code: 'KVORUM_UNKNOWN_MEMBER' });
  assert.deepEqual([cluster.members.length, (await cluster.client().memberList()).length], [3, 3]);
  assert.equal(readFileSync(join(base, 'data', 'cluster.json'), 'utf8'), described);
});

test('concurrent addMember calls succeed', async t => {
  const cluster = await start(t, { members: 1, strictReconfigCheck: true });
  const added = await Promise.all([cluster.addMember(), cluster.addMember()]);
  assert.deepEqual(
    added.map(({ name }) => name),
    ['m2', 'm3'],
  );
  assert.deepEqual(await listNames(cluster), ['m1', 'm2', 'm3']);
});

test('with strictReconfigCheck and a member down, adding a member or removing a running one is rejected', async t => {
  const cluster = await start(t, { strictReconfigCheck: true });
  const client = cluster.client();
  const victim = cluster.members.find(member => member !== cluster.leader()) as ClusterMember;
  await victim.kill();
  await assert.rejects(client.memberAdd(['http://127.0.0.1:1']), /etcdserver: unhealthy cluster/);
  const other = cluster.members.find(member => member !== cluster.leader() && member !== victim) as ClusterMember;
  await assert.rejects(client.memberRemove(BigInt(`0x${other.id}`)), /etcdserver: unhealthy cluster/);
  await assert.rejects(cluster.addMember({ timeoutMs: 2_000 }), /etcdserver: unhealthy cluster/);
  await cluster.removeMember(victim.name);
  await assert.rejects(client.memberPromote(1n), /etcdserver: member not found/);
  assert.deepEqual((await listNames(cluster)).length, 2);
});

test('the majority can add a member and remove a partitioned leader', async t => {
  const cluster = await start(t, FAST_ELECTIONS);
  await waitUntilSettled(cluster);
  const previous = await cluster.waitForLeader();
  cluster.partition([previous]);
  // A change at the partitioned leader is never committed, not even after the partition has healed.
  const lost = clientOf(previous).memberAdd(['http://127.0.0.1:1'], { timeoutMs: 3_000 });
  const failed = assert.rejects(lost);
  await cluster.waitForLeader({ not: previous, timeoutMs: HANG_TIMEOUT_MS });
  const added = await cluster.addMember();
  await clientOf(added).put('k', 'v');
  await cluster.removeMember(previous.name);
  assert.equal(previous.running, false);
  cluster.heal();
  await failed;
  const { length } = cluster.members;
  assert.deepEqual([length, await listNames(cluster)], [3, cluster.members.map(({ name }) => name).sort()]);
  for (const member of cluster.members) assert.equal((await clientOf(member).get('k'))?.version, 1, member.name);
});

test('close() during membership changes settles them and removes the data directory', async t => {
  for (const waitMs of [0, 20, 100]) {
    const cluster = await start(t);
    const changes = [cluster.addMember(), cluster.removeMember('m1')].map(change => change.catch(String));
    await delay(waitMs);
    await cluster.close();
    await Promise.all(changes);
    assert.equal(existsSync(cluster.dataDir), false);
  }
});
