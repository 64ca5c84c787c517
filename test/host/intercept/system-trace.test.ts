import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { connect, type TraceRecord } from 'kvorum';
import { formatTraceRecord } from '../../../src/base/trace-record.js';
import { formatPeerAddress } from '../../../src/host/grpc/call.js';
import { take } from '../../client/targets.js';
import { startTestCluster } from '../../support/cluster.js';
import { bytes, connectGrpc, findMethod, gatewayCaller, grpcCaller, startSharedCluster } from './support.js';

const cluster = await startSharedCluster();
const endpoint = cluster.endpoints[0]!;
const client = cluster.client();

/** Formats a record without the parts that vary. */
const format = (record: TraceRecord): string =>
  formatTraceRecord({ ...record, durationMs: 0 }, record.startMs)
    .replace(/^0.000 s | 0.0 ms/g, '')
    .replace(/^127\.0\.0\.1:\d+/, 'ADDRESS');

test('a trace records the requests of every transport, with their outcome and the rule that fired', async t => {
  const worker = await cluster.proxy('worker');
  t.after(() => worker.close());
  const remote = await grpcCaller(t, worker.endpoints[0]!);
  const beganMs = Date.now();
  const trace = cluster.trace({ prefix: 'jobs/' });
  const { revision } = await client.put('jobs/1', 'ready');
  await client.put('other', '');
  const rule = cluster.inject({ error: 'timeout', when: 'after' });
  await remote('Put', { key: bytes('jobs/2') });
  await gatewayCaller(endpoint)('Range', { key: bytes('jobs/'), range_end: bytes('jobs0'), revision: 1e9 });
  await client.txn({ compare: [{ key: 'a', version: 1 }], failure: [{ txn: { success: [{ delete: 'jobs/1' }] } }] });
  const records = trace.stop();
  assert.deepEqual(records.map(format), [
    `m1 Put jobs/1 rev ${revision}`,
    `ADDRESS worker m1 Put jobs/2 rev ${revision + 2} etcdserver: request timed out [rule ${rule.id}: timeout after]`,
    'ADDRESS m1 Range jobs/* etcdserver: mvcc: required revision is a future revision',
    `m1 Txn compare a, delete jobs/1 else rev ${revision + 3}`,
  ]);
  const { startMs, durationMs, client: address, responseBytes, ...failed } = records[1]!;
  assert.match(address ?? '', /^127\.0\.0\.1:\d+$/);
  assert.ok(startMs >= beganMs - 1 && startMs <= Date.now() && durationMs > 0 && Number(responseBytes) > 0);
  assert.deepEqual(failed, {
    kind: 'request',
    method: 'Put',
    key: 'jobs/2',
    keys: [{ operation: 'put', key: bytes('jobs/2'), rangeEnd: bytes('') }],
    lease: undefined,
    clientName: undefined,
    proxy: 'worker',
    user: undefined,
    member: 'm1',
    code: 14,
    error: 'etcdserver: request timed out',
    revision: revision + 2,
    succeeded: undefined,
    limit: undefined,
    sortBy: undefined,
    descending: undefined,
    requestBytes: 8,
    keysRead: undefined,
    keysReturned: undefined,
    rule: rule.id,
    fault: 'timeout after',
  });
  await client.put('jobs/3', '');
  assert.deepEqual(trace.stop(), []);
});

test("a record has the address of the client's own socket, also behind a proxy", async t => {
  const worker = await cluster.proxy('addressed');
  t.after(() => worker.close());
  const trace = cluster.trace({ method: 'Put' });
  const expected: (string | undefined)[] = [];
  for (const url of [endpoint, worker.endpoints[0]!, worker.endpoints[0]!]) {
    const session = connectHttp2(url);
    t.after(() => session.destroy());
    const put = session.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.KV/Put',
      'content-type': 'application/grpc',
    });
    // A gRPC frame with a PutRequest for the key `k`.
    await once(put.end(Uint8Array.of(0, 0, 0, 0, 3, 0x0a, 1, 0x6b)).resume(), 'end');
    const post = request(`${url}/v3/kv/put`, { method: 'POST', agent: false }).end('{"key":"aw=="}');
    const [response] = (await once(post, 'response')) as [IncomingMessage];
    expected.push(`127.0.0.1:${session.socket.localPort}`, `127.0.0.1:${response.socket.localPort}`);
    await once(response.resume(), 'end');
  }
  await client.put('k', '');
  assert.deepEqual(
    trace.stop().map(record => record.client),
    [...expected, undefined],
  );
});

