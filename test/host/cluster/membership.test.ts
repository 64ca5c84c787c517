/**
 * Members come and go while the cluster runs: through the library, and through any client of the Cluster service.
 */
import assert from 'node:assert/strict';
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
import { startTestCluster, temporaryDirectory } from '../../support/cluster.js';
import { scrape } from '../../support/exposition.js';
import { patienceMs } from '../../support/patience.js';

let clients: EtcdClient[] = [];
afterEach(() => {
  for (const client of clients) client.close();
  clients = [];
});

function start(t: TestContext, options: ClusterOptions = {}): Promise<Cluster> {
  return startTestCluster(t, { strictReconfigCheck: false, ...options });
}

/** A client of one member alone. */
function clientOf({ endpoint }: ClusterMember): EtcdClient {
  const client = connect({ endpoints: [endpoint] });
  clients.push(client);
  return client;
}

async function until(holds: () => boolean | Promise<boolean>, what: string): Promise<void> {
  const deadlineMs = performance.now() + patienceMs;
  while (!(await holds())) {
    assert.ok(performance.now() < deadlineMs, what);
    await delay(10);
  }
}

async function namesListed(cluster: Cluster): Promise<string[]> {
  return (await cluster.client().memberList()).map(({ name }) => name).sort();
}

test('an added member has everything, serves, and comes back on its endpoint after a restart', async t => {
  const base = temporaryDirectory(t);
  const options = { dataDir: join(base, 'data'), members: 1, snapshotCount: 50, snapshotCatchUpEntries: 5 };
  const cluster = await start(t, options);
  for (let at = 0; at < 200; at++) await cluster.client().put(`k${at}`, 'v');
  const added = await cluster.addMember();
  assert.equal(added.running, true);
  assert.deepEqual(cluster.endpoints, [cluster.members[0]?.endpoint, added.endpoint]);
  const { kvs } = await clientOf(added).getAll({ prefix: 'k' }, { serializable: true });
  assert.equal(kvs.length, 200, 'by snapshot: the log is compacted');
  assert.deepEqual(await namesListed(cluster), ['m1', 'm2']);
  await added.kill();
  await added.start();
  await clientOf(added).put('through the added one', 'v');
  await cluster.close();

  const again = await start(t, options);
  assert.deepEqual(again.members.map(({ name, id, endpoint }) => [name, id, endpoint]).slice(1), [
    ['m2', added.id, added.endpoint],
  ]);
  assert.equal((await clientOf(again.members[1] as ClusterMember).getAll({ prefix: 'k' })).kvs.length, 200);
});

test('with metrics URLs an added member has one, which stays its own; so do those of the others', async t => {
  const base = temporaryDirectory(t);
  const listenMetricsUrls = ['http://127.0.0.1:0', 'http://127.0.0.1:0', 'http://127.0.0.1:0'];
  const cluster = await start(t, { dataDir: join(base, 'data'), listenMetricsUrls });
  const added = await cluster.addMember();
  const shows = async (member: ClusterMember): Promise<boolean> => {
    const { families } = await scrape(member.metricsUrl as string);
    return families.get('etcd_server_id')?.series.get(`etcd_server_id{server_id="${member.id}"}`) === 1;
  };
  assert.equal(await shows(added), true);
  await cluster.removeMember('m1');
  const listen = cluster.members.map(({ endpoint, metricsUrl }) => [endpoint, metricsUrl] as const);
  const founding = listen.slice(0, 2);
  await cluster.close();
  const again = await start(t, {
    dataDir: join(base, 'data'),
    listenClientUrls: ['http://127.0.0.1:0', ...founding.map(([client]) => client)],
    listenMetricsUrls: ['http://127.0.0.1:0', ...founding.map(([, metrics]) => metrics as string)],
  });
  assert.deepEqual(
    again.members.map(({ endpoint, metricsUrl }) => [endpoint, metricsUrl]),
    listen,
  );
  for (const member of again.members) assert.equal(await shows(member), true);
  await again.close();
  const without = await start(t, { dataDir: join(base, 'data') });
  assert.deepEqual(
    without.members.map(({ metricsUrl }) => metricsUrl),
    [undefined, undefined, undefined],
  );
});

test('a removed member ends, its data goes, its id never comes back, not over a restart either', async t => {
  const base = temporaryDirectory(t);
  const options = { dataDir: join(base, 'data') };
  const cluster = await start(t, options);
  const [first] = cluster.members as [ClusterMember];
  const began = performance.now();
  await cluster.removeMember('m1');
  assert.ok(performance.now() - began >= 1_000, 'it goes on for a second, as etcd’s');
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
  assert.deepEqual(await namesListed(again), ['m2', 'm3']);
  const added = await again.addMember();
  assert.equal(added.name, 'm4', 'nor does its name');
  await assert.rejects(again.client().memberPromote(BigInt(`0x${first.id}`)), /etcdserver: member not found/);
});

