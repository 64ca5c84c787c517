/** Rules on watches and keep-alives. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { CompactedError, connect } from 'kvorum';
import { decode, encode } from '../../../src/wire/schema.js';
import { take } from '../../client/targets.js';
import { eventually } from '../../support/wait.js';
import { bytes, connectGrpc, findMethod, RawWatch, startSharedCluster } from './support.js';

const cluster = await startSharedCluster({ maxRequestBytes: 200_000 });
const endpoint = cluster.endpoints[0]!;
/** Bypasses the rules. */
const writer = cluster.host.client();
const ALWAYS = Number.POSITIVE_INFINITY;

const openWatch = async (t: TestContext): Promise<RawWatch> => new RawWatch(await connectGrpc(t, endpoint));

test('a held watcher keeps its order and does not stop the other watchers of its stream', async t => {
  const watch = await openWatch(t);
  await watch.create('held');
  const gate = cluster.inject({ key: 'held', hold: true });
  await writer.put('held', '1');
  const event = await gate.next();
  assert.deepEqual([event.kind, event.method, event.key], ['event', 'Watch', 'held']);
  await writer.put('held', '2');
  assert.equal((await watch.create('free')).created, true);
  await writer.put('free', 'free');
  assert.deepEqual(await watch.values(1), ['free']);
  event.release();
  assert.deepEqual(await watch.values(2), ['1', '2']);
});

test('events that are released out of order arrive in order', async t => {
  const watch = await openWatch(t);
  const gate = cluster.inject({ method: 'Watch', hold: true, times: 3 });
  await watch.create('order');
  const held = [];
  for (const value of ['1', '2', '3']) {
    await writer.put('order', value);
    held.push(await gate.next());
  }
  for (const event of held.reverse()) event.release();
  assert.deepEqual(await watch.values(3), ['1', '2', '3']);
});

test('a progress notification does not overtake a held event', async t => {
  const watch = await openWatch(t);
  await watch.create('progress');
  const gate = cluster.inject({ hold: true });
  const trace = cluster.trace({ method: 'Watch' });
  await writer.put('progress', '1');
  const event = await gate.next();
  watch.send({ progress_request: {} });
  // The member responds in order, so the notification has arrived once this creation is recorded.
  watch.send({ create_request: { key: bytes('other') } });
  await take(trace[Symbol.asyncIterator](), 1);
  trace.stop();
  event.release();
  assert.deepEqual(await watch.values(1), ['1']);
  const [progress, created] = [await watch.next(), await watch.next()];
  assert.deepEqual([progress.watch_id, progress.created, created.created], [-1n, false, true]);
});

test('a client can cancel a watcher whose events are held', async t => {
  const watch = await openWatch(t);
  const { watch_id } = await watch.create('canceled');
  const gate = cluster.inject({ hold: true });
  await writer.put('canceled', '');
  const event = await gate.next();
  watch.send({ cancel_request: { watch_id } });
  assert.equal((await watch.next()).canceled, true);
  assert.equal(event.pending, false);
});

test('the fragments of a response are held and released together', async t => {
  const watch = await openWatch(t);
  const value = 'x'.repeat(150_000);
  for (let key = 0; key < 8; key++) await writer.put(`fragments/${key}`, value);
  await watch.create('fragments/', { range_end: bytes('fragments0'), fragment: true, prev_kv: true });
  const gate = cluster.inject({ key: 'fragments/7', hold: true, times: ALWAYS });
  await writer.delete({ prefix: 'fragments/' });
  const event = await gate.next();
  assert.equal(event.keys.length, 8);
  event.release();
  assert.equal((await watch.next()).fragment, true);
  for (let response = await watch.next(); response.fragment; ) response = await watch.next();
  assert.equal(gate.count, 1);
});

