/** Rules on unary requests and server streams, over every transport. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ClosedError, connect, GrpcCode, type InjectedError, type RequestMethod, type RuleOptions } from 'kvorum';
import { createClient } from '../../../src/lab/requester.js';
import { startTestCluster } from '../../support/cluster.js';
import { eventually } from '../../support/wait.js';
import { bytes, type Caller, gatewayCaller, grpcCaller, localCaller, OK, startSharedCluster } from './support.js';

const cluster = await startSharedCluster();
const endpoint = cluster.endpoints[0]!;
/** Bypasses the rules. */
const observer = cluster.host.client();
const TIMEOUT = { code: 14, text: 'etcdserver: request timed out' };
const ENDED = { code: 'KVORUM_RULE_ENDED' };

const TRANSPORTS: Record<string, (t: TestContext) => Caller | Promise<Caller>> = {
  gRPC: t => grpcCaller(t, endpoint),
  gateway: () => gatewayCaller(endpoint),
  'in process': () => localCaller(cluster),
};

const versionOf = async (key: string): Promise<number> => (await observer.get(key))?.version ?? 0;

for (const [transport, createCaller] of Object.entries(TRANSPORTS)) {
  test(`${transport}: each error has etcd's code and text, and the request is not executed`, async t => {
    const call = await createCaller(t);
    const key = bytes(`${transport}/errors`);
    const cases: [InjectedError, RequestMethod, number, string][] = [
      ['timeout', 'Put', 14, 'etcdserver: request timed out'],
      ['leader-changed', 'Range', 14, 'etcdserver: leader changed'],
      ['no-leader', 'Put', 14, 'etcdserver: no leader'],
      ['too-many-requests', 'Put', 2, 'etcdserver: too many requests'],
      ['no-space', 'Put', 8, 'etcdserver: mvcc: database space exceeded'],
      ['invalid-token', 'Put', 16, 'etcdserver: invalid auth token'],
      ['compacted', 'Range', 11, 'etcdserver: mvcc: required revision has been compacted'],
    ];
    for (const [error, method, code, text] of cases) {
      const rule = cluster.inject({ method, key, error, times: Number.POSITIVE_INFINITY });
      assert.deepEqual(await call(method, { key, revision: 1 }), { code, text });
      rule.remove();
    }
    assert.equal(await versionOf(`${transport}/errors`), 0);
    assert.deepEqual(await call('Put', { key }), OK);
  });

  test(`${transport}: with when: 'after', the write is applied by the time the rule has triggered`, async t => {
    const call = await createCaller(t);
    const key = `${transport}/after`;
    const rule = cluster.inject({ key, error: 'timeout', when: 'after' });
    const outcome = call('Put', { key: bytes(key) });
    await rule.triggered;
    assert.equal(await versionOf(key), 1);
    assert.deepEqual(await outcome, TIMEOUT);
    assert.deepEqual([rule.count, rule.active, cluster.rules], [1, false, []]);
  });

  test(`${transport}: a held request waits for its release, so another write can come first`, async t => {
    const call = await createCaller(t);
    const key = `${transport}/held`;
    const gate = cluster.inject({ method: 'Put', key, hold: true });
    const outcome = call('Put', { key: bytes(key), value: bytes('held') });
    const request = await gate.next();
    assert.deepEqual([request.method, request.key, request.member, request.pending], ['Put', key, 'm1', true]);
    assert.deepEqual(await call('Put', { key: bytes(key), value: bytes('first') }), OK);
    assert.deepEqual([gate.held, cluster.rules], [[request], [gate]]);
    request.release();
    request.release();
    assert.deepEqual(await outcome, OK);
    const stored = await observer.get(key);
    assert.deepEqual([stored?.value, stored?.version, cluster.rules], ['held', 2, []]);
  });

  test(`${transport}: a held request whose deadline passes is never executed`, async t => {
    const call = await createCaller(t);
    const key = `${transport}/deadline`;
    const gate = cluster.inject({ key, hold: true, times: Number.POSITIVE_INFINITY });
    // A request over a socket has to arrive before its deadline, also on a busy machine.
    const timeoutMs = transport === 'in process' ? 20 : 2_000;
    assert.equal((await call('Put', { key: bytes(key) }, timeoutMs)).code, GrpcCode.DeadlineExceeded);
    assert.equal(gate.count, 1);
    const request = await gate.next();
    await eventually(
      () => gate.held.length,
      length => length === 0,
    );
    assert.equal(request.pending, false);
    request.release();
    assert.equal(await versionOf(key), 0);
  });

  test(`${transport}: disconnect breaks the call, before or after its execution`, async t => {
    const key = `${transport}/disconnect`;
    for (const [when, version] of [
      ['before', 0],
      ['after', 1],
    ] as const) {
      const call = await createCaller(t);
      cluster.inject({ key, error: 'disconnect', when });
      const outcome = call('Put', { key: bytes(key) });
      if (transport === 'in process') assert.equal((await outcome).code, GrpcCode.Unavailable);
      else await assert.rejects(outcome);
      assert.equal(await versionOf(key), version);
    }
  });
}

