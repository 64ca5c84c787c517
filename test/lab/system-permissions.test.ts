/**
 * Every route of the lab, with authentication enabled. The user `limited` may read and write `team/` and the key `x/1`.
 * Everything that it must not see has the word `secret` in it.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { INCIDENT_NAMES } from '../../src/base/incidents.js';
import type { ActionName } from '../../src/lab/actions.js';
import type { QueryName } from '../../src/lab/queries.js';
import type { KeyPage, LeasePage, Session, WatcherPage } from '../../src/lab/responses.js';
import { signingKeys } from '../auth/signing-keys.js';
import { eventually } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';

type Route = QueryName | ActionName | 'events' | 'trace' | 'export' | 'import';
type User = 'anonymous' | 'limited' | 'root';

/** A request: its query or body, and its status without a login and for `limited`. Root always gets 200. */
type Row = readonly [request: string | object, anonymous: number, limited: number];

const SECRET_LEASE = 'ab';
const TEAM_LEASE = 'cd';
const NO_KEYS: readonly Row[] = [];

/** The type requires an entry for each new route. The rows run in this order. */
const ROUTES: Readonly<Record<Route, readonly Row[]>> = {
  session: [['', 200, 200]],
  state: [['', 200, 200]],
  metrics: [['', 200, 200]],
  keys: [
    ['previews=true', 401, 200],
    ['search=e&previews=true', 401, 200],
    ['prefix=secret/', 401, 403],
  ],
  history: [
    ['key=team/a', 401, 200],
    ['key=secret/a', 401, 403],
  ],
  log: [['', 401, 403]],
  watchers: [['', 401, 200]],
  leases: [
    ['', 401, 200],
    [`from=${SECRET_LEASE}&limit=1`, 401, 200],
  ],
  rules: [['', 200, 200]],
  triggered: [['rule=1', 200, 200]],
  held: [['rule=1', 200, 200]],
  events: [
    ['', 200, 200],
    ['changes=', 401, 200],
    ['changes=secret/', 401, 403],
  ],
  trace: [
    ['values=true', 401, 200],
    ['prefix=secret/', 401, 403],
  ],
  export: [
    ['prefix=team/', 401, 200],
    ['', 401, 403],
  ],
  import: [
    [{ 'team/new': '1' }, 401, 200],
    [{ 'secret/a': 'imported' }, 401, 403],
  ],
  inject: [[{ method: 'Put', key: 'secret/other', error: 'timeout' }, 401, 403]],
  'release-held': [],
  load: [[{ rate: 1 }, 401, 403]],
  revoke: [[{ lease: SECRET_LEASE }, 401, 403]],
  // These faults affect all keys alike, and need only the lab's token. The next test runs them.
  advance: [],
  checkpoint: [],
  restore: [],
  reset: [],
  incident: [],
  release: NO_KEYS,
  leader: NO_KEYS,
  proxies: NO_KEYS,
  openapi: NO_KEYS,
  kill: NO_KEYS,
  stop: NO_KEYS,
  start: NO_KEYS,
  pause: NO_KEYS,
  resume: NO_KEYS,
  'move-leader': NO_KEYS,
  add: NO_KEYS,
  remove: NO_KEYS,
  cut: NO_KEYS,
  delay: NO_KEYS,
  drop: NO_KEYS,
  reconnect: NO_KEYS,
  partition: NO_KEYS,
  heal: NO_KEYS,
  disk: NO_KEYS,
  'stop-load': NO_KEYS,
  proxy: NO_KEYS,
  'cut-proxy': NO_KEYS,
  'delay-proxy': NO_KEYS,
  'reset-proxy': NO_KEYS,
  'heal-proxy': NO_KEYS,
  'close-proxy': NO_KEYS,
  'remove-rule': NO_KEYS,
  'clear-rules': NO_KEYS,
};

/** The word as text, and at the start of a field in base64. */
const SECRET = /secret|c2VjcmV0/;

