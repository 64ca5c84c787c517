/** How a remote client leaves an endpoint that accepts connections but does not serve its calls. */
import assert from 'node:assert/strict';
import { promises as dns } from 'node:dns';
import { once } from 'node:events';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { type EtcdClient, GrpcCode } from 'kvorum';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { followerOf, leaderOf, startTestCluster } from '../support/cluster.js';
import { needsLinux } from '../support/platform.js';
import { startRelay } from '../support/relay.js';
import { eventually } from '../support/wait.js';
import { runLearnerCases } from './learner-cases.js';
import { connectTestClient } from './servers.js';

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

test('a client leaves a member that does not respond behind a load balancer', async t => {
  const cluster = await startTestCluster(t);
  const [paused, healthy] = [followerOf(cluster), leaderOf(cluster)];
  const balancer = await startRelay(t, paused.endpoint);
  const client = connectTestClient(t, balancer.endpoint);
  const { memberId } = await client.status();
  balancer.sendNewConnectionsTo(healthy.endpoint);
  await paused.pause();
  await assert.rejects(client.get('k', BRIEFLY), TIMED_OUT);
  assert.notEqual((await client.status()).memberId, memberId);
  await paused.resume();
});

test('failovers visit all addresses of a name', needsLinux('listens on 127.0.0.2'), async t => {
  const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
  t.mock.method(dns, 'lookup', (async () => hosts.map(address => ({ address, family: 4 }))) as never);
  const visited = new Set<string>();
  const [port] = await freePorts(1);
  for (const host of hosts) {
    const server = createHttp2Server().on('stream', stream => {
      visited.add(host);
      stream.respond({ ':status': 200, 'grpc-status': String(GrpcCode.Unavailable) }, { endStream: true });
    });
    await once(server.listen(port, host), 'listening');
    t.after(() => void server.close());
  }
  // A loopback name is never sent to a proxy.
  const client = connectTestClient(t, `localhost:${port}`);
  await eventually(
    () => assert.rejects(client.put('k', ''), { code: GrpcCode.Unavailable }),
    () => visited.size === hosts.length,
  );
});

test('a client with the endpoints of a learner and a voter', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const voter = cluster.endpoints[0]!;
  await runLearnerCases(t, { voter, learner: (await cluster.addMember({ learner: true })).endpoint });
});