test('disconnect also ends the other calls of the connection, and no other connection', async t => {
  const [first, second] = [await grpcCaller(t, endpoint), await grpcCaller(t, endpoint)];
  const gate = cluster.inject({ key: 'sibling', hold: true });
  const sibling = assert.rejects(first('Put', { key: bytes('sibling') }));
  await gate.next();
  cluster.inject({ error: 'disconnect' });
  await assert.rejects(first('Put', { key: bytes('k') }));
  await sibling;
  assert.deepEqual(await second('Put', { key: bytes('k') }), OK);
});

test('the oldest rule that neither skips a request nor is used up fires, and later rules do not see it', async () => {
  const call = localCaller(cluster);
  const first = cluster.inject({ skip: 1, times: 2, error: 'timeout' });
  const second = cluster.inject({ skip: 1, error: 'no-space' });
  const codes: number[] = [];
  for (let put = 0; put < 5; put++) codes.push((await call('Put', { key: bytes('order') })).code);
  assert.deepEqual(codes, [0, 14, 14, 8, 0]);
  assert.deepEqual([first.count, second.count], [2, 1]);
});

test("a rule with when: 'after' fires exactly `times` times on concurrent requests, and not on failed ones", async () => {
  const call = localCaller(cluster);
  const rule = cluster.inject({ method: ['Put', 'Txn'], error: 'timeout', when: 'after', times: 2 });
  assert.equal((await call('Put', { key: bytes('k'), lease: 404 })).code, GrpcCode.NotFound);
  assert.equal(rule.count, 0);
  const outcomes = await Promise.all([1, 2, 3, 4].map(() => call('Put', { key: bytes('concurrent') })));
  assert.deepEqual(outcomes, [TIMEOUT, TIMEOUT, OK, OK]);
  assert.equal(await versionOf('concurrent'), 4);
});

test("hold with when: 'after' returns the response from before a later write", async () => {
  const client = cluster.client();
  await client.put('stale', 'old');
  const gate = cluster.inject({ method: 'Range', hold: true, when: 'after' });
  const read = client.get('stale');
  const request = await gate.next();
  await client.put('stale', 'new');
  request.release();
  assert.equal((await read)?.value, 'old');
});

test('a delay ends by itself, also under fake timers, and an error follows it', async t => {
  t.mock.timers.enable();
  const call = localCaller(cluster);
  cluster.inject({ delayMs: 5 });
  cluster.inject({ delayMs: 5, error: 'timeout', when: 'after' });
  assert.deepEqual(await call('Put', { key: bytes('delay') }), OK);
  assert.deepEqual(await call('Put', { key: bytes('delay') }), TIMEOUT);
  assert.equal(await versionOf('delay'), 2);
});

test('remove and heal let held and delayed requests continue, and reject what waits for the rule', async () => {
  const client = cluster.client();
  for (const end of [() => cluster.heal(), () => cluster.rules.map(rule => rule.remove())]) {
    const gate = cluster.inject({ key: 'end/held', hold: true, times: 2 });
    const delay = cluster.inject({ key: 'end/delayed', delayMs: 3_600_000 });
    const unused = cluster.inject({ key: 'end/unused', hold: true });
    const puts = [client.put('end/held', ''), client.put('end/delayed', '')];
    await Promise.all([gate.next(), delay.triggered]);
    const [next, triggered] = [gate.next(), unused.triggered];
    // Nothing awaits this one, and its rejection must not be reported.
    void unused.next();
    end();
    await Promise.all(puts);
    await assert.rejects(next, ENDED);
    await assert.rejects(triggered, ENDED);
    assert.deepEqual(cluster.rules, []);
  }
});

