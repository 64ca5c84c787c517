/**
 * Users, roles, passwords and tokens across a member restart, a cluster restart, and a snapshot round trip with etcd.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { startCluster } from 'kvorum';
import { restoreAndServe, runEtcdctl } from '../snapshot/etcd-fixture.js';
import { ask, type CallName } from '../support/calls.js';
import { startTestCluster, withTestDefaults } from '../support/cluster.js';
import { comparable } from '../support/comparable.js';
import type { Family, Outcome } from '../support/differential.js';
import { temporaryDirectory } from '../support/directory.js';
import { ETCD_RELEASES, requireEtcd, startEtcd } from '../support/etcd.js';
import { GrpcClient } from '../support/grpc-client.js';
import type { Message } from '../support/messages.js';
import { startSubject } from '../support/subject.js';
import { signingKeys } from './signing-keys.js';

const FAMILIES: readonly Family[] = ['etcd', 'kvorum'];
const AS_ROOT = ['--user', 'root:root'];

/** Creates users of every kind and a key for each permission, and enables auth. */
const SETUP_CALLS: readonly (readonly [CallName, Message])[] = [
  ['Put', { key: text('a/1'), value: text('of ann') }],
  ['Put', { key: text('b'), value: text('of ben') }],
  ['RoleAdd', { name: 'one' }],
  ['RoleGrantPermission', { name: 'one', perm: { permType: 2, key: text('a/'), range_end: text('a0') } }],
  ['RoleGrantPermission', { name: 'one', perm: { permType: 1, key: text('z'), range_end: text('\0') } }],
  ['RoleAdd', { name: 'two' }],
  ['RoleGrantPermission', { name: 'two', perm: { permType: 0, key: text('b') } }],
  ...['root', 'ann', 'ben'].map(name => ['UserAdd', { name, password: name }] as const),
  ['UserAdd', { name: 'dan', options: { no_password: true } }],
  ['UserGrantRole', { user: 'root', role: 'root' }],
  ['UserGrantRole', { user: 'ann', role: 'one' }],
  ['UserGrantRole', { user: 'ben', role: 'two' }],
  ['UserGrantRole', { user: 'ben', role: 'one' }],
  ['UserChangePassword', { name: 'ben', password: 'other' }],
  ['AuthEnable', {}],
];

/** Returns a server's users, roles and authorization decisions, without server-specific fields. */
async function readAuthState(endpoint: string): Promise<unknown[]> {
  const client = await GrpcClient.connect(endpoint);
  const results: unknown[] = [];
  const record = async (call: CallName, request: Message, token?: string) => {
    const { status, text: message, response } = await ask(client, call, request, token);
    results.push([call, status, message, response && comparable({ ...response, token: '' })]);
    return response?.token as string | undefined;
  };
  const [root, ann, ben] = [
    await record('Authenticate', { name: 'root', password: 'root' }),
    await record('Authenticate', { name: 'ann', password: 'ann' }),
    await record('Authenticate', { name: 'ben', password: 'other' }),
  ];
  await record('Authenticate', { name: 'ben', password: 'ben' });
  await record('Authenticate', { name: 'dan', password: '' });
  for (const call of ['UserList', 'RoleList'] as const) await record(call, {}, root);
  for (const name of ['root', 'ann', 'ben', 'dan']) await record('UserGet', { name }, root);
  for (const role of ['one', 'two']) await record('RoleGet', { role }, root);
  for (const token of [root, ann, ben, undefined]) {
    for (const key of ['a/1', 'b']) await record('Range', { key: text(key) }, token);
  }
  client.close();
  return results;
}

async function prepare(endpoint: string): Promise<void> {
  const client = await GrpcClient.connect(endpoint);
  for (const [call, request] of SETUP_CALLS) {
    const { status, text: message } = await ask(client, call, request);
    assert.equal(status, 0, `${call}: ${message}`);
  }
  client.close();
}