test('formatPeerAddress puts an IPv6 address in brackets, and names a unix socket', () => {
  const peers = [
    { address: '::1', port: 5 },
    { address: '', port: 0 },
  ];
  assert.deepEqual(peers.map(formatPeerAddress), ['[::1]:5', 'unix']);
});

test('watch events and keep-alives are recorded on request, and a compacted watch always', async () => {
  const [plain, full] = [cluster.trace(), cluster.trace({ watchEvents: true, keepAlives: true })];
  const writer = cluster.host.client();
  using watch = client.watch({ prefix: 'w/' });
  await watch.created;
  const { revision } = await writer.txn({
    success: [
      { put: 'w/1', value: '' },
      { put: 'w/2', value: '' },
    ],
  });
  const events = watch[Symbol.asyncIterator]();
  await take(events, 2);
  const rule = cluster.inject({ error: 'compacted' });
  await writer.delete('w/1');
  await assert.rejects(events.next());
  const created = `m1 Watch w/* rev ${revision - 1}`;
  const error = 'etcdserver: mvcc: required revision has been compacted';
  const compacted = `m1 Watch event delete w/1 ${error} [rule ${rule.id}: compacted]`;
  const delivered = [1, 2].map(key => `m1 Watch event put w/${key} rev ${revision}`);
  assert.deepEqual(plain.read().map(format), [created, compacted]);
  assert.deepEqual(full.read().map(format), [created, ...delivered, compacted]);

  await using lease = await client.lease({ ttlSeconds: 600 });
  const records = await take(full[Symbol.asyncIterator](), 2);
  const id = lease.id.toString(16);
  assert.deepEqual(
    records.map(({ method, lease }) => `${method} ${lease}`),
    [`LeaseGrant ${id}`, `LeaseKeepAlive ${id}`],
  );
  assert.equal(plain.stop().length, 1);
  full.stop();
});

test('for await waits for records, ends at stop, and stops the trace when it is left', async () => {
  const [stopped, left] = [cluster.trace(), cluster.trace()];
  const keys: unknown[] = [];
  const reading = (async () => {
    for await (const { key } of stopped) keys.push(key);
  })();
  await client.put('a', '');
  for await (const _ of left) break;
  await client.put('b', '');
  keys.push(...stopped.stop().map(({ key }) => key));
  await reading;
  assert.deepEqual([keys, left.read()], [['a', 'b'], []]);
});

test('a trace keeps the newest records and counts the others, by number and by the size of the keys', async () => {
  const [short, long] = [cluster.trace({ limit: 3 }), cluster.trace({ prefix: 'long' })];
  await Promise.all(Array.from({ length: 20 }, (_, key) => client.get(`${key}`)));
  assert.deepEqual([short.stop().map(({ key }) => key), short.dropped], [['17', '18', '19'], 17]);
  for (let get = 0; get < 18; get++) await client.get('long'.padEnd(1024 * 1024));
  assert.deepEqual([long.stop().length, long.dropped], [15, 3]);
});

test('pending lists a held request until it has finished', async () => {
  using trace = cluster.trace();
  const gate = cluster.inject({ hold: true });
  const put = client.put('waiting', '');
  assert.match(
    formatTraceRecord(trace.pending()[0]!),
    /^\d\d:\d\d:\d\d\.\d{3} m1 Put waiting .* no response yet \[rule \d+: hold\]$/,
  );
  gate.remove();
  await put;
  assert.deepEqual([trace.pending(), trace.read().length], [[], 1]);
});

