/**
 * Sends the same requests to the gateways of kvorum and etcd. Successes are compared by body, without IDs, terms and
 * sizes. Errors are compared completely, except for the parser's message.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startTestCluster } from '../../support/cluster.js';
import { requireEtcd } from '../../support/etcd.js';
import { startSubject } from '../../support/subject.js';
import { type Gateway, key, lines, put, send } from './requests.js';
import { generateSpellings } from './spellings.js';
import { firstFrames, noUser } from './websocket-auth.js';

const VOLATILE: ReadonlySet<string> = new Set([
  'cluster_id',
  'member_id',
  'raft_term',
  'memberID',
  'leader',
  'raftIndex',
  'raftTerm',
  'raftAppliedIndex',
  'dbSize',
  'dbSizeInUse',
  'version',
  'hash',
  'peerURLs',
  'clientURLs',
  'name',
]);

/** Strips the fields that may differ. A key-value pair's version is kept; a server's is not. */
function comparable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(comparable);
  if (typeof value !== 'object' || value === null) return value;
  const isPair = 'create_revision' in value;
  const kept = Object.entries(value).filter(([name]) => (isPair && name === 'version') || !VOLATILE.has(name));
  return Object.fromEntries(kept.map(([name, inner]) => [name, comparable(inner)]));
}

const COMPARE = { key: key('a'), result: 'EQUAL', target: 'VERSION' };

/** Requests to run in order against empty stores. */
const PROGRAM: readonly (readonly [path: string, body: unknown])[] = [
  put('a', '1'),
  put('a', '<&>', { prev_kv: true }),
  put('b', '\u0000\u00ff'),
  ['/v3/kv/range', { key: key('a') }],
  ['/v3beta/kv/range', { key: key('a'), rangeEnd: key('z'), sort_order: 'DESCEND', sort_target: 'KEY', limit: '1' }],
  ['/v3/kv/range', { key: key('a'), range_end: 'AA==', count_only: true }],
  ['/v3/kv/range', { key: key('a'), revision: 2 }],
  ['/v3/kv/range', { key: key('a'), revision: '2', sort_order: 1, keys_only: true }],
  ['/v3/kv/range', `{"key":"${key('a')}","max_mod_revision":9007199254740993}`],
  ['/v3/kv/range', { key: key('nothing') }],
  [
    '/v3/kv/txn',
    {
      compare: [{ ...COMPARE, version: '2' }],
      success: [{ request_put: { key: key('c'), value: key('3') } }, { requestRange: { key: key('b') } }],
      failure: [{ request_delete_range: { key: key('a') } }],
    },
  ],
  [
    '/v3/kv/txn',
    {
      compare: [{ ...COMPARE, result: 'GREATER', target: 'MOD', mod_revision: 99 }],
      failure: [
        { request_delete_range: { key: key('a'), range_end: key('b'), prev_kv: true } },
        { request_txn: { success: [{ request_put: { key: key('d') } }] } },
      ],
    },
  ],
  ['/v3/kv/deleterange', { key: key('c'), prev_kv: true }],
  ['/v3/kv/deleterange', { key: key('c') }],
  ['/v3/kv/compaction', { revision: '4', physical: true }],
  ['/v3/kv/compaction', { revision: '4' }],
  ['/v3/kv/compaction', { revision: '400' }],
  ['/v3/kv/range', { key: key('a'), revision: 2 }],
  ['/v3/kv/range', { key: key('a'), revision: 99 }],
  ['/v3/kv/put', {}],
  ['/v3/kv/put', { key: key('a'), lease: 12345 }],
  ['/v3/kv/put', { key: key('new'), ignore_value: true }],
  ['/v3/maintenance/status', {}],
  ['/v3/lease/grant', { ID: '77', TTL: 600 }],
  ['/v3/lease/grant', { ID: '77', TTL: 600 }],
  put('leased', 'x', { lease: 77 }),
  ['/v3/kv/range', { key: key('leased'), keys_only: true }],
  ['/v3/kv/range', { key: key('leased'), keys_only: true, sort_target: 'VALUE' }],
  ['/v3/kv/txn', { success: [{ request_range: { key: key('leased'), keys_only: true } }] }],
  ['/v3/kv/unknown', {}],
  ['/v3/kv/lease/timetolive', { ID: 77, keys: true }],
  ['/v3/lease/leases', {}],
  ['/v3/lease/revoke', { ID: 77 }],
  ['/v3/kv/lease/revoke', { ID: 77 }],
  ['/v3/lease/timetolive', { ID: 77 }],
];