test('a learner serves what it can say alone, and votes once promoted, whoever is asked to', async t => {
  const cluster = await start(t);
  await cluster.client().put('k', 'v');
  const learner = await cluster.addMember({ learner: true });
  const client = clientOf(learner);
  assert.equal((await client.get('k', { serializable: true }))?.modRevision, 2);
  assert.equal((await client.status()).isLearner, true);
  const refused = /etcdserver: rpc not supported for learner/;
  await assert.rejects(client.get('k'), refused);
  await assert.rejects(client.put('k', 'v'), refused);
  await assert.rejects(client.memberList(), refused);
  assert.equal((await fetch(`${learner.endpoint}/health`)).status, 200, 'its own health it may ask for');
  await assert.rejects(client.leases(), refused);
  await assert.rejects(client.watch('k')[Symbol.asyncIterator]().next(), refused);
  await assert.rejects(cluster.addMember({ learner: true }), /too many learner members/);
  const follower = cluster.members.find(member => member !== cluster.leader() && member !== learner) as ClusterMember;
  const asked = clientOf(follower);
  await assert.rejects(asked.memberPromote(BigInt(`0x${follower.id}`)), /can only promote a learner member$/);
  await asked.memberPromote(BigInt(`0x${learner.id}`));
  assert.equal(
    (await asked.memberList()).some(({ isLearner }) => isLearner),
    false,
  );
  await until(async () => !(await client.status()).isLearner, 'the learner hears that it votes');
  await client.put('k', 'from the former learner');
});

test('a learner that is not in sync is not promoted', async t => {
  const cluster = await start(t, { startAddedMembers: false });
  for (let at = 0; at < 20; at++) await cluster.client().put(`k${at}`, 'v');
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

test('a member that a client adds gets a thread of its own', async t => {
  const cluster = await start(t);
  const { id, name } = await clientOf(cluster.members[1] as ClusterMember).memberAdd(['http://127.0.0.1:1']);
  assert.equal(name, '');
  await until(() => cluster.members.length === 4, 'a fourth member is there');
  const added = cluster.members[3] as ClusterMember;
  assert.deepEqual([added.name, added.id], ['m4', id.toString(16)]);
  await until(async () => (await namesListed(cluster)).includes('m4'), 'it told its name');
  assert.equal((await clientOf(added).put('k', 'v')).revision, 2);
});

test('without startAddedMembers it stays unstarted, and can be removed', async t => {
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

test('what cannot be added changes nothing', async t => {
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
  const misspelt = cluster.addMember({ leaner: true } as AddMemberOptions);
  await assert.rejects(misspelt, { code: 'KVORUM_INVALID_OPTION' });
  await assert.rejects(cluster.addMember({ peerUrls: ['nonsense'] }), /given member URLs are invalid/);
  await assert.rejects(cluster.addMember({ peerUrls: ['http://127.0.0.1:22380'] }), /Peer URLs already exists/);
  await assert.rejects(cluster.removeMember('m7'), { code: 'KVORUM_UNKNOWN_MEMBER' });
  assert.deepEqual([cluster.members.length, (await cluster.client().memberList()).length], [3, 3]);
  assert.equal(readFileSync(join(base, 'data', 'cluster.json'), 'utf8'), described);
});

test('members can be added side by side', async t => {
  const cluster = await start(t, { members: 1, strictReconfigCheck: true });
  const added = await Promise.all([cluster.addMember(), cluster.addMember()]);
  assert.deepEqual(
    added.map(({ name }) => name),
    ['m2', 'm3'],
  );
  assert.deepEqual(await namesListed(cluster), ['m1', 'm2', 'm3']);
});

test('strict checks keep the quorum: a cluster with a member down neither grows nor loses one that runs', async t => {
  const cluster = await start(t, { strictReconfigCheck: true });
  const client = cluster.client();
  await assert.rejects(client.memberAdd(['http://127.0.0.1:1']), /etcdserver: unhealthy cluster/, 'it is too young');
  const victim = cluster.members.find(member => member !== cluster.leader()) as ClusterMember;
  await victim.kill();
  const other = cluster.members.find(member => member !== cluster.leader() && member !== victim) as ClusterMember;
  await assert.rejects(client.memberRemove(BigInt(`0x${other.id}`)), /etcdserver: unhealthy cluster/);
  await assert.rejects(cluster.addMember({ timeoutMs: 2_000 }), /etcdserver: unhealthy cluster/);
  await cluster.removeMember(victim.name);
  await assert.rejects(client.memberPromote(1n), /etcdserver: member not found/);
  assert.deepEqual((await namesListed(cluster)).length, 2);
});

test('the leader is cut off: the others add a member and remove the old leader, which cannot hear of it', async t => {
  const cluster = await start(t, { strictReconfigCheck: false });
  const former = cluster.leader() as ClusterMember;
  cluster.partition([former]);
  // Its own client's change cannot be committed, not even once the links are whole again.
  const lost = clientOf(former).memberAdd(['http://127.0.0.1:1'], { timeoutMs: 3_000 });
  const failed = assert.rejects(lost);
  await until(() => ![undefined, former].includes(cluster.leader()), 'another leads');
  const added = await cluster.addMember();
  await clientOf(added).put('k', 'v');
  await cluster.removeMember(former.name);
  assert.equal(former.running, false);
  cluster.heal();
  await failed;
  const { length } = cluster.members;
  assert.deepEqual([length, await namesListed(cluster)], [3, cluster.members.map(({ name }) => name).sort()]);
  for (const member of cluster.members) assert.equal((await clientOf(member).get('k'))?.version, 1, member.name);
});

test('a close in the middle of changes ends them, and leaves nothing behind', async t => {
  for (const waitMs of [0, 20, 100]) {
    const cluster = await start(t);
    const changes = [cluster.addMember(), cluster.removeMember('m1')].map(change => change.catch(String));
    await delay(waitMs);
    await cluster.close();
    await Promise.all(changes);
    assert.equal(existsSync(cluster.dataDir), false);
  }
});