for (const transport of ['gRPC', 'in process']) {
  const createClient = (t: TestContext) => {
    const client = transport === 'gRPC' ? connect({ endpoints: endpoint }) : cluster.client();
    t.after(() => client.close());
    return client;
  };

  test(`${transport}: a held watch falls behind in the store, and loses no event`, async t => {
    const key = `${transport}/behind`;
    const watch = createClient(t).watch(key);
    await watch.created;
    const gate = cluster.inject({ hold: true, times: ALWAYS });
    const revisions: number[] = [];
    for (let put = 0; put < 40; put++) revisions.push((await writer.put(key, 'x'.repeat(50_000))).revision);
    // The member stops at its credit, plus what the host holds before it returns no more: 256 KiB each.
    assert.ok(gate.count > 0 && gate.count <= 12, `${gate.count} responses are held`);
    gate.remove();
    const events = await take(watch[Symbol.asyncIterator](), 40);
    assert.deepEqual(
      events.map(({ revision }) => revision),
      revisions,
    );
  });

  test(`${transport}: a watch gets every event once, in order, despite delays and broken streams`, async t => {
    const key = `${transport}/faults`;
    const watch = createClient(t).watch(key);
    await watch.created;
    const rules = [
      cluster.inject({ method: 'Watch', skip: 2, error: 'disconnect' }),
      cluster.inject({ method: 'Watch', skip: 4, error: 'no-leader' }),
      cluster.inject({ method: 'Watch', delayMs: 2, times: ALWAYS }),
    ];
    const events = watch[Symbol.asyncIterator]();
    for (let put = 0; put < 8; put++) {
      const { revision } = await writer.put(key, '');
      assert.equal((await events.next()).value?.revision, revision);
    }
    assert.deepEqual(
      rules.map(({ count }) => count > 0),
      [true, true, true],
    );
  });

  test(`${transport}: compacted ends a watch with a revision at which the client can read and watch`, async t => {
    const key = `${transport}/compacted`;
    const client = createClient(t);
    const watch = client.watch(key);
    await watch.created;
    cluster.inject({ method: 'Watch', error: 'compacted' });
    const { revision } = await writer.put(key, 'missed');
    const error = await take(watch[Symbol.asyncIterator](), 1).catch((failure: unknown) => failure);
    assert.ok(error instanceof CompactedError);
    assert.equal(error.compactRevision, revision);
    assert.equal((await client.get(key, { revision }))?.value, 'missed');
    const [event] = await take(client.watch(key, { startRevision: revision })[Symbol.asyncIterator](), 1);
    assert.equal(event?.revision, revision);
  });

  test(`${transport}: advance expires a lease whose keep-alives a rule holds, and renews it otherwise`, async t => {
    const lease = await createClient(t).lease({ ttlSeconds: 600 });
    const response = cluster.inject({ method: 'LeaseKeepAlive', hold: true, when: 'after' });
    assert.ok((await cluster.advance({ seconds: 700 })).keptAlive.includes(lease.id));
    response.remove();
    cluster.inject({ method: 'LeaseKeepAlive', hold: true });
    assert.ok((await cluster.advance({ seconds: 700 })).expired.includes(lease.id));
  });
}

test("compacted sends etcd's cancel response and nothing after it, and frees the watcher's id", async t => {
  const watch = await openWatch(t);
  await watch.create('gone', { watch_id: 7 });
  const gate = cluster.inject({ error: 'compacted', hold: true });
  const { revision } = await writer.put('gone', '1');
  const event = await gate.next();
  await writer.put('gone', '2');
  event.release();
  const { header, ...notice } = await watch.next();
  assert.equal(header?.revision, 0n);
  assert.deepEqual(notice, {
    watch_id: 7n,
    created: false,
    canceled: true,
    compact_revision: BigInt(revision),
    cancel_reason: '',
    fragment: false,
    events: [],
  });
  const again = await watch.create('gone', { watch_id: 7 });
  assert.deepEqual([again.created, again.canceled], [true, false]);
  await writer.put('gone', '3');
  assert.deepEqual(await watch.values(1), ['3']);
});

test('compacted cancels a watch from an earlier revision right after its creation, even without events', async t => {
  const { revision } = await writer.put('k', '');
  const watch = await openWatch(t);
  const rule = cluster.inject({ error: 'compacted' });
  await watch.create('quiet');
  assert.equal(rule.count, 0);
  assert.equal((await watch.create('quiet', { start_revision: 1 })).created, true);
  assert.equal((await watch.next()).compact_revision, BigInt(revision));
});