test('control characters and invalid UTF-8 in keys are escaped, and a line stays short', async () => {
  const trace = cluster.trace();
  await client.get('a\n\x1b[2J\u202eb');
  await client.getAll({ from: Uint8Array.of(0xff), to: Uint8Array.of(0xff, 0x0a) });
  await client.txn({ success: Array.from({ length: 100 }, () => ({ get: 'k'.repeat(1_000) })) });
  const [control, invalid, long] = trace.stop();
  assert.equal(control?.key, 'a\\n\\x1b[2J\\u202eb');
  assert.match(format(invalid!), /^m1 Range \\xff\.\.\\xff\\n \(0 keys/);
  assert.match(format({ ...control!, user: 'u\r' }), /^u\\r@m1 /);
  assert.ok(format(long!).length < 600 && format(long!).includes('96 more'));
});

test('a malformed request gets the same error with a trace as without', async t => {
  const remote = await connectGrpc(t, endpoint);
  const send = async () => {
    const methods = ['Put', 'Txn', 'LeaseRevoke', 'Lock', 'Resign', 'RangeStream'] as const;
    const results = await Promise.all(
      methods.map(name => remote.unary(findMethod(name).path, Uint8Array.of(0x0a, 0x7f))),
    );
    results.push(await remote.raw(findMethod('Put').path, new Uint8Array()));
    results.push(await remote.raw(findMethod('Put').path, new Uint8Array(10)));
    return results.map(({ grpcStatus, grpcMessage }) => [grpcStatus, grpcMessage]);
  };
  const expected = await send();
  using trace = cluster.trace();
  assert.deepEqual(await send(), expected);
  assert.deepEqual(trace.pending(), []);
});

test('a record names the user of an earlier login, and has no password, token or value', async t => {
  const secured = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const admin = secured.client();
  const trace = secured.trace();
  await admin.user.add('root', 'secret-password');
  await admin.user.grantRole('root', 'root');
  await admin.auth.enable();
  const token = await admin.auth.authenticate('root', 'secret-password');
  const records = trace.stop();
  using remote = connect({ endpoints: secured.endpoints, username: 'root', password: 'secret-password' });
  await remote.get('k');

  const later = secured.trace();
  await remote.put('k', 'secret-value');
  const raw = await connectGrpc(t, secured.endpoints[0]!);
  for (const each of [token, 'secret-token']) {
    await raw.unary(findMethod('UserList').path, new Uint8Array(), { metadata: { token: each } });
  }
  records.push(...later.stop());
  assert.deepEqual(
    records.slice(3).map(({ method, user, code }) => [method, user, code]),
    [
      ['Authenticate', undefined, 0],
      ['Put', 'root', 0],
      ['UserList', 'root', 0],
      ['UserList', undefined, 16],
    ],
  );
  assert.doesNotMatch(inspect(records, { depth: null }), new RegExp(`secret|${token}`));
  // A view of the request would keep its value reachable.
  assert.equal(records[4]?.keys[0]?.key.buffer.byteLength, 1);
});

test('a record has the limit, sort and sizes of a range, also of a transaction, a stream or a large response', async () => {
  for (const id of [1, 2, 3]) await client.put(`sized/${id}`, 'x'.repeat(1_000_000));
  const range = { prefix: 'sized/' };
  const trace = cluster.trace(range);
  await client.getAll(range, { limit: 1, sortBy: 'modRevision', descending: true });
  await client.txn({ success: [{ get: 'sized/1' }, { get: range, limit: 2 }] });
  await client.getAll(range);
  for await (const _ of client.stream(range));
  const records = trace.stop();
  assert.deepEqual(
    records.map(({ method, limit, sortBy, descending, keysRead, keysReturned, responseBytes = 0 }) => [
      method,
      limit,
      sortBy,
      descending,
      keysRead,
      keysReturned,
      Math.floor(responseBytes / 1e6),
    ]),
    [
      ['Range', 1, 'modRevision', true, 3, 1, 1],
      ['Txn', 2, undefined, undefined, 4, 3, 3],
      ['Range', undefined, undefined, undefined, 3, 3, 3],
      ['RangeStream', undefined, undefined, undefined, 3, 3, 3],
    ],
  );
  assert.match(format(records[0]!), / sized\/\* limit 1 by modRevision descending \(1 of 3 keys, 1,000,\d+ bytes\) /);
});

test('a trace of failures has a canceled put, but not the canceled renewal of a released lease', async () => {
  const all = cluster.trace({ keepAlives: true });
  const failures = cluster.trace({ failuresOnly: true });
  const gate = cluster.inject({ method: ['LeaseKeepAlive', 'Put'], hold: true, times: 2 });
  const lease = await client.lease({ ttlSeconds: 600 });
  await gate.next();
  lease.release();
  const abort = new AbortController();
  const put = client.put('canceled', '', { signal: abort.signal });
  await gate.next();
  abort.abort();
  await assert.rejects(put);
  const records = await take(all[Symbol.asyncIterator](), 3);
  all.stop();
  assert.deepEqual(records.map(({ method, error }) => [method, error]).sort(), [
    ['LeaseGrant', undefined],
    ['LeaseKeepAlive', 'context canceled'],
    ['Put', 'context canceled'],
  ]);
  assert.deepEqual(
    failures.stop().map(({ method }) => method),
    ['Put'],
  );
});

test('a lease that is disposed after its revocation is not revoked again', async () => {
  using trace = cluster.trace({ method: 'LeaseRevoke' });
  {
    await using lease = await client.lease({ ttlSeconds: 600 });
    await lease.revoke();
  }
  assert.deepEqual(
    trace.read().map(({ code }) => code),
    [0],
  );
});

test('a record has the escaped name of its client', async () => {
  using trace = cluster.trace();
  using named = connect({ endpoints: endpoint, name: '旗\x1b[2J' });
  await named.get('a');
  await named.watch('a').created;
  const records = trace.read();
  assert.deepEqual(
    records.map(({ clientName }) => clientName),
    ['旗\\x1b[2J', '旗\\x1b[2J'],
  );
  assert.match(format(records[0]!), /^旗\\x1b\[2J 127\.0\.0\.1:\d+ m1 Range a /);
});

test('a request succeeds whatever its name metadata has, and its record has at most 128 bytes of that', async t => {
  const session = connectHttp2(endpoint);
  t.after(() => session.destroy());
  for (const [value, expected] of [
    [btoa('a'.repeat(128)), 'a'.repeat(128)],
    [btoa('a'.repeat(5_000)), 'a'.repeat(128)],
    [btoa('\xff\n'), '\\xff\\n'],
    ['not base64!', undefined],
    ['', undefined],
  ]) {
    using trace = cluster.trace();
    const headers = { ':method': 'POST', ':path': findMethod('Status').path, 'content-type': 'application/grpc' };
    const call = session.request({ ...headers, te: 'trailers', 'kvorum-client-name-bin': value });
    await once(call.end(Buffer.alloc(5)).resume(), 'close');
    assert.deepEqual(
      trace.read().map(({ code, clientName }) => [code, clientName]),
      [[0, expected]],
    );
  }
});

test("a keep-alive that a revocation overtakes fails only if the revocation is another client's", async () => {
  using holder = connect({ endpoints: endpoint });
  using other = connect({ endpoints: endpoint });
  for (const [revoker, error] of [
    [holder, undefined],
    [other, 'etcdserver: requested lease not found'],
  ] as const) {
    using trace = cluster.trace({ method: 'LeaseKeepAlive' });
    using gate = cluster.inject({ method: 'LeaseKeepAlive', hold: true });
    const lease = await holder.lease({ ttlSeconds: 600 });
    const renewal = await gate.next();
    await revoker.leaseRevoke(lease);
    renewal.release();
    const [record] = await take(trace[Symbol.asyncIterator](), 1);
    assert.equal(record?.error, error);
    if (!lease.lost.aborted) await once(lease.lost, 'abort');
  }
});
