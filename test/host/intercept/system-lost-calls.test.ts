/** A trace has the error that a client has seen when its stream ends or its connection is lost. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { RequestMethod, Trace } from 'kvorum';
import { formatKeys } from '../../../src/base/trace-record.js';
import { encodeRevisionProbe } from '../../../src/client/watch/messages.js';
import type { Cluster } from '../../../src/index.js';
import { GrpcCode } from '../../../src/wire/errors.js';
import { encode } from '../../../src/wire/schema.js';
import { followerOf, startTestCluster } from '../../support/cluster.js';
import { eventually } from '../../support/wait.js';
import { bytes, connectGrpc, findMethod, gatewayCaller, grpcCaller, RawWatch } from './support.js';

const CLOSED = `${GrpcCode.Unavailable} kvorum: connection closed`;
const ignore = (): void => undefined;

/** Waits for `count` records, and returns all that the trace has, as sorted lines. */
async function readLines(trace: Trace, count: number): Promise<string[]> {
  const lines: string[] = [];
  await eventually(() => {
    for (const record of trace.read()) {
      lines.push([record.method, formatKeys(record), record.code, record.error].filter(Boolean).join(' '));
    }
    return lines.length >= count;
  });
  return lines.sort();
}

/** Opens a stream with two watchers, a stream of keep-alives, and a wait for a lock. */
async function openLongCalls(t: TestContext, cluster: Cluster, endpoint: string) {
  const client = cluster.client();
  const grpc = await connectGrpc(t, endpoint);
  const open = (method: RequestMethod) => grpc.stream(findMethod(method).path);
  const watch = new RawWatch(grpc);
  for (const key of ['a', 'b']) await watch.create(key);
  const { id } = await client.leaseGrant({ ttlSeconds: 600 });
  const renewals = open('LeaseKeepAlive');
  renewals.send(encode('etcdserverpb.LeaseKeepAliveRequest', { ID: id }));
  await renewals.next();
  await client.put('lock/holder', '');
  const lock = open('Lock');
  lock.send(encode('v3lockpb.LockRequest', { name: bytes('lock'), lease: id }));
  lock.halfClose();
  await eventually(() => client.get(`lock/${id.toString(16)}`));
  return { grpc, streams: [watch.stream, renewals, lock] };
}

/** Makes a rule hold a put over gRPC and one over HTTP/1. */
async function holdPuts(t: TestContext, cluster: Cluster, endpoint: string): Promise<void> {
  const rule = cluster.inject({ method: 'Put', hold: true, times: 2 });
  (await grpcCaller(t, endpoint))('Put', { key: bytes('grpc') }).catch(ignore);
  gatewayCaller(endpoint)('Put', { key: bytes('http') }).catch(ignore);
  await eventually(() => rule.held.length === 2);
}

const LOST = ['LeaseKeepAlive', 'Lock lock/*', 'Put grpc', 'Put http', 'Watch a, b'];

test('the calls that a killed member loses are failures, also if they are older than the trace', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const endpoint = cluster.endpoints[0]!;
  await openLongCalls(t, cluster, endpoint);
  using trace = cluster.trace({ failuresOnly: true });
  await holdPuts(t, cluster, endpoint);
  await cluster.members[0]!.kill();
  assert.deepEqual(
    await readLines(trace, LOST.length),
    LOST.map(call => `${call} ${CLOSED}`),
  );
});

test('the calls that a proxy loses in a reset name the proxy, over sockets and in the process', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const proxy = await cluster.proxy('app');
  await openLongCalls(t, cluster, proxy.endpoints[0]!);
  await proxy.client().watch('local').created;
  using trace = cluster.trace({ failuresOnly: true });
  await holdPuts(t, cluster, proxy.endpoints[0]!);
  const rule = cluster.inject({ key: 'local', method: 'Put', hold: true });
  const put = proxy.client().put('local', '');
  await rule.next();
  proxy.reset();
  await assert.rejects(put, { code: GrpcCode.Unavailable });
  const expected = [...LOST, 'Put local', 'Watch local'].sort();
  assert.deepEqual(
    await readLines(trace, expected.length),
    expected.map(call => `${call} ${GrpcCode.Unavailable} kvorum: connection reset by proxy app`),
  );
});

test('a client that ends its streams or its connection leaves no failure but its canceled requests', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const proxy = await cluster.proxy('app');
  using trace = cluster.trace({ failuresOnly: true });
  for (const endpoint of [cluster.endpoints[0]!, proxy.endpoints[0]!]) {
    for (const stream of (await openLongCalls(t, cluster, endpoint)).streams) stream.cancel();
    const { grpc } = await openLongCalls(t, cluster, endpoint);
    const rule = cluster.inject({ method: 'Put', hold: true });
    const abort = new AbortController();
    fetch(`${endpoint}/v3/kv/put`, { method: 'POST', body: '{"key":"YQ=="}', signal: abort.signal }).catch(ignore);
    await rule.next();
    grpc.close();
    await eventually(() => cluster.host.interceptor.streams.length === 0);
    abort.abort();
    assert.deepEqual(await readLines(trace, 1), [`Put a ${GrpcCode.Canceled} context canceled`]);
  }
});

test('a watch that ends for lack of a leader has a record with its key', async t => {
  const cluster = await startTestCluster(t, { heartbeatIntervalMs: 20, electionTimeoutMs: 200 });
  const follower = followerOf(cluster);
  const grpc = await connectGrpc(t, follower.endpoint);
  using trace = cluster.trace({ failuresOnly: true, prefix: 'jobs/' });
  // On a busy machine, the member may lack a leader for a moment.
  await eventually(async () => {
    const stream = grpc.stream(findMethod('Watch').path, { metadata: { hasleader: 'true' } });
    stream.send(encode('etcdserverpb.WatchRequest', { create_request: { key: bytes('jobs/1') } }));
    return (await stream.next().catch(ignore))?.done === false;
  });
  await cluster.partition([follower]);
  assert.deepEqual(
    [...new Set(await readLines(trace, 1))],
    [`Watch jobs/1 ${GrpcCode.Unavailable} etcdserver: no leader`],
  );
});

test("an empty range and an oversized message have their errors, and the client's revision probe has none", async t => {
  const cluster = await startTestCluster(t, { members: 1, maxRequestBytes: 1_000 });
  using trace = cluster.trace({ failuresOnly: true });
  const watch = new RawWatch(await connectGrpc(t, cluster.endpoints[0]!));
  watch.stream.send(encodeRevisionProbe(7));
  await watch.next();
  await watch.create('b', { range_end: bytes('a') });
  await watch.create('c');
  watch.stream.send(new Uint8Array(600_000));
  assert.deepEqual(await readLines(trace, 2), [
    `Watch b..a ${GrpcCode.Unknown} mvcc: watcher range is empty`,
    `Watch c ${GrpcCode.ResourceExhausted} grpc: received message larger than max (600000 vs. 525288)`,
  ]);
});

test('a rule that fails a stream at an event leaves one record for that event, and one for the other watchers', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const watch = new RawWatch(await connectGrpc(t, cluster.endpoints[0]!));
  for (const key of ['a', 'b', 'c']) await watch.create(key);
  using trace = cluster.trace({ failuresOnly: true });
  cluster.inject({ method: 'Watch', key: 'a', error: 'disconnect' });
  await cluster.client().put('a', '');
  assert.deepEqual(await readLines(trace, 2), [`Watch b, c ${CLOSED}`, `Watch put a ${CLOSED}`]);
});
