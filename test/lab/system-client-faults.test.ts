/** Proxies, rules and the request trace over HTTP, also with authentication. */
import assert from 'node:assert/strict';
import { createConnection } from 'node:net';
import { after, afterEach, test } from 'node:test';
import { connect } from '../../src/client/connect.js';
import { INJECTED_ERRORS } from '../../src/host/intercept/options.js';
import { startCluster } from '../../src/index.js';
import { ACTIONS, formatCommand, formatTypeScript } from '../../src/lab/actions.js';
import { assessHealth } from '../../src/lab/health.js';
import { Lab } from '../../src/lab/lab.js';
import type { ClusterState, HeldRequestInfo, RulePage, RuleState } from '../../src/lab/responses.js';
import { openLab } from '../../src/lab/server.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { requestLab } from './lab-request.js';
import { openTraceReader } from './trace-reader.js';

const cluster = await startCluster({ members: 1, logLevel: 'silent', bcryptCost: 4 });
const client = cluster.client();
const lab = await openLab(cluster);
afterEach(() => cluster.heal());
after(async () => {
  await lab.close();
  await cluster.close();
});

type Headers = Readonly<Record<string, string>>;
const WAIT = `timeoutMs=${HANG_TIMEOUT_MS}`;

async function call<Result>(path: string, post?: object, headers: Headers = {}): Promise<Result> {
  const { status, body } = await requestLab(lab.variable, path.replace(/^(?!\/)/, '/lab/'), { post, headers });
  assert.equal(status, 200, JSON.stringify(body));
  return body as Result;
}

/** Returns the status and the code of an error response. */
async function fail(path: string, post?: object, headers: Headers = {}): Promise<string> {
  const { status, body } = await requestLab(lab.variable, `/lab/${path}`, { post, headers });
  return `${status} ${(body as { error?: { code: string } }).error?.code}`;
}

const inject = async (body: object, headers?: Headers) => (await call<{ rule: number }>('inject', body, headers)).rule;

test('a proxy is opened, listed, cut, delayed, reset, healed and closed over HTTP', async () => {
  const name = { name: 'worker-1' };
  const { endpoints } = await call<{ endpoints: string[] }>('proxy', name);
  const worker = connect({ endpoints });
  after(() => worker.close());
  await worker.put('proxied', '1');
  const list = async () => (await call<Pick<ClusterState, 'proxies'>>('proxies')).proxies;
  assert.deepEqual(await list(), [{ ...name, endpoints, cut: false, delayMs: 0, connections: 1 }]);

  await call('cut-proxy', name);
  await call('delay-proxy', { ...name, ms: 5 });
  const put = worker.put('proxied', '2');
  const { problems, title } = assessHealth(await call<ClusterState>('state'));
  assert.match([title, ...problems].join(), /proxy worker-1 is cut and delayed by 5 ms/);
  assert.equal((await client.get('proxied'))?.value, '1');
  await call('heal-proxy', name);
  await put;

  const socket = createConnection(Number(new URL(endpoints[0] as string).port), '127.0.0.1').on('error', () => {});
  await eventually(
    () => cluster.proxies[0]?.connections,
    count => count === 2,
  );
  await call('reset-proxy', name);
  socket.resume();
  await eventually(() => socket.destroyed);
  await call('close-proxy', name);
  assert.deepEqual(await list(), []);
  assert.equal(await fail('cut-proxy', name), '404 proxy');
  assert.equal(await fail('proxy', { name: 'a b' }), '400 value');
});

test('a rule fails a request after executing it, and triggered responds also after the rule has ended', async () => {
  const rule = await inject({ method: ['Put', 'Txn'], prefix: 'jobs/', error: 'timeout', when: 'after' });
  assert.equal(await fail(`triggered?rule=${rule}&timeoutMs=0`), '504 timeout');
  const waiting = call<RuleState>(`triggered?rule=${rule}&${WAIT}`);
  await assert.rejects(client.put('jobs/1', 'applied'), { message: 'etcdserver: request timed out' });
  assert.equal((await waiting).count, 1);
  assert.equal((await client.get('jobs/1'))?.value, 'applied');
  assert.equal((await call<RuleState>(`triggered?rule=${rule}`)).active, false);
  assert.deepEqual(await call('rules'), { rules: [] });
});

