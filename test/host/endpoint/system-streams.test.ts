/**
 * Streams between a socket and a member: termination, backpressure and failover.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { afterEach, test } from 'node:test';
import { Client, credentials, type ServiceError, status } from '@grpc/grpc-js';
import type { ClusterMember } from 'kvorum';
import { followersOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { decodeMessage, encodeMessage } from '../../support/messages.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';
import { nextEvents, PREFIX, WATCH_PATH, watch } from './watch-streams.js';

const KEEP_ALIVE_PATH = '/etcdserverpb.Lease/LeaseKeepAlive';

const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const each of open.splice(0).reverse()) await each.close();
});

async function connectTo(member: ClusterMember): Promise<GrpcClient> {
  const client = await GrpcClient.connect(new URL(member.endpoint).host);
  open.push(client);
  return client;
}

test('watches on followers see every write across a leader kill', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, ...FAST_ELECTIONS });
  const [a, b] = followersOf(cluster);
  const streams = [await watch(await connectTo(a), PREFIX), await watch(await connectTo(b), PREFIX)];
  const client = cluster.client();
  await client.put('k1', 'one');
  await waitUntilSettled(cluster);
  await leaderOf(cluster).kill();
  await eventually(() => cluster.leader());
  await client.put('k2', 'two');
  for (const stream of streams) assert.deepEqual(await nextEvents(stream, 2), ['k1=one@2', 'k2=two@3']);
});

test('a stream fails when its member is killed', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const member = cluster.member('m1');
  const stream = await watch(await connectTo(member), PREFIX);
  await member.kill();
  const { grpcStatus } = await stream.status;
  assert.ok(grpcStatus === 14 || grpcStatus === -1, `Unavailable, or the connection is gone: ${grpcStatus}`);
});

test('a graceful stop ends streams immediately with Unavailable', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const member = cluster.member('m1');
  const connection = await connectTo(member);
  const keepAlive = connection.stream(KEEP_ALIVE_PATH);
  keepAlive.send(encodeMessage('LeaseKeepAliveRequest', { ID: 1n }));
  await keepAlive.next();
  const streams = [await watch(connection, PREFIX), keepAlive];
  const stopped = member.stop();
  for (const stream of streams) {
    assert.deepEqual(await stream.status, { grpcStatus: 14, grpcMessage: 'etcdserver: server stopped' });
  }
  await stopped;
});

test('a watch with hasleader opens on a follower right after the leader is killed', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, electionTimeoutMs: 1_000 });
  const connections = await Promise.all(followersOf(cluster).map(connectTo));
  await waitUntilSettled(cluster);
  await leaderOf(cluster).kill();
  const streams = await Promise.all(connections.map(connection => watch(connection, PREFIX, { hasleader: 'true' })));
  await cluster.client().put('k1', 'one');
  for (const stream of streams) assert.deepEqual(await nextEvents(stream, 1), ['k1=one@2']);
});

test('losing the leader ends only streams with hasleader', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, ...FAST_ELECTIONS });
  const [survivor, second] = followersOf(cluster);
  const connection = await connectTo(survivor);
  const cautious = await watch(connection, PREFIX, { hasleader: 'true' });
  const patient = await watch(connection, PREFIX);
  const leader = leaderOf(cluster);
  await Promise.all([leader.kill(), second.kill()]);
  assert.deepEqual(await cautious.status, { grpcStatus: 14, grpcMessage: 'etcdserver: no leader' });
  const refused = connection.stream(WATCH_PATH, { metadata: { hasleader: 'true' } });
  assert.deepEqual(await refused.status, { grpcStatus: 14, grpcMessage: 'etcdserver: no leader' });
  await Promise.all([leader.start(), second.start()]);
  await cluster.client().put('k', 'again');
  assert.deepEqual(await nextEvents(patient, 1), ['k=again@2']);
});

test('a watch sees all events on a member that catches up by snapshot', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, snapshotCount: 20, snapshotCatchUpEntries: 5 });
  const member = followersOf(cluster)[0] as ClusterMember;
  const client = cluster.client();
  await client.put('k', 'before');
  await member.kill();
  for (let at = 0; at < 200; at += 1) await client.put('k', String(at));
  await member.start();
  const stream = await watch(await connectTo(member), { ...PREFIX, start_revision: 2n });
  await client.put('k', 'after');
  const events = await nextEvents(stream, 202);
  const values = ['before', ...Array.from({ length: 200 }, (_, at) => String(at)), 'after'];
  assert.deepEqual(
    events,
    values.map((value, at) => `k=${value}@${at + 2}`),
  );
});

test('keep-alives through a follower renew in order, across a leader change', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, ...FAST_ELECTIONS });
  const [follower] = followersOf(cluster);
  const connection = await connectTo(follower);
  for (const ID of [101n, 102n]) {
    const granted = await connection.unary(
      '/etcdserverpb.Lease/LeaseGrant',
      encodeMessage('LeaseGrantRequest', { TTL: 30n, ID }),
    );
    assert.equal(granted.grpcStatus, 0);
  }
  const stream = connection.stream(KEEP_ALIVE_PATH);
  const answers = async (ids: readonly bigint[]): Promise<string[]> => {
    for (const ID of ids) stream.send(encodeMessage('LeaseKeepAliveRequest', { ID }));
    const received: string[] = [];
    while (received.length < ids.length) {
      const { value } = await stream.next();
      const { ID, TTL } = decodeMessage('LeaseKeepAliveResponse', value as Buffer);
      received.push(`${ID}: ${TTL}`);
    }
    return received;
  };
  assert.deepEqual(await answers([101n, 7n, 102n, 101n]), ['101: 30', '7: 0', '102: 30', '101: 30']);
  const previous = leaderOf(cluster);
  await waitUntilSettled(cluster);
  await previous.kill();
  assert.deepEqual(await answers([102n, 7n]), ['102: 30', '7: 0'], 'the request waits for the next leader');
  stream.halfClose();
  assert.deepEqual(await stream.status, { grpcStatus: 0, grpcMessage: '' });
});

test('a request that cannot be decoded ends its stream only', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const connection = await connectTo(cluster.members[0] as ClusterMember);
  const good = await watch(connection, PREFIX);
  const bad = connection.stream(WATCH_PATH);
  bad.send(Buffer.from([0x0a, 0x05, 0x01]));
  const { grpcStatus, grpcMessage } = await bad.status;
  assert.equal(grpcStatus, 13);
  assert.match(grpcMessage, /^grpc: error unmarshalling request: /);
  await cluster.client().put('k', 'v');
  assert.deepEqual(await nextEvents(good, 1), ['k=v@2']);
});

test('clients of a killed member get UNAVAILABLE', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const member = cluster.member('m1');
  const client = new Client(new URL(member.endpoint).host, credentials.createInsecure());
  open.push(client);
  const same = (bytes: Buffer): Buffer => bytes;
  const stream = client.makeBidiStreamRequest(WATCH_PATH, same, same);
  stream.write(encodeMessage('WatchRequest', { create_request: PREFIX }));
  await once(stream, 'data');
  const broken = once(stream, 'error');
  await member.kill();
  const [{ code }] = (await broken) as [ServiceError];
  assert.equal(code, status.UNAVAILABLE);
});