for (const release of ETCD_RELEASES) {
  test(`users and roles survive a snapshot round trip from etcd ${release} to kvorum and back`, async t => {
    const binaries = await requireEtcd(t, release);
    if (binaries === undefined) return;
    const directory = temporaryDirectory(t);
    const etcd = await startEtcd({ members: 1, version: release, flags: ['--bcrypt-cost=4'] });
    t.after(etcd.stop);
    const [origin] = etcd.endpoints as [string];
    await prepare(origin);
    const expected = await readAuthState(origin);
    const etcdSnapshot = join(directory, 'there.db');
    await runEtcdctl(binaries, ['--endpoints', origin, ...AS_ROOT, 'snapshot', 'save', etcdSnapshot]);

    const cluster = await startTestCluster(t, {
      dataDir: join(directory, 'data'),
      fromSnapshot: etcdSnapshot,
      members: 3,
      bcryptCost: 4,
    });
    const endpoints = cluster.endpoints.map(url => url.replace('http://', ''));
    for (const endpoint of endpoints) assert.deepEqual(await readAuthState(endpoint), expected);

    const kvorumSnapshot = join(directory, 'back.db');
    await runEtcdctl(binaries, ['--endpoints', endpoints[1]!, ...AS_ROOT, 'snapshot', 'save', kvorumSnapshot]);
    const server = await restoreAndServe(t, { binaries, directory }, kvorumSnapshot);
    assert.deepEqual(await readAuthState(server.endpoint), expected);
  });
}

test('users, roles and passwords survive a cluster restart, and simple tokens do not', async t => {
  const directory = temporaryDirectory(t);
  const options = withTestDefaults({ dataDir: join(directory, 'data'), logLevel: 'silent', bcryptCost: 4 } as const);
  let expected: unknown[];
  let token: string;
  {
    await using cluster = await startCluster(options);
    const endpoint = cluster.endpoints[0]!.replace('http://', '');
    await prepare(endpoint);
    expected = await readAuthState(endpoint);
    token = await login(endpoint);
    // A member that stops before it has applied the login would apply it after the restart, and accept the token.
    for (const url of cluster.endpoints) {
      assert.equal((await readWith(token, url.replace('http://', ''))).status, 0);
    }
  }
  await using cluster = await startCluster(options);
  for (const url of cluster.endpoints) {
    const endpoint = url.replace('http://', '');
    assert.equal((await readWith(token, endpoint)).text, 'etcdserver: invalid auth token');
    assert.deepEqual(await readAuthState(endpoint), expected);
  }
});

test('tokens behave as in etcd after a member is killed and restarted', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const keys = await signingKeys();
  t.after(keys.remove);
  for (const authToken of ['simple', keys.authToken]) {
    const [reference, ...others] = await Promise.all(FAMILIES.map(family => afterRestart(t, family, authToken)));
    for (const one of others) assert.deepEqual(one, reference);
  }
});

/**
 * Returns the results of using tokens on the restarted member and another one, before and after a permission change.
 * The restarted member may or may not accept an earlier simple token: it does if it replays the login from its log.
 */
async function afterRestart(t: TestContext, family: Family, authToken: string): Promise<Partial<Outcome>[]> {
  const flags = ['--bcrypt-cost=4', `--auth-token=${authToken}`];
  const cluster = await startSubject(family, { members: 3, flags, kvorumFlags: ['--lab'] });
  t.after(cluster.stop);
  const [other, restarted] = cluster.endpoints as [string, string];
  await prepare(other);
  const token = await login(other);
  await cluster.kill(1);
  await cluster.restart(1);
  const outcomes = [await readWith(token, other)];
  const before = await readWith(token, restarted);
  if (authToken !== 'simple') outcomes.push(before);
  else assert.ok(before.status === 0 || before.text === 'etcdserver: invalid auth token', before.text);
  const fresh = await login(restarted);
  outcomes.push(await readWith(fresh, other), await readWith(fresh, restarted));
  const client = await GrpcClient.connect(restarted);
  const root = await ask(client, 'Authenticate', { name: 'root', password: 'root' });
  const revoke = { name: 'ann', role: 'one' };
  outcomes.push(await ask(client, 'UserRevokeRole', revoke, root.response?.token as string));
  client.close();
  for (const endpoint of [other, restarted]) outcomes.push(await readWith(fresh, endpoint));
  return outcomes.map(({ status, text: message, response }) => ({
    status,
    text: message,
    ...(response && comparable(response)),
  }));
}

async function login(endpoint: string): Promise<string> {
  const client = await GrpcClient.connect(endpoint);
  const { response, text: message } = await ask(client, 'Authenticate', { name: 'ann', password: 'ann' });
  client.close();
  assert.ok(response !== undefined, message);
  return response.token as string;
}

async function readWith(token: string, endpoint: string): Promise<Outcome> {
  const client = await GrpcClient.connect(endpoint);
  const outcome = await ask(client, 'Range', { key: text('a/1') }, token);
  client.close();
  return outcome;
}

function text(value: string): Buffer {
  return Buffer.from(value, 'latin1');
}
