import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { type Channel, createClient, type EtcdClient, EtcdError } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { GrpcCode } from '../../src/wire/errors.js';

/** Returns a client that counts its calls and fails each of them. */
function createOfflineClient() {
  let sent = 0;
  const channel: Channel = {
    unary: () => {
      sent += 1;
      return Promise.reject(new EtcdError(GrpcCode.Unavailable, 'sent'));
    },
    stream: () => assert.fail('a stream was opened'),
  };
  return { client: createClient(channel), sent: () => sent };
}

/** Bypasses the type checker, to pass values that a JavaScript caller could pass. */
function untyped(value: unknown): never {
  return value as never;
}

const ARGUMENT = 'KVORUM_INVALID_ARGUMENT';
const OPTION = 'KVORUM_INVALID_OPTION';
const promise = untyped(Promise.resolve('a'));
const { signal } = new AbortController();

/** The expected code, the names and the advice that the message must mention in this order, and the call. */
type InvalidCall = readonly [code: string, mentions: string, run: (client: EtcdClient) => unknown];

const INVALID_CALLS: Readonly<Record<string, readonly InvalidCall[]>> = {
  'keys and values of the wrong type': [
    [ARGUMENT, 'key', client => client.put(untyped(undefined), 'v')],
    [ARGUMENT, 'value String()', client => client.put('port', untyped(8080))],
    [ARGUMENT, 'value JSON.stringify()', client => client.put('k', untyped({ a: 1 }))],
    [ARGUMENT, 'value JSON.stringify()', client => client.put('k', untyped([1, 2]))],
    [ARGUMENT, 'value wrap', client => client.put('k', untyped(runInNewContext('new ArrayBuffer(2)')))],
    [ARGUMENT, 'value null', client => client.put('k', untyped(null))],
    [ARGUMENT, 'key String()', client => client.get(untyped(5))],
    [ARGUMENT, 'name', client => client.lock(untyped(undefined))],
    [ARGUMENT, 'name', client => client.election(untyped(7))],
    [ARGUMENT, 'value Date', client => client.election('e').campaign(untyped(new Date()))],
    [ARGUMENT, 'name', client => client.user.get(untyped(undefined))],
    [ARGUMENT, 'password String()', client => client.user.add('ann', untyped(1234))],
    [ARGUMENT, 'role', client => client.user.grantRole('ann', untyped({ name: 'r' }))],
    [ARGUMENT, 'type readwrite', client => client.role.grantPermission('r', 'k', untyped('rw'))],
    [ARGUMENT, 'peerUrls array', client => client.memberAdd(untyped('http://a:2380'))],
  ],
  'invalid ranges': [
    [ARGUMENT, 'key getAll()', client => client.get(untyped({ prefix: 'a/' }))],
    [ARGUMENT, 'range.prefix', client => client.delete(untyped({ prefix: undefined }))],
    [ARGUMENT, 'range.from', client => client.delete(untyped({ to: 'b' }))],
    [ARGUMENT, 'range prefix from', client => client.delete(untyped({ prefix: 'a', from: 'b' }))],
    [ARGUMENT, 'until from to', client => client.delete(untyped({ from: 'a', until: 'b' }))],
    [ARGUMENT, 'prefx prefix?', client => client.watch(untyped({ prefx: 'a' }))],
    [ARGUMENT, 'range array', client => client.getAll(untyped(['a', 'b']))],
  ],
  'a missing await': [
    [ARGUMENT, 'key await', client => client.get(promise)],
    [ARGUMENT, 'value await', client => client.put('k', promise)],
    [ARGUMENT, 'range await', client => client.delete(promise)],
    [ARGUMENT, 'range.prefix await', client => client.watch({ prefix: promise })],
    [ARGUMENT, 'lease await', client => client.leaseRevoke(promise)],
    [ARGUMENT, 'revision await', client => client.compact(promise)],
    [ARGUMENT, 'transaction await', client => client.txn(promise)],
    [ARGUMENT, 'compare[0] modRevision await', client => client.txn({ compare: [{ key: 'a', modRevision: promise }] })],
    [OPTION, 'lease await', client => client.put('k', 'v', { lease: promise })],
    [OPTION, 'lease await', client => client.lock('k', { lease: promise })],
    [OPTION, 'options await', client => client.put('k', 'v', promise)],
    [OPTION, 'startRevision await', client => client.watch('k', { startRevision: promise })],
  ],
  'invalid numbers': [
    ...[Number.NaN, -1, 1.5, '5', 5n].map(untyped).flatMap((value): InvalidCall[] => [
      [OPTION, 'ttlSeconds', client => client.lease({ ttlSeconds: value })],
      [OPTION, 'ttlSeconds', client => client.lock('k', { ttlSeconds: value })],
      [OPTION, 'revision', client => client.get('k', { revision: value })],
      [OPTION, 'limit', client => client.getAll('k', { limit: value })],
      [OPTION, 'limit', client => client.stream('k', { limit: value }).next()],
      [OPTION, 'startRevision', client => client.watch('k', { startRevision: value })],
      [OPTION, 'success[0] minModRevision', client => client.txn({ success: [{ get: 'k', minModRevision: value }] })],
    ]),
    [OPTION, 'ttlSeconds Infinity', client => client.leaseGrant({ ttlSeconds: Number.POSITIVE_INFINITY })],
    [OPTION, 'revision Number()', client => client.get('k', { revision: untyped(5n) })],
    [OPTION, 'timeoutMs NaN', client => client.status({ timeoutMs: Number.NaN })],
    [OPTION, 'timeoutMs', client => client.snapshot({ timeoutMs: untyped('5s') }).next()],
    [ARGUMENT, 'revision', client => client.compact(untyped(undefined))],
    [ARGUMENT, 'revision', client => client.compact(untyped(5n))],
  ],
  'invalid ids': [
    [OPTION, 'lease bigint', client => client.put('k', 'v', { lease: untyped(5) })],
    [OPTION, 'id 64', client => client.leaseGrant({ ttlSeconds: 5, id: 2n ** 64n })],
    [ARGUMENT, 'lease BigInt()', client => client.leaseTimeToLive(untyped('123'))],
    [ARGUMENT, 'id bigint', client => client.memberRemove(untyped('m2'))],
    [ARGUMENT, 'id bigint', client => client.memberUpdate(untyped(5), ['http://a:2380'])],
    [ARGUMENT, 'id property', client => client.memberPromote(untyped({ id: 5n }))],
  ],
  'invalid options': [
    [OPTION, 'ttlSeconds', client => client.lease(untyped(undefined))],
    [OPTION, '{ ttlSeconds: 10 }', client => client.lease(untyped(10))],
    [OPTION, '{ lease: }', client => client.put('k', 'v', untyped({ id: 5n, ttlSeconds: 10 }))],
    [OPTION, '{ signal: }', client => client.get('k', untyped(signal))],
    [OPTION, 'options array', client => client.get('k', untyped([]))],
    [OPTION, 'ttl ttlSeconds?', client => client.lease(untyped({ ttl: 5 }))],
    [OPTION, 'timeout timeoutMs?', client => client.get('k', untyped({ timeout: 5 }))],
    [OPTION, 'colour keys signal timeoutMs', client => client.leaseTimeToLive(1n, untyped({ colour: 'red' }))],
    [OPTION, 'signal property', client => client.get('k', { signal: untyped(new AbortController()) })],
    [OPTION, 'signal AbortSignal', client => client.election('e').leader({ signal: untyped(null) })],
    [OPTION, 'serializable', client => client.memberList({ serializable: untyped('false') })],
    [OPTION, 'sortBy modRevision?', client => client.getAll('k', { sortBy: untyped('mod') })],
    [OPTION, 'filter noPut noDelete', client => client.watch('k', { filter: untyped('put') })],
    [OPTION, 'countOnly getAll()', client => client.get('k', untyped({ countOnly: true }))],
    [ARGUMENT, 'campaign()', client => Reflect.apply(client.election, client, ['e', { ttlSeconds: 5 }])],
  ],
  'invalid transactions': [
    [ARGUMENT, 'compares compare?', client => client.txn(untyped({ compares: [] }))],
    [ARGUMENT, 'success array', client => client.txn({ success: untyped({ get: 'a' }) })],
    [ARGUMENT, 'success[0] operation', client => client.txn({ success: [untyped(undefined)] })],
    [ARGUMENT, 'success[0] operation call', client => client.txn({ success: [promise] })],
    [ARGUMENT, 'success[1] value', client => client.txn({ success: [{ get: 'a' }, { put: 'k', value: untyped(1) }] })],
    [
      ARGUMENT,
      'failure[0] success[0] key',
      client => client.txn({ failure: [{ txn: { success: [{ put: untyped(true), value: '' }] } }] }),
    ],
    [OPTION, 'success[0] lease?', client => client.txn({ success: [untyped({ put: 'a', value: 'b', leese: 1n })] })],
    ...(
      [
        ['comparison', undefined],
        ['value', { key: 'a', value: 1n }],
        ['versoin version?', { key: 'a', versoin: 0 }],
        ['is ==', { key: 'a', is: '==', version: 0 }],
        ['modRevision: 0', { key: 'a', modRevision: undefined }],
        ['version NaN', { key: 'a', version: Number.NaN }],
        ['version value', { key: 'a', version: 1, value: 'b' }],
        ['operand', { key: 'a' }],
      ] as const
    ).map(
      ([mentions, comparison]): InvalidCall => [
        ARGUMENT,
        `compare[0] ${mentions}`,
        client => client.txn({ compare: [untyped(comparison)] }),
      ],
    ),
  ],
};

