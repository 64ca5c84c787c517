/**
 * End-to-end auth on three members with both token types: the gateway, locks, npm's etcd3 and the CLI.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Etcd3 } from 'etcd3';
import { type Cluster, type ClusterOptions, connect, startCluster } from 'kvorum';
import { memberCommand } from '../../../src/cli/member/command.js';
import { snapshotCommand } from '../../../src/cli/snapshot/command.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { runSubcommand } from '../../support/subcommand.js';
import { DENIED, NO_USER, prepare } from './users.js';

const directory = temporaryDirectory();

const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const privatePath = join(directory, 'private.pem');
const publicPath = join(directory, 'public.pem');
writeFileSync(privatePath, privateKey.export({ type: 'pkcs8', format: 'pem' }));
writeFileSync(publicPath, publicKey.export({ type: 'spki', format: 'pem' }));
const SIGNED = `jwt,sign-method=ES256,pub-key=${publicPath},priv-key=${privatePath},ttl=10m`;

for (const authToken of ['simple', SIGNED]) {
  const isSigned = authToken !== 'simple';
  test(isSigned ? 'signed tokens' : 'simple tokens', async t => {
    const cluster = await start({ members: 3, authToken });
    try {
      await prepare(cluster);

      await t.test('the gateway accepts tokens in headers', () => gateway(cluster));
      await t.test("locks, elections and streams use the caller's permissions", () => streams(cluster));
      await t.test('npm etcd3 authenticates', () => npmClient(cluster, isSigned));
      // The token type makes no difference to the CLI.
      if (!isSigned) await t.test('the CLI accepts --user and --password', () => command(cluster));
      if (isSigned) await t.test('a token with an old auth revision is rejected', () => oldRevision(cluster));
      else await t.test('a client logs in again after its member restarts', () => restart(cluster));
      await t.test('the in-process client has root permissions', async () => {
        await cluster.client().put('other', 'x');
        const { records } = await cluster.snapshot(join(directory, `own-${isSigned}.db`));
        assert.ok(records > 0);
      });
    } finally {
      await cluster.close();
    }
  });
}

function start(options: ClusterOptions): Promise<Cluster> {
  return startCluster(withTestDefaults({ logLevel: 'silent', bcryptCost: 4, ...options }));
}

async function gateway(cluster: Cluster): Promise<void> {
  const query = async (path: string, body: object, headers: Record<string, string> = {}) => {
    const response = await fetch(`${cluster.endpoints[1]}${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers,
    });
    return { status: response.status, body: (await response.json()) as Record<string, unknown> };
  };
  const key = Buffer.from('a/gateway').toString('base64');
  const login = await query('/v3/auth/authenticate', { name: 'ann', password: 'wonder' });
  const token = login.body.token as string;
  for (const authorization of [token, `Bearer ${token}`]) {
    assert.equal((await query('/v3/kv/put', { key, value: key }, { authorization })).status, 200);
  }
  assert.equal((await query('/v3/kv/put', { key, value: key }, { 'grpc-metadata-token': token })).status, 200);
  const range = await query('/v3/kv/range', { key }, { authorization: token });
  assert.equal(range.body.count, '1');
  const without = await query('/v3/kv/range', { key });
  assert.deepEqual([without.status, without.body.message], [400, NO_USER]);
  const wrong = await query('/v3/kv/range', { key }, { authorization: 'nonsense' });
  assert.deepEqual([wrong.status, wrong.body.message], [401, 'etcdserver: invalid auth token']);
  const other = await query('/v3/kv/range', { key: 'YWE=' }, { authorization: token });
  assert.deepEqual([other.status, other.body.message], [403, DENIED]);
  const refused = await query('/v3/auth/authenticate', { name: 'ann', password: 'x' });
  assert.equal(refused.status, 400);
  const locked = await query('/v3/lock/lock', { name: key }, { authorization: token });
  assert.equal(locked.status, 200);
}

async function streams(cluster: Cluster): Promise<void> {
  const own = cluster.client();
  const ann = { metadata: { token: await own.auth.authenticate('ann', 'wonder') } };
  const client = await GrpcClient.connect(new URL(cluster.endpoints[2] as string).host);
  try {
    const lock = async (name: string, options: object) => {
      const request = encode('v3lockpb.LockRequest', { name: Buffer.from(name) });
      const { grpcStatus, grpcMessage } = await client.unary('/v3lockpb.Lock/Lock', request, options);
      return [grpcStatus, grpcMessage];
    };
    assert.deepEqual(await lock('a/lock', ann), [0, '']);
    assert.deepEqual(await lock('lock', ann), [2, DENIED]);
    assert.deepEqual(await lock('a/other', {}), [2, NO_USER]);
    const leader = encode('v3electionpb.LeaderRequest', { name: Buffer.from('jobs') });
    const { grpcMessage } = await client.unary('/v3electionpb.Election/Leader', leader, ann);
    assert.equal(grpcMessage, DENIED);
    for (const [options, text] of [
      [ann, DENIED],
      [{}, NO_USER],
    ] as const) {
      const snapshot = await client.unary('/etcdserverpb.Maintenance/Snapshot', new Uint8Array(0), options);
      assert.equal(snapshot.grpcMessage, text);
    }
    const watched = async (key: string, options: object): Promise<string> => {
      const stream = client.stream('/etcdserverpb.Watch/Watch', options);
      stream.send(encode('etcdserverpb.WatchRequest', { create_request: { key: Buffer.from(key) } }));
      const { value } = await stream.next();
      stream.cancel();
      return decode('etcdserverpb.WatchResponse', value as Buffer).cancel_reason;
    };
    assert.equal(await watched('a/x', ann), '');
    assert.match(await watched('x', ann), /permission denied/);
    assert.match(await watched('a/x', {}), /user name is empty/);
  } finally {
    client.close();
  }
}

async function npmClient(cluster: Cluster, isSigned: boolean): Promise<void> {
  // Use one member: as in etcd, another may not have applied the latest change yet and would reject the token as old.
  const hosts = cluster.endpoints.slice(0, 1);
  const ann = new Etcd3({ hosts, auth: { username: 'ann', password: 'wonder' } });
  const root = new Etcd3({ hosts, auth: { username: 'root', password: 'secret' } });
  try {
    await ann.put('a/npm').value('1');
    assert.equal(await ann.get('a/npm').string(), '1');
    await assert.rejects(ann.get('npm').string(), /permission denied/);
    // etcd3 does not log in again when its token has an old revision, with etcd either.
    if (isSigned) return;
    await root.role('npm').create();
    await root.role('npm').grant({ permission: 'Read', range: root.range('npm') });
    await root.user('ann').addRole('npm');
    await root.put('npm').value('2');
    assert.equal(await ann.get('npm').string(), '2', 'a permission granted after the login applies');
    assert.deepEqual(
      (await root.user('ann').roles()).map(({ name }) => name),
      ['a', 'npm'],
    );
  } finally {
    ann.close();
    root.close();
  }
}

async function command(cluster: Cluster): Promise<void> {
  const printed: string[] = [];
  const print = { out: (text: string) => void printed.push(text), error: () => undefined };
  const host = new URL(cluster.endpoints[0] as string).host;
  const credentials = ['--endpoints', host, '--user', 'root', '--password', 'secret'];
  await memberCommand(['list', ...credentials], print);
  assert.equal(printed.length, 3);
  const file = join(directory, 'saved.db');
  await snapshotCommand(['save', file, '--endpoints', host, '--user', 'root:secret'], print);
  assert.ok(statSync(file).size > 10_000);
  const refused = join(directory, 'refused.db');
  const save = snapshotCommand(['save', refused, '--endpoints', host, '--user', 'ann:wonder'], print);
  await assert.rejects(save, { name: 'StartError', message: new RegExp(DENIED) });
  assert.equal(existsSync(refused), false);
  const { code, error } = await runSubcommand(memberCommand, 'list', '--endpoints', host);
  assert.deepEqual([code, /user name is empty/.test(error)], [1, true], error);
}

async function oldRevision(cluster: Cluster): Promise<void> {
  const own = cluster.client();
  const token = await own.auth.authenticate('ann', 'wonder');
  const claims = JSON.parse(Buffer.from(token.split('.')[1] as string, 'base64url').toString()) as object;
  assert.deepEqual(Object.keys(claims), ['username', 'revision', 'exp']);
  using ann = connect({ endpoints: cluster.endpoints, username: 'ann', password: 'wonder' });
  await ann.put('a/b', 'before');
  await own.role.grantPermission('a', 'more', 'read');
  const client = await GrpcClient.connect(new URL(cluster.endpoints[0] as string).host);
  const put = encode('etcdserverpb.PutRequest', { key: Buffer.from('a/b'), value: Buffer.from('x') });
  // An empty transaction needs no permission but is still rejected.
  for (const [method, request] of [
    ['Put', put],
    ['Txn', new Uint8Array(0)],
  ] as const) {
    const response = await client.unary(`/etcdserverpb.KV/${method}`, request, { metadata: { token } });
    assert.deepEqual(
      [response.grpcStatus, response.grpcMessage],
      [3, 'etcdserver: revision of auth store is old'],
      method,
    );
  }
  client.close();
  await ann.put('a/b', 'after');
  assert.equal((await ann.get('a/b'))?.value, 'after');
}

async function restart(cluster: Cluster): Promise<void> {
  const member = cluster.members.find(other => other !== cluster.leader());
  assert.ok(member !== undefined);
  using ann = connect({ endpoints: member.endpoint, username: 'ann', password: 'wonder' });
  await ann.put('a/restart', '1');
  await member.stop();
  await member.start();
  assert.equal((await ann.get('a/restart'))?.value, '1');
  await ann.put('a/restart', '2');
}

test('a cluster with only the public key verifies tokens but issues none', async () => {
  const cluster = await start({ members: 1, authToken: `jwt,sign-method=ES256,pub-key=${publicPath}` });
  try {
    await prepare(cluster);
    const { JwtTokens } = await import('../../../src/host/auth/jwt.js');
    const keys = { publicKeyPath: undefined, privateKeyPath: privatePath };
    const elsewhere = new JwtTokens({ method: 'ES256', ...keys, ttlMs: 60_000 });
    const { revision } = await cluster.client().auth.status();
    const client = await GrpcClient.connect(new URL(cluster.endpoints[0] as string).host);
    const range = encode('etcdserverpb.RangeRequest', { key: Buffer.from('a/b') });
    const query = async (token: string) => {
      const { grpcStatus, grpcMessage } = await client.unary('/etcdserverpb.KV/Range', range, { metadata: { token } });
      return [grpcStatus, grpcMessage];
    };
    assert.deepEqual(await query(await elsewhere.sign('ann', revision)), [0, '']);
    assert.deepEqual(await query(`${await elsewhere.sign('ann', revision)}x`), [16, 'etcdserver: invalid auth token']);
    client.close();
    await assert.rejects(cluster.client().auth.authenticate('ann', 'wonder'), {
      code: 2,
      message: 'auth: token signing attempted with verify-only key',
    });
  } finally {
    await cluster.close();
  }
});

test('a key of the wrong type fails the start before anything is written', async () => {
  const dataDir = join(directory, 'never');
  const options = { dataDir, authToken: `jwt,sign-method=RS256,priv-key=${privatePath}` };
  await assert.rejects(start(options), { name: 'StartError', message: /no rsa key/ });
  assert.equal(existsSync(dataDir), false);
});