test('held returns each held request in turn, and release-held lets the chosen one continue', async () => {
  const rule = await inject({ method: 'Put', key64: '/w==', hold: true, times: 2 });
  const key = Uint8Array.of(0xff);
  const firstPut = client.put(key, 'first');
  const first = await call<HeldRequestInfo>(`held?rule=${rule}&${WAIT}`);
  assert.deepEqual([first.key, first.keys], ['\\xff', [{ operation: 'put', key64: '/w==' }]]);
  const waiting = call<HeldRequestInfo>(`held?rule=${rule}&after=${first.id}&${WAIT}`);
  const secondPut = client.put(key, 'second');
  const second = await waiting;
  const [listed] = (await call<RulePage>('rules')).rules;
  assert.deepEqual([listed?.key64, listed?.held], ['/w==', [first, second]]);

  await call('release-held', { rule, id: second.id });
  await secondPut;
  assert.equal(await fail('release-held', { rule, id: second.id }), '404 request');
  await call('release-held', { rule });
  await firstPut;
  assert.equal((await client.get(key))?.value, 'first');
  assert.equal(await fail(`held?rule=${rule}&${WAIT}`), '409 rule');
});

test('remove-rule, clear-rules and heal remove rules, release their requests and end the waits for them', async () => {
  for (const action of ['remove-rule', 'clear-rules', 'heal']) {
    const rule = await inject({ key: 'gate', hold: true, always: true });
    const put = client.put('gate', action);
    const { id } = await call<HeldRequestInfo>(`held?rule=${rule}&${WAIT}`);
    const waiting = fail(`held?rule=${rule}&after=${id}&${WAIT}`);
    await call(action, action === 'remove-rule' ? { rule } : {});
    await put;
    assert.equal(await waiting, '409 rule');
    assert.deepEqual((await call<ClusterState>('state')).rules, []);
  }
});

test('rules are paged, and an invalid rule or trace is rejected', async () => {
  const ids = [await inject({ delayMs: 1 }), await inject({ delayMs: 2 })];
  assert.equal((await call<RulePage>('rules?limit=1')).next, ids[1]);
  assert.equal((await call<RulePage>(`rules?from=${ids[1]}`)).rules[0]?.delayMs, 2);
  assert.equal(await fail(`held?rule=${ids[0]}`), '409 rule');
  assert.equal(await fail('remove-rule', { rule: 999 }), '404 rule');
  assert.equal(await fail('inject', {}), '400 value');
  assert.equal(await fail('inject', { method: 'Range', error: 'no-space' }), '400 value');
  assert.equal(await fail('inject', { hold: true, always: true, times: 2 }), '400 body');
  assert.equal(await fail('inject', { hold: true, key: 'a', key64: 'Yg==' }), '400 key64');
  assert.equal(await fail('inject', { hold: true, proxy: 'nowhere' }), '404 proxy');
  assert.equal(await fail('trace?method=put'), '400 value');
  assert.equal(await fail('trace?watchEvents=yes'), '400 query');
  assert.equal(await fail('trace?proxy=nowhere'), '404 proxy');
  assert.deepEqual(ACTIONS.inject.fields.error.choices.toSorted(), INJECTED_ERRORS.toSorted());
});