/** Returns a pattern that matches the words of `mentions` in order. */
function mentioning(mentions: string): RegExp {
  return new RegExp(mentions.replaceAll(/[^\w ]/g, '\\$&').replaceAll(' ', '.*'));
}

for (const [kind, calls] of Object.entries(INVALID_CALLS)) {
  test(`the client rejects ${kind} before it sends anything`, async () => {
    for (const [code, mentions, run] of calls) {
      const { client, sent } = createOfflineClient();
      await assert.rejects(async () => run(client), { name: 'TypeError', code, message: mentioning(mentions) });
      assert.equal(sent(), 0, mentions);
    }
  });
}

test('the client accepts unusual values that have a meaning', async () => {
  const { client } = createOfflineClient();
  const calls = [
    client.get('k', { timeoutMs: Number.POSITIVE_INFINITY, revision: 0 }),
    client.get('k', { timeoutMs: -0.5 }),
    client.getAll('k', { limit: Number.POSITIVE_INFINITY, revision: untyped(null) }),
    client.put('k', 'v', { lease: untyped(null), previous: untyped(null) }),
    client.leaseGrant({ ttlSeconds: 0, id: untyped(7) }),
    client.txn({ compare: [{ key: 'k', is: '>', version: -1 }, untyped({ key: 'k', version: undefined, value: '' })] }),
  ];
  await Promise.all(calls.map(call => assert.rejects(call, { code: GrpcCode.Unavailable })));
});