async function startLabWithUsers(t: TestContext, options: ClusterOptions = {}) {
  const { cluster, lab } = await startTestLab(t, { members: 1, bcryptCost: 4, ...options });
  const client = cluster.client();
  for (const [folder, id] of [
    ['secret/', SECRET_LEASE],
    ['team/', TEAM_LEASE],
  ] as const) {
    const lease = await client.leaseGrant({ id: BigInt(`0x${id}`), ttlSeconds: 600 });
    await client.put(`${folder}a`, folder);
    await client.put(`${folder}leased`, folder, { lease });
    await client.watch({ prefix: folder }).created;
  }
  for (const key of ['x/1', 'x/1secret', 'x/secret']) await client.put(key, key);
  await client.role.add('team');
  for (const range of [{ prefix: 'team/' }, 'x/1']) await client.role.grantPermission('team', range, 'readwrite');
  for (const [name, role] of [
    ['root', 'root'],
    ['limited', 'team'],
  ] as const) {
    await client.user.add(name, 'word');
    await client.user.grantRole(name, role);
  }
  await client.auth.enable();

  const { origin, password } = new URL(lab.variable);
  const tokens = new Map<User, string>();
  const ended = new AbortController();
  t.after(() => ended.abort());
  /** The text of each response is complete, except that of a stream, which keeps growing. */
  const send = async (user: User, path: string, body?: object) => {
    const token = tokens.get(user);
    const headers = { authorization: `Bearer ${password}`, ...(token && { 'etcd-token': token }) };
    const post = body && { method: 'POST', body: JSON.stringify(body) };
    const response = await fetch(origin + path, { headers, signal: ended.signal, ...post });
    const result = { status: response.status, text: '' };
    const read = async (): Promise<void> => {
      for await (const chunk of response.body ?? []) result.text += Buffer.from(chunk).toString();
    };
    if (response.headers.get('content-type') === 'text/event-stream') read().catch(() => undefined);
    else await read();
    return result;
  };
  const read = async <Result>(user: User, path: string, body?: object) =>
    JSON.parse((await send(user, path, body)).text) as Result;
  for (const name of ['root', 'limited'] as const) {
    const login = await read<{ token: string }>('anonymous', '/v3/auth/authenticate', { name, password: 'word' });
    tokens.set(name, login.token);
  }
  return { cluster, client, send, read };
}

test('no route of the lab shows or changes a key without the permission for it', async t => {
  const { cluster, client, send } = await startLabWithUsers(t);
  const rule = cluster.inject({ method: 'Put', key: 'secret/held', hold: true });
  const heldPut = client.put('secret/held', 'secret');
  await rule.triggered;
  const readSecrets = async () => (await client.getAll({ prefix: 'secret/' })).kvs.map(kv => [kv.key, kv.modRevision]);
  const unprivileged: { path: string; response: { text: string } }[] = [];
  for (const [route, rows] of Object.entries(ROUTES)) {
    for (const [request, anonymous, limited] of rows) {
      const [path, body] = typeof request === 'string' ? [`/lab/${route}?${request}`] : [`/lab/${route}`, request];
      const before = await readSecrets();
      for (const [user, status] of [
        ['anonymous', anonymous],
        ['limited', limited],
      ] as const) {
        const response = await send(user, path, body);
        assert.equal(response.status, status, `${path} as ${user}: ${response.text}`);
        unprivileged.push({ path, response });
      }
      assert.deepEqual(await readSecrets(), before, path);
      assert.equal((await send('root', path, body)).status, 200, `${path} as root`);
    }
  }
  unprivileged.push({ path: 'release-held', response: await send('anonymous', '/lab/release-held', { rule: 1 }) });
  await heldPut;

  // The streams are ordered, so they would have shown the earlier keys by the time that they show this one.
  await client.put('team/last', '1');
  const streams = unprivileged.filter(({ path }) => /changes=$|values=true$/.test(path));
  await eventually(
    () => streams.filter(({ response }) => response.text.includes('team/last')).length,
    count => count === 2,
  );
  for (const { path, response } of unprivileged) assert.doesNotMatch(response.text, SECRET, path);
});