test('an in-process retry loop yields to the event loop, so the rule can be removed', async () => {
  const call = localCaller(cluster);
  const rule = cluster.inject({ error: 'no-leader', times: 10_000 });
  setImmediate(() => rule.remove());
  // The rule's `times` bounds this loop, which must not pause.
  let code = -1;
  while (code !== 0) ({ code } = await call('Put', { key: bytes('k') }));
  assert.ok(rule.count > 0 && rule.count < 10_000, `${rule.count} calls failed`);
});

test('next rejects when the rule is used up or does not hold', async () => {
  const gate = cluster.inject({ hold: true });
  const [first, second] = [gate.next(), gate.next()];
  const put = cluster.client().put('k', '');
  (await first).release();
  await put;
  await assert.rejects(second, ENDED);
  await assert.rejects(cluster.inject({ delayMs: 1 }).next(), { code: 'KVORUM_INVALID_OPTION' });
});

test('a held request is dropped when its signal is aborted or its client is closed', async () => {
  const client = cluster.client();
  const gate = cluster.inject({ hold: true, times: 2 });
  const controller = new AbortController();
  const [aborted, closed] = [client.put('dropped', '', { signal: controller.signal }), client.put('dropped', '')];
  controller.abort(new Error('given up'));
  await assert.rejects(aborted, /given up/);
  client.close();
  await assert.rejects(closed, ClosedError);
  assert.deepEqual([gate.count, gate.held], [2, []]);
  cluster.heal();
  assert.equal(await versionOf('dropped'), 0);
});

test('a held request survives a restore, and is executed on the restored state', async () => {
  const checkpoint = await cluster.checkpoint();
  await observer.put('restored', '');
  const gate = cluster.inject({ hold: true });
  const put = cluster.client().put('restored', '');
  const request = await gate.next();
  await checkpoint.restore();
  request.release();
  assert.equal((await put).revision, checkpoint.revision + 1);
  await checkpoint.release();
});

test('an error matches only the requests that etcd can fail with it', async () => {
  const call = localCaller(cluster);
  const key = bytes('k');
  const [get, put, del] = [{ request_range: { key } }, { request_put: { key } }, { request_delete_range: { key } }];
  const nested = (op: object) => ({ failure: [{ request_txn: { success: [op] } }] });
  const cases: [RuleOptions, RequestMethod, object, boolean][] = [
    [{ error: 'no-space' }, 'Range', { key }, false],
    [{ error: 'no-space' }, 'Txn', nested(del), false],
    [{ error: 'no-space' }, 'Txn', nested(put), true],
    [{ error: 'too-many-requests' }, 'Txn', nested(get), false],
    [{ error: 'leader-changed' }, 'Txn', nested(get), true],
    [{ error: 'leader-changed' }, 'Txn', { success: [get, put] }, false],
    [{ error: 'timeout' }, 'Range', { key, serializable: true }, false],
    [{ error: 'timeout' }, 'Status', {}, false],
    [{ error: 'compacted' }, 'Range', { key }, false],
    [{ error: 'compacted' }, 'Txn', nested({ request_range: { key, revision: 1 } }), true],
    [{ error: 'timeout', key: 'k' }, 'Txn', nested(put), true],
    [{ error: 'timeout', key: 'c' }, 'Txn', { compare: [{ key: bytes('c') }], success: [put] }, true],
    [{ error: 'timeout', key: 'm' }, 'Range', { key, range_end: bytes('n') }, true],
    [{ error: 'timeout', prefix: 'n' }, 'Range', { key, range_end: bytes('n') }, false],
    [{ error: 'timeout', prefix: '' }, 'LeaseGrant', { TTL: 60 }, false],
  ];
  for (const [options, method, request, fires] of cases) {
    using rule = cluster.inject(options);
    await call(method, request);
    assert.equal(rule.count, Number(fires), JSON.stringify([options, method]));
  }
});