test('connect rejects invalid options', () => {
  const pem = '-----BEGIN CERTIFICATE-----';
  const cases: readonly [unknown, string][] = [
    [undefined, 'options endpoints'],
    ['a:1', 'options endpoints'],
    [promise, 'options await'],
    [{ endpoint: 'a:1' }, 'endpoint endpoints?'],
    [{}, 'endpoints'],
    [{ endpoints: [] }, 'endpoints empty'],
    [{ endpoints: [2379] }, 'endpoints host:port'],
    [{ endpoints: 'a:b' }, 'a:b host:port'],
    [{ endpoints: 'a:1', user: 'ann' }, 'user username?'],
    [{ endpoints: 'a:1', username: 'ann', password: 1 }, 'password String()'],
    [{ endpoints: 'a:1', password: 'secret' }, 'password username'],
    [{ endpoints: 'a:1', connectTimeoutMs: Number.NaN }, 'connectTimeoutMs'],
    [{ endpoints: 'a:1', tls: true }, 'tls {}'],
    [{ endpoints: 'a:1', tls: { serverNam: 'b' } }, 'serverNam serverName?'],
    [{ endpoints: 'a:1', tls: { ca: './ca.pem' } }, 'ca path'],
    [{ endpoints: 'a:1', tls: { cert: pem } }, 'cert key'],
  ];
  for (const [options, mentions] of cases) {
    assert.throws(() => connect(untyped(options)), { name: 'TypeError', code: OPTION, message: mentioning(mentions) });
  }
});

test('a response that cannot be decoded is an EtcdError', async () => {
  const client = createClient({
    ...createOfflineClient().client.channel,
    unary: async () => Uint8Array.of(0x0a, 0x7f),
  });
  await assert.rejects(client.get('k'), { name: 'EtcdError', code: GrpcCode.Internal });
  await assert.rejects(client.election('e').leader(), { name: 'EtcdError', code: GrpcCode.Internal });
});

test('getAll does not modify a prefix that is passed as a Buffer', async () => {
  const { client } = createOfflineClient();
  const prefix = Buffer.from('users/');
  await assert.rejects(client.getAll({ prefix }), { code: GrpcCode.Unavailable });
  assert.equal(prefix.toString(), 'users/');
});

test('the client ignores undefined options and accepts a Uint8Array from another realm', async () => {
  const { client, sent } = createOfflineClient();
  const foreign = runInNewContext('new Uint8Array([1, 2])') as Uint8Array;
  await assert.rejects(client.put('k', foreign, untyped({ colour: undefined })), { code: GrpcCode.Unavailable });
  await assert.rejects(client.getAll({ prefix: foreign }), { code: GrpcCode.Unavailable });
  assert.equal(sent(), 2);
});
