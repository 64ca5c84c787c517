/** How a remote client leaves an endpoint that accepts connections but does not serve its calls. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { type EtcdClient, GrpcCode } from 'kvorum';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { followerOf, leaderOf, startTestCluster } from '../support/cluster.js';
import type { EtcdVersion } from '../support/etcd.js';
import { startRelay } from '../support/relay.js';
import { createTempDirectory, startServer } from '../support/server-process.js';
import { eventually } from '../support/wait.js';
import { connectTestClient, nextEvent, startTestEtcd } from './servers.js';

const TIMED_OUT = { code: GrpcCode.DeadlineExceeded };
const BRIEFLY = { timeoutMs: 200 };

const CALLS_THAT_TIME_OUT: Readonly<Record<string, (client: EtcdClient) => Promise<void>>> = {
  'a read': client => assert.rejects(client.get('k', BRIEFLY), TIMED_OUT),
  'a write': client => assert.rejects(client.put('lost', '', BRIEFLY), TIMED_OUT),
  'a call with AbortSignal.timeout()': client =>
    assert.rejects(client.get('k', { signal: AbortSignal.timeout(200) }), { name: 'TimeoutError' }),
  'a lock': client => assert.rejects(client.lock('job', BRIEFLY), TIMED_OUT),
  'a range stream': client => assert.rejects(client.stream('k', BRIEFLY).next(), TIMED_OUT),
  'a group of concurrent calls': async client => {
    await Promise.all([1, 2].map(() => assert.rejects(client.get('k', BRIEFLY), TIMED_OUT)));
  },
};

test('a client at a member that does not respond', async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  const [cut, healthy] = [followerOf(cluster), leaderOf(cluster)];
  const endpoints = [cut.endpoint, healthy.endpoint];
  const memberOf = async (client: EtcdClient) => (await client.status()).memberId;
  const cutId = await memberOf(cluster.client({ member: cut }));
  // A paused member responds to nothing, while its endpoint still accepts calls.
  for (const [title, timeOut] of Object.entries(CALLS_THAT_TIME_OUT)) {
    await t.test(`moves to the next endpoint after ${title} has timed out`, async t => {
      const client = connectTestClient(t, endpoints);
      assert.equal(await memberOf(client), cutId);
      await cut.pause();
      await timeOut(client).finally(() => cut.resume());
      assert.notEqual(await memberOf(client), cutId);
    });
  }

  await t.test('stays after a call was aborted, or had expired before it started', async t => {
    const client = connectTestClient(t, endpoints);
    const controller = new AbortController();
    const call = client.get('k', { signal: controller.signal });
    controller.abort();
    await assert.rejects(call, { name: 'AbortError' });
    const signal = AbortSignal.abort(new DOMException('too late', 'TimeoutError'));
    await assert.rejects(client.get('k', { signal }), { name: 'TimeoutError' });
    assert.equal(await memberOf(client), cutId);
  });

  await t.test('creates new watches at the next endpoint, and leaves the open ones alone', async t => {
    const client = connectTestClient(t, endpoints);
    const before = client.watch('w');
    await before.created;
    await cut.pause();
    await assert.rejects(client.get('k', BRIEFLY), TIMED_OUT);
    const after = client.watch('w');
    await after.created;
    await cut.resume();
    await cluster.client().put('w', '');
    const sources = [before, after].map(async watch => (await watch.batches().next()).value?.header.memberId === cutId);
    assert.deepEqual(await Promise.all(sources), [true, false]);
  });

  await t.test('logs in at the next endpoint after a call has timed out waiting for its token', async t => {
    const client = connectTestClient(t, endpoints, { username: 'root', password: 'secret' });
    await cut.pause();
    await assert.rejects(client.get('k', BRIEFLY), TIMED_OUT);
    assert.notEqual(await memberOf(client), cutId);
    await cut.resume();
  });

  await t.test('reads and writes through the quorum after one timeout at a partitioned member', async t => {
    const voters = cluster.members.filter(member => member !== cut).map(({ endpoint }) => endpoint);
    const client = connectTestClient(t, [cut.endpoint, ...voters]);
    await client.put('k', '1');
    cluster.partition([cut]);
    await assert.rejects(client.get('k', BRIEFLY), TIMED_OUT);
    await client.put('k', '2');
    assert.equal((await client.get('k'))?.value, '2');
  });
});

for (const version of ['3.4', '3.5'] as const) {
  test(`etcd ${version}: a call that times out moves later calls to the next endpoint`, async t => {
    const etcd = await startTestEtcd(t, { version, members: 1 });
    if (etcd === undefined) return;
    const relay = await startRelay(t, etcd.endpoints[0]!);
    const client = connectTestClient(t, [relay.endpoint, ...etcd.endpoints]);
    await client.put('k', '1');
    relay.dropResponses();
    await assert.rejects(client.get('k', BRIEFLY), TIMED_OUT);
    await client.put('k', '2');
    assert.equal(relay.connections, 1);
  });
}

test('a call that times out during the handshake moves later calls to the next endpoint', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const silent = createServer(socket => socket.on('error', () => {}).resume());
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void silent.close());
  const client = connectTestClient(t, [`127.0.0.1:${(silent.address() as AddressInfo).port}`, ...cluster.endpoints]);
  await assert.rejects(client.put('k', '1', BRIEFLY), TIMED_OUT);
  await client.put('k', '2');
});

test('a handshake that completes after a timeout does not move calls back to its endpoint', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const endpoint = cluster.endpoints[0]!;
  const slow = createServer();
  await once(slow.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void slow.close());
  const relay = await startRelay(t, endpoint);
  const client = connectTestClient(t, [`127.0.0.1:${(slow.address() as AddressInfo).port}`, relay.endpoint]);
  const waiting = client.get('k');
  const [socket] = (await once(slow, 'connection')) as [Socket];
  await assert.rejects(client.get('k', BRIEFLY), TIMED_OUT);
  const onward = createConnection(Number(new URL(endpoint).port), '127.0.0.1');
  for (const end of [socket, onward]) end.on('error', () => {});
  socket.pipe(onward).pipe(socket);
  await waiting;
  assert.equal(relay.connections, 1);
});

interface ServerWithLearner {
  readonly voter: string;
  readonly learner: string;
}

async function startEtcdWithLearner(t: TestContext, version: EtcdVersion): Promise<ServerWithLearner | undefined> {
  const etcd = await startTestEtcd(t, { version, members: 1 });
  if (etcd === undefined) return undefined;
  const voter = etcd.endpoints[0]!;
  const client = connectTestClient(t, voter);
  const [first] = await client.memberList();
  const [clientUrl, peerUrl] = (await freePorts(2)).map(port => `http://127.0.0.1:${port}`) as [string, string];
  await client.memberAdd([peerUrl], { learner: true });
  const directory = await createTempDirectory('kvorum-learner-');
  const flags = Object.entries({
    name: 'learner',
    'data-dir': directory.path,
    logger: 'zap',
    'listen-client-urls': clientUrl,
    'advertise-client-urls': clientUrl,
    'listen-peer-urls': peerUrl,
    'initial-advertise-peer-urls': peerUrl,
    'initial-cluster': `${first?.name}=${first?.peerUrls[0]},learner=${peerUrl}`,
    'initial-cluster-state': 'existing',
  }).map(([name, value]) => `--${name}=${value}`);
  const isReady = (line: string) => line.includes('serving client traffic') || undefined;
  const { server } = await startServer('etcd learner', etcd.binaries.server, flags, isReady);
  t.after(() => server.end().then(directory.remove));
  return { voter, learner: clientUrl };
}

const SERVERS: Readonly<Record<string, (t: TestContext) => Promise<ServerWithLearner | undefined>>> = {
  kvorum: async t => {
    const cluster = await startTestCluster(t, { members: 1 });
    const voter = cluster.endpoints[0]!;
    return { voter, learner: (await cluster.addMember({ learner: true })).endpoint };
  },
  'etcd 3.5': t => startEtcdWithLearner(t, '3.5'),
};

for (const [name, start] of Object.entries(SERVERS)) {
  test(`${name} with a learner`, async t => {
    const servers = await start(t);
    if (servers === undefined) return;
    const { voter, learner } = servers;
    const direct = connectTestClient(t, voter);

    await t.test('a write, a read, a watch, a lock and a login that it rejects are retried at the voter', async t => {
      const fresh = (options = {}) => connectTestClient(t, [learner, voter], options);
      assert.equal((await fresh().status()).isLearner, true);
      await fresh().put('a', '1');
      assert.equal((await fresh().get('a'))?.version, 1);
      assert.equal((await nextEvent(fresh().watch('a', { startRevision: 1 })))?.kv.value, '1');
      assert.equal((await fresh().stream('a').next()).value?.value, '1');
      await (await fresh().lock('job')).unlock();
      assert.equal((await fresh({ username: 'root', password: 'secret' }).get('a'))?.value, '1');
    });

    await t.test('a call fails with its rejection if no endpoint is a voter', async t => {
      const rejection = { message: 'etcdserver: rpc not supported for learner' };
      await assert.rejects(connectTestClient(t, learner).put('a', '2'), rejection);
      const client = connectTestClient(t, [learner, learner], { connectTimeoutMs: 0 });
      const isRejected = (error: Error): boolean => error.message === rejection.message;
      // The first attempts may find no connection yet.
      await eventually(() => client.put('a', '2').then(() => assert.fail('the write succeeded'), isRejected));
    });

    await t.test('a watch waits for its voter while only the learner is reachable', async t => {
      const relay = await startRelay(t, voter);
      const watch = connectTestClient(t, relay.endpoint).watch('b');
      await watch.created;
      relay.switchTo(learner);
      await eventually(async () => relay.connections === 2);
      await direct.put('b', '1');
      await connectTestClient(t, learner).status();
      relay.switchTo(voter);
      assert.equal((await nextEvent(watch))?.kv.value, '1');
    });

    await t.test('a write whose response is lost fails, and is not sent to another endpoint', async t => {
      for (const end of ['disconnect', 'timeout']) {
        const relay = await startRelay(t, voter);
        const client = connectTestClient(t, [relay.endpoint, voter]);
        await client.status();
        relay.dropResponses();
        const timeout = new AbortController();
        const expected = end === 'timeout' ? { name: 'TimeoutError' } : { code: GrpcCode.Unavailable };
        const put = assert.rejects(client.put(end, '', { signal: timeout.signal }), expected);
        await eventually(async () => (await direct.get(end)) !== undefined);
        if (end === 'timeout') timeout.abort(new DOMException('too late', 'TimeoutError'));
        else relay.switchTo(voter);
        await put;
        assert.equal((await client.get(end))?.version, 1);
      }
    });
  });
}
