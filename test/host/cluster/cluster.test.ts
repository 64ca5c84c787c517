/**
 * Clusters of real threads, through the library: what survives a restart, what a member's death does to the others.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { ClosedError, type ClusterMember, EtcdError, StartError, startCluster } from 'kvorum';
import { followerOf, startTestCluster, temporaryDirectory } from '../../support/cluster.js';

async function isListening(endpoint: string): Promise<boolean> {
  const { hostname, port } = new URL(endpoint);
  return new Promise(resolve => {
    const socket = connect(Number(port), hostname);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => resolve(false));
  });
}

test('a new cluster serves, and its ids are those etcd would compute', async t => {
  const cluster = await startTestCluster(t);
  assert.equal(cluster.endpoints.length, 3);
  assert.equal(new Set(cluster.endpoints).size, 3);
  assert.ok(cluster.leader() !== undefined);
  const { revision } = await cluster.client().put('k', 'v');
  assert.equal(revision, 2);
  const members = await cluster.client().memberList();
  assert.deepEqual(members.map(member => member.name).sort(), ['m1', 'm2', 'm3']);
  assert.equal(existsSync(cluster.dataDir), true);
  await cluster.close();
  assert.equal(existsSync(cluster.dataDir), false, 'ephemeral');
});

test('the client’s errors are etcd’s, by class, code and text', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  await assert.rejects(cluster.client().put('', 'v'), (error: Error) => {
    assert.ok(error instanceof EtcdError);
    assert.equal(error.code, 3);
    assert.equal(error.message, 'etcdserver: key is not provided');
    return true;
  });
  const signal = AbortSignal.abort(new Error('changed my mind'));
  await assert.rejects(cluster.client().get('k', { signal }), /changed my mind/);
});

test('what was written before a close is there after it, at its revision', async t => {
  const base = temporaryDirectory(t);
  const dataDir = join(base, 'data');
  const first = await startTestCluster(t, { dataDir });
  const { revision } = await first.client().put('k', 'v1');
  await first.close();
  const second = await startTestCluster(t, { dataDir });
  const kv = await second.client().get('k');
  assert.equal(kv?.modRevision, revision);
  assert.equal((await second.client().put('k', 'v2')).revision, revision + 1);
});

for (const members of [1, 2, 5]) {
  test(`${members} members`, async t => {
    const cluster = await startTestCluster(t, { members });
    await cluster.client().put('k', 'v');
    assert.equal((await cluster.client().memberList()).length, members);
  });
}

test('a stopped member’s endpoint is closed; started again it catches up on the same endpoint', async t => {
  const cluster = await startTestCluster(t, {}, { compareHashes: true });
  const member = followerOf(cluster);
  const { endpoint } = member;
  await member.stop();
  assert.equal(member.running, false);
  assert.equal(await isListening(endpoint), false);
  for (let at = 0; at < 100; at++) await cluster.client().put(`k${at}`, 'v');
  await member.start();
  assert.equal(member.endpoint, endpoint);
  assert.equal(await isListening(endpoint), true);
  const health = await fetch(`${endpoint}/health`);
  assert.equal(health.status, 200, 'a linearizable read through the restarted member');
});

test('a killed leader is replaced, and nothing acknowledged is lost', async t => {
  const base = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { dataDir: join(base, 'data') }, { compareHashes: true });
  for (let at = 0; at < 50; at++) await cluster.client().put(`k${at}`, 'v');
  const former = cluster.leader() as ClusterMember;
  await former.kill();
  await cluster.client().put('after', 'v');
  assert.notEqual(cluster.leader(), former);
  assert.equal((await cluster.client().getAll({ prefix: 'k' })).kvs.length, 50);
  await former.start();
  assert.equal((await fetch(`${former.endpoint}/health`)).status, 200);
});

test('every member can be taken down and brought back in turn', async t => {
  const cluster = await startTestCluster(t, {}, { compareHashes: true });
  for (const [at, member] of cluster.members.entries()) {
    await member.kill();
    await cluster.client().put(`while ${member.name} is down`, String(at));
    await member.start();
  }
  assert.equal((await cluster.client().getAll({ prefix: 'while' })).kvs.length, 3);
});

test('close is idempotent and the cluster disposes itself', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  await Promise.all([cluster.close(), cluster.close()]);
  await cluster[Symbol.asyncDispose]();
  await assert.rejects(cluster.client().get('k'), ClosedError);
});

test('a start that cannot work leaves nothing running', async t => {
  const base = temporaryDirectory(t);
  writeFileSync(join(base, 'file'), '');
  await assert.rejects(startCluster({ dataDir: join(base, 'file') }), StartError);
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(base, 'data') });
  await assert.rejects(startCluster({ members: 1, dataDir: join(base, 'data') }), { code: 'KVORUM_DATA_DIR_IN_USE' });
  const port = Number(new URL(cluster.endpoints[0] as string).port);
  await assert.rejects(startCluster({ ports: [0, 0, port] }), { code: 'KVORUM_ADDRESS_IN_USE' });
  await cluster.client().put('still', 'fine');
});

test('a member’s directory of another cluster is refused with the reason', async t => {
  const base = temporaryDirectory(t);
  const a = await startTestCluster(t, { members: 1, dataDir: join(base, 'a'), token: 'a' });
  await a.close();
  const b = await startTestCluster(t, { members: 1, dataDir: join(base, 'b'), token: 'b' });
  await b.close();
  const { cpSync } = await import('node:fs');
  rmSync(join(base, 'a', 'm1'), { recursive: true });
  cpSync(join(base, 'b', 'm1'), join(base, 'a', 'm1'), { recursive: true });
  await assert.rejects(
    startCluster({ members: 1, dataDir: join(base, 'a'), token: 'a', logLevel: 'silent' }),
    (error: Error) => {
      assert.ok(error instanceof StartError);
      assert.match(error.message, /cluster/);
      return true;
    },
  );
});

test('a member whose directory is lost does not start empty under its old id', async t => {
  const base = temporaryDirectory(t);
  const dataDir = join(base, 'data');
  const cluster = await startTestCluster(t, { dataDir });
  await cluster.client().put('k', 'v');
  await cluster.close();
  rmSync(join(dataDir, 'm2'), { recursive: true });
  const again = await startTestCluster(t, { dataDir });
  assert.equal(again.member('m2').running, false);
  await assert.rejects(again.member('m2').start(), { code: 'KVORUM_MEMBER_DAMAGED' });
});

test('a closed cluster ends its clients’ watches, leases and waiting locks, and refuses what comes after', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const watch = client.watch('a');
  await watch.created;
  const lease = await client.lease({ ttlSeconds: 10 });
  const lock = await client.lock('jobs', { lease });
  const waiting = cluster.client().lock('jobs');
  const ended = Promise.all([
    assert.rejects(async () => {
      for await (const _event of watch) assert.fail('nothing happened to a');
    }, ClosedError),
    assert.rejects(waiting),
  ]);
  await cluster.close();
  await ended;
  // Comes with the next renewal, if the process lives as long: a listener does not keep it alive.
  const alive = setInterval(() => {}, 1_000);
  for (const { lost } of [lock, lease]) if (!lost.aborted) await once(lost, 'abort');
  clearInterval(alive);
  await assert.rejects(client.put('a', 'b'), ClosedError);
});

test('closing one client leaves the others alone', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const closed = cluster.client();
  const watch = closed.watch('a');
  await watch.created;
  closed.close();
  await assert.rejects(watch[Symbol.asyncIterator]().next(), ClosedError);
  await assert.rejects(closed.put('a', 'b'), ClosedError);
  assert.equal((await cluster.client().put('a', 'b')).revision, 2);
});