async function startBoth(t: TestContext): Promise<{ own: Gateway; peer: Gateway }> {
  const peer = await startSubject('etcd', { members: 1 });
  t.after(() => peer.stop());
  const own = { endpoints: (await startTestCluster(t, { members: 1 })).endpoints.map(each => new URL(each).host) };
  return { own, peer };
}

test('the gateway responds like that of etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const { own, peer } = await startBoth(t);
  for (const [path, request] of PROGRAM) {
    const ours = await send(own, path, request);
    const theirs = await send(peer, path, request);
    const step = `${path} ${JSON.stringify(request)}`;
    assert.equal(ours.status === 200, theirs.status === 200, `${step}: ${JSON.stringify([ours, theirs])}`);
    if (ours.status === 200) {
      assert.deepEqual(comparable(ours.body), comparable(theirs.body), step);
    } else {
      assert.deepEqual(ours, theirs, step);
    }
  }
  const watch = `{"create_request":{"key":"${key('a')}","range_end":"${key('z')}","start_revision":"5","prev_kv":true}}`;
  const [ours, theirs] = await Promise.all([lines(own, '/v3/watch', watch, 2), lines(peer, '/v3/watch', watch, 2)]);
  assert.deepEqual(ours.map(comparable), theirs.map(comparable));
});

test('the gateway accepts the same spellings of integers, base64 and JSON as that of etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const { own, peer } = await startBoth(t);
  const ask = async (server: Gateway, path: string, request: string) => {
    const { status, body } = await send(server, path, request);
    // The revision would repeat an earlier difference.
    const { header: _header, ...rest } = body;
    const fields = status === 400 ? { ...rest, message: typeof body.message } : rest;
    return `${status} ${JSON.stringify(fields)}`;
  };
  const differences: string[] = [];
  const statuses = new Set<string>();
  for (const [path, request] of generateSpellings()) {
    const [ours, theirs] = await Promise.all([ask(own, path, request), ask(peer, path, request)]);
    statuses.add(theirs.slice(0, 3));
    if (ours !== theirs) differences.push(`${path} ${JSON.stringify(request)}: ${ours}, but etcd has ${theirs}`);
  }
  assert.deepEqual(differences, []);
  assert.ok(statuses.has('200') && statuses.has('400'));
});

test('a stream of the gateway reports an error in the same fields as that of etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const { own, peer } = await startBoth(t);
  const ask = async (server: Gateway) => {
    await send(server, '/v3/auth/user/add', { name: 'root', options: { no_password: true } });
    await send(server, '/v3/auth/user/grant', { user: 'root', role: 'root' });
    await send(server, '/v3/auth/enable', {});
    const invalid = await send(server, '/v3/election/observe', '{"name":1}');
    return [await send(server, '/v3/maintenance/snapshot', {}), invalid.status, Object.keys(invalid.body)];
  };
  assert.deepEqual(await ask(own), await ask(peer));
});

test('a websocket accepts the same tokens as in etcd, except for a cookie', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const etcd = await startSubject('etcd', { members: 1, flags: ['--bcrypt-cost=4'] });
  t.after(() => etcd.stop());
  const { endpoints } = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const ours = await firstFrames({ endpoints: endpoints.map(each => new URL(each).host) });
  // Any cross-site page could send the cookie.
  assert.deepEqual(ours, { ...(await firstFrames(etcd)), 'a cookie': noUser });
});