test("the lab's own queries neither trigger a rule nor appear in the trace, but its load does", async t => {
  const reader = await openTraceReader(t, lab);
  const rule = await inject({ error: 'no-leader' });
  for (const query of ['keys', 'leases', 'history?key=a']) await call(query);
  assert.equal((await call<{ count: number }>('remove-rule', { rule })).count, 0);
  await call('load', {});
  assert.match((await reader.request()).key ?? '', /^kvorum-load\//);
  await call('stop-load', {});
});

test('the trace applies its filters, and stops when its reader disconnects', async t => {
  const spy = t.mock.method(cluster, 'trace');
  const reader = await openTraceReader(t, lab, 'prefix=t/&watchEvents=true&method=Put,Watch');
  const stop = t.mock.method(spy.mock.calls[0]?.result as { stop(): unknown }, 'stop');
  await client.put('other', '1');
  await client.get('t/1');
  const watch = client.watch({ prefix: 't/' });
  await watch.created;
  const { revision } = await client.put('t/\x1b\u202e', 'secret value');
  const records = [await reader.request(), await reader.request(), await reader.request()];
  assert.deepEqual(records.map(({ kind, method }) => `${kind} ${method}`).sort(), [
    'event Watch',
    'request Put',
    'request Watch',
  ]);
  const put = records.find(({ method }) => method === 'Put');
  assert.deepEqual([put?.key, put?.code, put?.revision], ['t/\\x1b\\u202e', 0, revision]);
  assert.doesNotMatch(JSON.stringify(records), /secret/);
  watch.cancel();
  reader.close();
  await eventually(
    () => stop.mock.callCount(),
    count => count > 0,
  );
});

test('the trace counts every record that its rate drops', async t => {
  const reader = await openTraceReader(t, lab, 'rate=1&method=Range');
  await Promise.all(Array.from({ length: 500 }, () => client.get('a')));
  const counts = { request: 0, dropped: 0 };
  while (counts.request + counts.dropped < 500) {
    const event = await reader.next();
    assert.ok(event !== undefined, JSON.stringify(counts));
    if (event[0] === 'dropped') counts.dropped += event[1].count;
    else counts.request += 1;
  }
  assert.ok(counts.dropped > 0 && counts.request + counts.dropped === 500, JSON.stringify(counts));
});

test('the shell and TypeScript forms of a rule keep any key as text', () => {
  const format = (body: Record<string, unknown>) => [formatCommand('inject', body), formatTypeScript('inject', body)];
  assert.deepEqual(format({ key: "-$(it's)", hold: true, always: true }), [
    "kvorum lab inject --key='-$(it'\\''s)' --hold --always",
    'cluster.inject({ key: "-$(it\'s)", hold: true, times: Infinity });',
  ]);
  assert.deepEqual(format({ method: ['Put', 'Txn'], prefix: '\n\x9b', delayMs: 5 }), [
    'kvorum lab inject --method Put,Txn --prefix64 CsKb --delay 5ms',
    "cluster.inject({ method: ['Put', 'Txn'], prefix: \"\\n\\u009b\", delayMs: 5 });",
  ]);
});

test('with auth enabled, rules, held requests, events and the trace reveal only keys that the user may read', async t => {
  await client.user.add('root', 'root-password');
  await client.user.grantRole('root', 'root');
  await client.user.add('reader', 'reader-password');
  await client.role.add('public');
  await client.role.grantPermission('public', { prefix: 'public/' }, 'read');
  await client.user.grantRole('reader', 'public');
  const early = await openTraceReader(t, lab);
  await client.auth.enable();
  t.after(() => cluster.host.client().auth.disable());
  await client.put('private/0', '');
  let event = await early.next();
  while (event?.[0] === 'request' && event[1].method === 'AuthEnable') event = await early.next();
  assert.deepEqual([event?.[0], await early.next()], ['end', undefined], 'a trace without a login ends');

  const logIn = async (name: string): Promise<Headers> => {
    const { token } = await call<{ token: string }>('/v3/auth/authenticate', { name, password: `${name}-password` });
    return { 'etcd-token': token };
  };
  const root = await logIn('root');
  const rootTrace = await openTraceReader(t, lab, '', root);
  const reader = await logIn('reader');
  const login = await rootTrace.request();
  assert.equal(login.method, 'Authenticate');
  for (const secret of ['password', reader['etcd-token'] as string]) assert.ok(!JSON.stringify(login).includes(secret));

  assert.equal(await fail('trace'), '401 login');
  assert.equal(await fail('trace?prefix=private/', undefined, reader), '403 permission');
  assert.equal(await fail('inject', { prefix: 'private/', hold: true }), '401 login');
  assert.equal(await fail('inject', { prefix: 'private/', hold: true }, reader), '403 permission');
  const readerTrace = await openTraceReader(t, lab, '', reader);
  await client.put('private/1', '');
  await call(
    '/v3/kv/txn',
    { success: ['public/1', 'private/2'].map(key => ({ requestPut: { key: btoa(key) } })) },
    root,
  );
  await client.getAll({ prefix: '' });
  await client.user.list();
  await call('/v3/kv/put', { key: btoa('public/2') }, root);
  const { key, user } = await readerTrace.request();
  assert.deepEqual([key, user], ['public/2', 'root']);

  const observed = new Lab(cluster);
  const events: unknown[] = [];
  const requester = { etcdToken: root['etcd-token'], signal: t.signal };
  t.after(await observed.subscribe((_, data) => events.push(data), null, requester));
  const { rule } = (await observed.runAction('inject', { prefix: 'private/', hold: true }, requester)) as {
    rule: number;
  };
  const put = client.put('private/3', '');
  const read = async (headers: Headers) =>
    JSON.stringify([
      await call(`held?rule=${rule}&${WAIT}`, undefined, headers),
      await call('rules', undefined, headers),
    ]);
  assert.match(await read(root), /"key":"private\/3".*"prefix":"private\/"/);
  for (const text of [await read(reader), await read({}), JSON.stringify([events, await call('state')])]) {
    assert.match(text, /"hold":true/);
    assert.doesNotMatch(text, /private/);
  }
  await call('release-held', { rule });
  await put;

  await client.user.delete('reader');
  await client.put('public/3', '');
  assert.equal((await readerTrace.next())?.[0], 'end');
});