test('a proxy matcher selects the clients of that proxy, on every transport', async t => {
  const worker = await cluster.proxy('worker');
  t.after(() => worker.close());
  assert.throws(() => cluster.inject({ proxy: 'wroker', hold: true }), { code: 'KVORUM_UNKNOWN_PROXY' });
  const rule = cluster.inject({ proxy: worker, error: 'timeout', times: 3 });
  const put = { key: bytes('k') };
  for (const createCaller of Object.values(TRANSPORTS)) assert.deepEqual(await (await createCaller(t))('Put', put), OK);
  const proxied = await grpcCaller(t, worker.endpoints[0]!);
  assert.deepEqual(await proxied('Put', put), TIMEOUT);
  assert.deepEqual(await gatewayCaller(worker.endpoints[0]!)('Put', put), TIMEOUT);
  await assert.rejects(worker.client().put('k', ''), { message: TIMEOUT.text });
  assert.deepEqual([rule.count, rule.options.proxy], [3, 'worker']);
  cluster.inject({ proxy: 'worker', error: 'disconnect' });
  await assert.rejects(proxied('Put', put));
});

test("the inner requests of the host's services, and kvorum's own, are neither matched nor traced", async t => {
  const call = await grpcCaller(t, endpoint);
  const client = connect({ endpoints: endpoint });
  t.after(() => client.close());
  const rule = cluster.inject({ method: ['Range', 'Txn', 'LeaseGrant', 'MemberList', 'HashKV'], error: 'no-leader' });
  const trace = cluster.trace({ watchEvents: true, keepAlives: true });
  assert.deepEqual(await call('Lock', { name: bytes('inner') }), OK);
  for await (const _ of client.stream({ prefix: 'inner' }));
  for await (const _ of cluster.client().snapshot());
  assert.equal((await fetch(`${endpoint}/health`)).status, 200);
  await cluster.host.requests.hashes();
  await (await createClient(cluster.host, undefined)).get('k');
  assert.equal(rule.count, 0);
  assert.deepEqual(
    trace.stop().map(({ method, key, code }) => [method, key, code]),
    [
      ['Lock', 'inner/', 0],
      ['RangeStream', 'inner', 0],
      ['Snapshot', undefined, 0],
    ],
  );
});

test('a rule matches a lock by its name, and its error has code Unknown, as in etcd', async t => {
  const call = await grpcCaller(t, endpoint);
  cluster.inject({ key: 'mutex', error: 'timeout' });
  assert.deepEqual(await call('Lock', { name: bytes('mutex') }), { ...TIMEOUT, code: GrpcCode.Unknown });
});

test('a range stream can be held, and failed', async () => {
  const client = cluster.client();
  await client.put('stream/a', '');
  const gate = cluster.inject({ method: 'RangeStream', hold: true });
  const first = client.stream({ prefix: 'stream/' }).next();
  (await gate.next()).release();
  assert.equal((await first).value?.key, 'stream/a');
  cluster.inject({ method: 'RangeStream', error: 'invalid-token' });
  await assert.rejects(client.stream({ prefix: 'stream/' }).next(), { code: GrpcCode.Unauthenticated });
});

test('the gRPC metrics count an injected error as the status that the client received', async t => {
  const read = async (): Promise<number> => {
    const lines = (await (await fetch(`${endpoint}/metrics`)).text()).split('\n');
    const line = lines.find(each => /^grpc_server_handled_total.*"ResourceExhausted".*"Put"/.test(each));
    return Number(line?.split(' ').at(-1) ?? 0);
  };
  const before = await read();
  cluster.inject({ error: 'no-space', times: 2 });
  for (const call of [await grpcCaller(t, endpoint), gatewayCaller(endpoint)]) await call('Put', { key: bytes('k') });
  assert.equal(await read(), before + 2);
});

test('closing a cluster ends held requests, waits for rules, and traces', async t => {
  const closing = await startTestCluster(t, { members: 1 });
  const remote = await grpcCaller(t, closing.endpoints[0]!);
  const gate = closing.inject({ hold: true, times: Number.POSITIVE_INFINITY });
  const trace = closing.trace();
  const local = assert.rejects(closing.client().put('k', ''), ClosedError);
  const outcome = remote('Put', { key: bytes('k') });
  const requests = [await gate.next(), await gate.next()];
  const next = gate.next();
  await closing.close();
  await local;
  assert.deepEqual(await outcome, { code: 14, text: 'etcdserver: server stopped' });
  await assert.rejects(next, ENDED);
  for (const request of requests) request.release();
  const codes: number[] = [];
  for await (const { code } of trace) codes.push(code);
  assert.deepEqual(codes, [14, 14]);
  assert.throws(() => closing.inject({ hold: true }), { code: 'KVORUM_CLUSTER_CLOSED' });
});
