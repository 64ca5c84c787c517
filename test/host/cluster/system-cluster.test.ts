/** Clusters with real threads, through the library: restarts, and the effect of a member's death on the others. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { ClosedError, EtcdError, StartError, startCluster } from 'kvorum';
import { followerOf, startTestCluster, waitUntilSettled, withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';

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

test('a new cluster has three members and a leader, and removes its temporary directory on close', async t => {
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

test("the in-process client rejects with etcd's error code and text, or with the signal's reason", async t => {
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

test('a write keeps its revision across a close and a restart', async t => {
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

for (const members of [1, 2]) {
  test(`a cluster of ${members} members serves writes`, async t => {
    const cluster = await startTestCluster(t, { members });
    await cluster.client().put('k', 'v');
    assert.equal((await cluster.client().memberList()).length, members);
  });
}

test('a stopped member closes its endpoint, and catches up on the same endpoint after start()', async t => {
  const cluster = await startTestCluster(t, {}, { compareHashes: true });
  const member = followerOf(cluster);
  const { endpoint } = member;
  await member.stop();
  assert.equal(member.running, false);
  assert.equal(await isListening(endpoint), false);
  for (let at = 0; at < 20; at++) await cluster.client().put(`k${at}`, 'v');
  await member.start();
  assert.equal(member.endpoint, endpoint);
  assert.equal(await isListening(endpoint), true);
  const health = await fetch(`${endpoint}/health`);
  assert.equal(health.status, 200, 'a linearizable read through the restarted member');
});

test('a killed leader is replaced without losing an acknowledged write', async t => {
  const base = temporaryDirectory(t);
  const cluster = await startTestCluster(
    t,
    { ...FAST_ELECTIONS, dataDir: join(base, 'data') },
    { compareHashes: true },
  );
  for (let at = 0; at < 10; at++) await cluster.client().put(`k${at}`, 'v');
  await waitUntilSettled(cluster);
  const previous = await cluster.waitForLeader();
  await previous.kill();
  await cluster.client().put('after', 'v');
  assert.notEqual(cluster.leader(), previous);
  assert.equal((await cluster.client().getAll({ prefix: 'k' })).kvs.length, 10);
  await previous.start();
  assert.equal((await fetch(`${previous.endpoint}/health`)).status, 200);
});

test('a leader that stops transfers its leadership to a member that is up', async t => {
  const cluster = await startTestCluster(t, { members: 5 });
  await waitUntilSettled(cluster);
  const previous = await cluster.waitForLeader();
  const others = cluster.members.filter(member => member !== previous);
  // The logs are equal, so Raft's order decides. It lists the voters by their ids.
  await others.sort((a, b) => a.id.padStart(16).localeCompare(b.id.padStart(16)))[0]?.kill();
  // The notice of the kill precedes this request in the leader's ring.
  await cluster.client().status();
  await previous.stop();
  await cluster.waitForLeader({ not: previous });
});

test('a write that waits for a new leader fails when its cluster is closed', async t => {
  const cluster = await startTestCluster(t);
  await (await cluster.waitForLeader()).kill();
  await Promise.all([assert.rejects(cluster.client().put('k', 'v'), ClosedError), cluster.close()]);
});

test('close() and asyncDispose are idempotent', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  await Promise.all([cluster.close(), cluster.close()]);
  await cluster[Symbol.asyncDispose]();
  await assert.rejects(cluster.client().get('k'), ClosedError);
});

test('a failed start rejects with StartError and does not affect a running cluster', async t => {
  const base = temporaryDirectory(t);
  writeFileSync(join(base, 'file'), '');
  await assert.rejects(startCluster(withTestDefaults({ members: 1, dataDir: join(base, 'file') })), StartError);
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(base, 'data') });
  await assert.rejects(startCluster(withTestDefaults({ members: 1, dataDir: join(base, 'data') })), {
    code: 'KVORUM_DATA_DIR_IN_USE',
  });
  const port = Number(new URL(cluster.endpoints[0] as string).port);
  await assert.rejects(startCluster(withTestDefaults({ ports: [0, 0, port] })), { code: 'KVORUM_ADDRESS_IN_USE' });
  await cluster.client().put('still', 'fine');
});

test('startCluster rejects a member directory from another cluster', async t => {
  const base = temporaryDirectory(t);
  const a = await startTestCluster(t, { members: 1, dataDir: join(base, 'a'), token: 'a' });
  await a.close();
  const b = await startTestCluster(t, { members: 1, dataDir: join(base, 'b'), token: 'b' });
  await b.close();

  rmSync(join(base, 'a', 'm1'), { recursive: true });
  cpSync(join(base, 'b', 'm1'), join(base, 'a', 'm1'), { recursive: true });
  await assert.rejects(
    startCluster(withTestDefaults({ members: 1, dataDir: join(base, 'a'), token: 'a', logLevel: 'silent' })),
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

test("close() fails the clients' watches, leases, pending locks and later calls", async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const watch = client.watch('a');
  await watch.created;
  const lease = await client.lease({ ttlSeconds: 10 });
  const lock = await client.lock('jobs', { lease });
  const waiting = cluster.client().lock('jobs');
  const ended = Promise.all([
    assert.rejects(async () => {
      for await (const _event of watch) assert.fail('unexpected event');
    }, ClosedError),
    assert.rejects(waiting),
  ]);
  await cluster.close();
  await ended;
  // The loss is detected at the next renewal.
  for (const { lost } of [lock, lease]) await eventually(() => lost.aborted);
  await assert.rejects(client.put('a', 'b'), ClosedError);
});

test('closing one client does not affect the others', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const closed = cluster.client();
  const watch = closed.watch('a');
  await watch.created;
  closed.close();
  await assert.rejects(watch[Symbol.asyncIterator]().next(), ClosedError);
  await assert.rejects(closed.put('a', 'b'), ClosedError);
  assert.equal((await cluster.client().put('a', 'b')).revision, 2);
});