test("invalid-token refuses a watcher with etcd's reason, in the order of the create requests", async t => {
  const watch = await openWatch(t);
  cluster.inject({ key: 'b', error: 'invalid-token' });
  for (const key of ['a', 'b', 'c']) watch.send({ create_request: { key: bytes(key) } });
  const responses = [await watch.next(), await watch.next(), await watch.next()];
  assert.deepEqual(
    responses.map(({ watch_id, created, canceled, cancel_reason }) => [watch_id, created, canceled, cancel_reason]),
    [
      [0n, true, false, ''],
      [-1n, true, true, 'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token'],
      [1n, true, false, ''],
    ],
  );
});

test('a restore cancels a watcher after its held events', async t => {
  const checkpoint = await cluster.checkpoint();
  const watch = await openWatch(t);
  await watch.create('restore');
  const gate = cluster.inject({ hold: true });
  await writer.put('restore', '1');
  const event = await gate.next();
  await checkpoint.restore();
  event.release();
  assert.deepEqual(await watch.values(1), ['1']);
  assert.equal((await watch.next()).compact_revision, BigInt(checkpoint.revision + 1));
  await checkpoint.release();
});

test('a malformed watch or keep-alive request ends its stream as it does without a rule', async t => {
  const client = await connectGrpc(t, endpoint);
  const statuses = async () => {
    const streams = (['Watch', 'LeaseKeepAlive'] as const).map(method => client.stream(findMethod(method).path));
    for (const stream of streams) stream.send(Uint8Array.of(0x0a, 0x7f));
    return await Promise.all(streams.map(({ status }) => status));
  };
  const expected = await statuses();
  cluster.inject({ delayMs: 0, times: ALWAYS });
  assert.deepEqual(await statuses(), expected);
});

async function openKeepAlives(t: TestContext) {
  const stream = (await connectGrpc(t, endpoint)).stream(findMethod('LeaseKeepAlive').path);
  const [first, second] = await Promise.all([1, 2].map(() => writer.leaseGrant({ ttlSeconds: 600 })));
  return {
    stream,
    ids: [first!.id, second!.id] as const,
    renew: (ID: bigint) => stream.send(encode('etcdserverpb.LeaseKeepAliveRequest', { ID })),
    next: async () => decode('etcdserverpb.LeaseKeepAliveResponse', (await stream.next()).value),
  };
}

for (const [when, ttl] of [
  ['before', 0n],
  ['after', 600n],
] as const) {
  test(`keep-alives that are held ${when} their execution keep their order, and the stream ends after them`, async t => {
    const { stream, ids, renew, next } = await openKeepAlives(t);
    renew(ids[0]);
    await next();
    const gate = cluster.inject({ method: 'LeaseKeepAlive', hold: true, when });
    for (const id of ids) renew(id);
    stream.halfClose();
    const renewal = await gate.next();
    assert.deepEqual([renewal.kind, renewal.lease], ['keep-alive', ids[0].toString(16)]);
    await writer.leaseRevoke(ids[0]);
    renewal.release();
    const responses = [await next(), await next()].map(({ ID, TTL }) => [ID, TTL]);
    assert.deepEqual(responses, [
      [ids[0], ttl],
      [ids[1], 600n],
    ]);
    assert.equal((await stream.status).grpcStatus, 0);
  });

  test(`an error ${when} a keep-alive ends the stream`, async t => {
    const { stream, ids, renew } = await openKeepAlives(t);
    cluster.inject({ method: 'LeaseKeepAlive', error: 'timeout', when });
    renew(ids[0]);
    assert.deepEqual(await stream.status, { grpcStatus: 14, grpcMessage: 'etcdserver: request timed out' });
  });
}

test('a member that is killed ends its streams and drops their held events', async t => {
  const watch = await openWatch(t);
  await watch.create('killed');
  const local = cluster.client().watch('killed');
  t.after(() => local.cancel());
  await local.created;
  const gate = cluster.inject({ hold: true, times: 2 });
  const { revision } = await writer.put('killed', '');
  await eventually(
    () => gate.count,
    count => count === 2,
  );
  await cluster.member('m1').kill();
  await eventually(
    () => gate.held.length,
    length => length === 0,
  );
  await cluster.member('m1').start();
  assert.equal((await take(local[Symbol.asyncIterator](), 1))[0]?.revision, revision);
});