test('the faults that affect all keys need no login, and show no key', async t => {
  const { send } = await startLabWithUsers(t);
  const events = await send('anonymous', '/lab/events');
  const short = new Set(['restart', 'lose-quorum', 'restore-backup']);
  const actions: readonly (readonly [ActionName, object])[] = [
    ['checkpoint', {}],
    ['advance', { seconds: 700, expire: ['secret/leased'], keep: [TEAM_LEASE] }],
    ['restore', {}],
    ['reset', {}],
    ...INCIDENT_NAMES.filter(name => name !== 'isolate-member' && name !== 'lose-quorum').map(
      name => ['incident', { name, ...(short.has(name) && { durationMs: 1 }) }] as const,
    ),
  ];
  for (const [action, body] of actions) {
    const { status, text } = await send('anonymous', `/lab/${action}`, body);
    assert.equal(status, 200, text);
    // The response repeats the request.
    assert.doesNotMatch(text.replace(JSON.stringify(body), ''), SECRET);
  }
  await eventually(() => events.text.split('"phase":"done"').length - 1 === actions.length);
  assert.doesNotMatch(events.text, SECRET);
});

test('a user with partial permissions gets the keys, watchers and leases that it may read', async t => {
  const { client, send, read } = await startLabWithUsers(t);
  assert.deepEqual(await read('limited', '/lab/session'), {
    needsLogIn: false,
    user: 'limited',
    readable: [{ prefix: 'team/' }, { key: 'x/1' }],
  });
  const { count, items } = await read<KeyPage>('limited', '/lab/keys');
  assert.deepEqual(
    [count, items],
    [
      3,
      [
        { prefix: 'team/', count: 2 },
        { prefix: 'x/', count: 1 },
      ],
    ],
  );
  for (const query of ['delimiter=:', 'search=/']) {
    const found: unknown[] = [];
    for (let from: string | undefined = ''; from !== undefined; ) {
      const page: KeyPage = await read('limited', `/lab/keys?${query}&limit=1&from=${encodeURIComponent(from)}`);
      found.push(...page.items.map(item => 'key' in item && item.key));
      from = page.next;
    }
    assert.deepEqual(found, ['team/a', 'team/leased', 'x/1'], query);
  }
  const { watchers, ...rest } = await read<WatcherPage>('limited', '/lab/watchers?limit=1');
  assert.deepEqual([watchers.map(({ prefix }) => prefix), rest], [['team/'], {}]);
  const { leases } = await read<LeasePage>('limited', '/lab/leases');
  assert.deepEqual(
    leases.map(({ id, keys }) => [id, keys]),
    [[TEAM_LEASE, ['team/leased']]],
  );
  assert.equal((await send('limited', '/lab/revoke', { lease: TEAM_LEASE })).status, 200);
  assert.equal(await client.get('team/leased'), undefined);
});

test('session asks for a login after a password change, with simple and with signed tokens', async t => {
  const keys = await signingKeys();
  t.after(keys.remove);
  for (const authToken of ['simple', keys.authToken]) {
    const { client, send, read } = await startLabWithUsers(t, { authToken });
    assert.equal((await read<Session>('limited', '/lab/session')).user, 'limited');
    await client.user.changePassword('limited', 'new');
    assert.deepEqual(await read('limited', '/lab/session'), { needsLogIn: true, user: null, readable: [] });
    for (const path of ['keys', 'history?key=team/a', 'watchers', 'leases', 'trace', 'export?prefix=team/']) {
      assert.equal((await send('limited', `/lab/${path}`)).status, 401, `${path} with ${authToken}`);
    }
    await client.auth.disable();
    assert.deepEqual(await read('limited', '/lab/session'), {
      needsLogIn: false,
      user: null,
      readable: [{ prefix: '' }],
    });
  }
});
