/**
 * Users, roles, passwords and tokens after what a server goes through: a member's restart, the whole cluster's, and a
 * snapshot file from kvorum to real etcd and back.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { startCluster } from 'kvorum';
import { restoreAndServe, runEtcdctl } from '../snapshot/etcd-fixture.js';
import { ask, type CallName } from '../support/calls.js';
import { comparable } from '../support/comparable.js';
import type { Family, Outcome } from '../support/differential.js';
import { startDisturbedCluster } from '../support/disturbed-cluster.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { GrpcClient } from '../support/grpc-client.js';
import type { Message } from '../support/messages.js';
import { ownDirectory } from '../support/server-process.js';
import { signingKeys } from './signing-keys.js';

const families: readonly Family[] = ['etcd-3.5', 'kvorum'];
const asRoot = ['--user', 'root:root'];

/** Makes users of all kinds, a key for each right, and turns auth on. */
const preparation: readonly (readonly [CallName, Message])[] = [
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

/** What a server says of its users and to them, without what names it. */
async function described(endpoint: string): Promise<unknown[]> {
  const client = await GrpcClient.connect(endpoint);
  const seen: unknown[] = [];
  const look = async (call: CallName, request: Message, token?: string) => {
    const { status, text: said, response } = await ask(client, call, request, token);
    seen.push([call, status, said, response && comparable({ ...response, token: '' })]);
    return response?.token as string | undefined;
  };
  const [root, ann, ben] = [
    await look('Authenticate', { name: 'root', password: 'root' }),
    await look('Authenticate', { name: 'ann', password: 'ann' }),
    await look('Authenticate', { name: 'ben', password: 'other' }),
  ];
  await look('Authenticate', { name: 'ben', password: 'ben' });
  await look('Authenticate', { name: 'dan', password: '' });
  for (const call of ['UserList', 'RoleList'] as const) await look(call, {}, root);
  for (const name of ['root', 'ann', 'ben', 'dan']) await look('UserGet', { name }, root);
  for (const role of ['one', 'two']) await look('RoleGet', { role }, root);
  for (const token of [root, ann, ben, undefined]) {
    for (const key of ['a/1', 'b']) await look('Range', { key: text(key) }, token);
  }
  client.close();
  return seen;
}

async function prepare(endpoint: string): Promise<void> {
  const client = await GrpcClient.connect(endpoint);
  for (const [call, request] of preparation) {
    const { status, text: said } = await ask(client, call, request);
    assert.equal(status, 0, `${call}: ${said}`);
  }
  client.close();
}

for (const release of ['3.4', '3.5'] as const) {
  test(`users and roles in a snapshot: etcd ${release} -> kvorum -> etcd ${release}`, async t => {
    const binaries = await requireEtcd(t, release);
    if (binaries === undefined) return;
    const directory = await ownDirectory('kvorum-auth-');
    t.after(directory.remove);
    const etcd = await startEtcd({ members: 1, version: release, flags: ['--bcrypt-cost=4'] });
    t.after(etcd.stop);
    const [origin] = etcd.endpoints as [string];
    await prepare(origin);
    const expected = await described(origin);
    const there = join(directory.path, 'there.db');
    await runEtcdctl(binaries, ['--endpoints', origin, ...asRoot, 'snapshot', 'save', there]);

    await using cluster = await startCluster({
      ...{ dataDir: join(directory.path, 'data'), fromSnapshot: there },
      ...{ members: 3, logLevel: 'silent', bcryptCost: 4 },
    });
    const endpoints = cluster.endpoints.map(url => url.replace('http://', ''));
    for (const endpoint of endpoints) assert.deepEqual(await described(endpoint), expected);

    const back = join(directory.path, 'back.db');
    await runEtcdctl(binaries, ['--endpoints', endpoints[1]!, ...asRoot, 'snapshot', 'save', back]);
    const server = await restoreAndServe(t, { binaries, directory: directory.path }, back);
    assert.deepEqual(await described(server.endpoint), expected);
  });
}

test('users, roles and passwords are there after a restart, simple tokens are not', async t => {
  const directory = await ownDirectory('kvorum-auth-');
  t.after(directory.remove);
  const options = { dataDir: join(directory.path, 'data'), members: 3, logLevel: 'silent', bcryptCost: 4 } as const;
  let expected: unknown[];
  let token: string;
  {
    await using cluster = await startCluster(options);
    const endpoint = cluster.endpoints[0]!.replace('http://', '');
    await prepare(endpoint);
    expected = await described(endpoint);
    token = await login(endpoint);
    // A member that has not applied the login when it ends applies it later, and knows the token again.
    for (const url of cluster.endpoints) {
      assert.equal((await readWith(token, url.replace('http://', ''))).status, 0);
    }
  }
  await using cluster = await startCluster(options);
  for (const url of cluster.endpoints) {
    const endpoint = url.replace('http://', '');
    assert.equal((await readWith(token, endpoint)).text, 'etcdserver: invalid auth token');
    assert.deepEqual(await described(endpoint), expected);
  }
});

test('tokens after one member has been killed and started again, as at real etcd', async t => {
  if ((await requireEtcd(t, '3.5')) === undefined) return;
  const keys = await signingKeys();
  t.after(keys.remove);
  for (const authToken of ['simple', keys.authToken]) {
    const [reference, ...others] = await Promise.all(families.map(family => afterRestart(t, family, authToken)));
    for (const one of others) assert.deepEqual(one, reference);
  }
});

/**
 * What tokens are told by another member and by the restarted one, before and after a change of rights. Whether the
 * restarted member knows a simple token from before is left open: it does if it has to apply the login once more.
 */
async function afterRestart(t: TestContext, family: Family, authToken: string): Promise<Partial<Outcome>[]> {
  const cluster = await startDisturbedCluster(family, { bcryptCost: 4, authToken });
  t.after(cluster.stop);
  const [other, restarted] = cluster.endpoints as [string, string];
  await prepare(other);
  const token = await login(other);
  await cluster.kill(1);
  await cluster.restart(1);
  const told = [await readWith(token, other)];
  const before = await readWith(token, restarted);
  if (authToken !== 'simple') told.push(before);
  else assert.ok(before.status === 0 || before.text === 'etcdserver: invalid auth token', before.text);
  const fresh = await login(restarted);
  told.push(await readWith(fresh, other), await readWith(fresh, restarted));
  const client = await GrpcClient.connect(restarted);
  const root = await ask(client, 'Authenticate', { name: 'root', password: 'root' });
  const revoke = { name: 'ann', role: 'one' };
  told.push(await ask(client, 'UserRevokeRole', revoke, root.response?.token as string));
  client.close();
  for (const endpoint of [other, restarted]) told.push(await readWith(fresh, endpoint));
  return told.map(({ status, text: said, response }) => ({
    status,
    text: said,
    ...(response && comparable(response)),
  }));
}

async function login(endpoint: string): Promise<string> {
  const client = await GrpcClient.connect(endpoint);
  const { response, text: said } = await ask(client, 'Authenticate', { name: 'ann', password: 'ann' });
  client.close();
  assert.ok(response !== undefined, said);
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
