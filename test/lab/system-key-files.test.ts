/** The lab's previews and search, and its import and export of key files. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { after, afterEach, test } from 'node:test';
import type { RuleOptions } from 'kvorum';
import { startCluster } from '../../src/index.js';
import { KeyFileBuilder } from '../../src/key-file/format/entries.js';
import { toLabError } from '../../src/lab/error.js';
import { importKeyFile } from '../../src/lab/key-files.js';
import { IMPORT_BYTES_MAX } from '../../src/lab/queries.js';
import { findReadAccess } from '../../src/lab/requester.js';
import type { ClusterState, ImportReport, KeyItem, KeyPage } from '../../src/lab/responses.js';
import { openLab } from '../../src/lab/server.js';
import { withTestDefaults } from '../support/cluster.js';
import { withDeadline } from '../support/wait.js';

const cluster = await startCluster(withTestDefaults({ members: 1, logLevel: 'silent', bcryptCost: 4 }));
const lab = await openLab(cluster);
const client = cluster.client();
afterEach(() => {
  cluster.heal();
  return client.delete({ prefix: '' });
});
after(async () => {
  await lab.close();
  await cluster.close();
});

function call(path: string, body?: string | Uint8Array, headers: Record<string, string> = {}): Promise<Response> {
  const { origin, hash } = new URL(lab.url);
  const request = { headers: { authorization: `Bearer ${hash.slice(1)}`, ...headers } };
  return fetch(`${origin}/lab/${path}`, body === undefined ? request : { ...request, method: 'POST', body });
}

async function read<Body>(path: string, body?: string | Uint8Array): Promise<Body> {
  const response = await call(path, body);
  assert.equal(response.status, 200);
  return (await response.json()) as Body;
}

async function fail(...request: Parameters<typeof call>): Promise<string> {
  const response = await call(...request);
  return `${response.status} ${((await response.json()) as { error: { code: string } }).error.code}`;
}

const readAll = async () => (await client.getAll({ prefix: '' })).kvs.map(kv => [kv.keyBytes, kv.valueBytes]);

test('keys has sizes and previews only on request, and a preview splits no character', async () => {
  await client.put('a', '€'.repeat(100));
  await client.put('b', Uint8Array.of(0xff));
  const describe = async (query: string) =>
    ((await read<KeyPage>(`keys?${query}`)).items as KeyItem[]).map(item => [
      item.sizeBytes,
      item.preview ?? item.preview64,
    ]);
  assert.deepEqual(await describe('previews=true'), [
    [300, '€'.repeat(53)],
    [1, '/w=='],
  ]);
  assert.deepEqual((await describe('')).flat(), new Array(4).fill(undefined));
});

test('a search finds a text in the keys and values of all subfolders, in either case and for every page size', async () => {
  const pairs = {
    'a/1': 'GRÜN',
    'a/2': 'red',
    'a/b/grün': '',
    'a/c': `${'é'.repeat(500)}grün`,
    'a/d': '.*',
    'b/grün': '',
  };
  await client.txn({ success: Object.entries(pairs).map(([put, value]) => ({ put, value })) });
  for (const limit of [1, 2, 100]) {
    const found: KeyItem[] = [];
    let searched = 0;
    for (let from: string | undefined = ''; from !== undefined; ) {
      const page: KeyPage = await read(`keys?prefix=a/&search=Grün&previews=true&limit=${limit}&from=${from}`);
      found.push(...(page.items as KeyItem[]));
      searched += page.searched ?? 0;
      from = page.next;
    }
    assert.deepEqual([found.map(({ key }) => key), searched], [['a/1', 'a/b/grün', 'a/c'], 5]);
    assert.equal(found[2]?.preview, `${'é'.repeat(8)}grün`);
  }
  assert.equal((await read<KeyPage>('keys?search=.*')).items.length, 1, 'the text is no pattern');
});

test('an export followed by an import restores every byte, in both formats', async () => {
  await client.put(Uint8Array.of(0xff, 0), Uint8Array.of(0xfe));
  await client.put('number', '007');
  const original = await readAll();
  for (const format of ['yaml', 'json']) {
    await client.put('leased', '', { lease: await client.leaseGrant({ ttlSeconds: 3_600 }) });
    const response = await call(`export?format=${format}`);
    assert.deepEqual(
      ['kvorum-exported', 'kvorum-leased'].map(name => response.headers.get(name)),
      ['2', '1'],
    );
    const file = new Uint8Array(await response.arrayBuffer());
    await client.delete({ prefix: '' });
    assert.equal((await read<ImportReport>('import', file)).created, 2);
    assert.deepEqual(await readAll(), original);
  }
});

test('an import with the plan of a dry run writes nothing if it would make other changes', async () => {
  await client.put('app/old', '');
  await client.put('outside', '');
  const path = 'import?replace=true&prefix=app/';
  const { plan, changes } = await read<ImportReport>(`${path}&dryRun=true`, 'app/new: 1');
  assert.deepEqual(changes, [
    { kind: 'delete', key: 'app/old' },
    { kind: 'create', key: 'app/new' },
  ]);
  await client.put('app/unseen', '');
  const before = await readAll();
  assert.equal(await fail(`${path}&plan=${plan}`, 'app/new: 1'), '409 plan');
  assert.deepEqual(await readAll(), before);
  await client.delete('app/unseen');
  await read(`${path}&plan=${plan}`, 'app/new: 1');
  assert.deepEqual(
    (await client.getAll({ prefix: '' })).kvs.map(({ key }) => key),
    ['app/new', 'outside'],
  );
});

test('an import with the plan of a dry run writes nothing if one of its keys or values has changed since', async () => {
  const path = 'import?replace=true';
  const file = 'updated: 1\nsame: old';
  for (const key of ['updated', 'deleted', 'same']) {
    for (const each of ['updated', 'deleted', 'same']) await client.put(each, 'old');
    const { plan } = await read<ImportReport>(`${path}&dryRun=true`, file);
    assert.equal(await fail(`${path}&plan=${plan}`, file.replace('1', '2')), '409 plan');
    await client.put(key, 'theirs');
    const before = await readAll();
    assert.equal(await fail(`${path}&plan=${plan}`, file), '409 plan', key);
    assert.deepEqual(await readAll(), before);
  }
});

test('an import with a plan writes nothing if a restore has given the revision of a key to another value', async () => {
  for (const file of ['key: mine', 'other: 1']) {
    const checkpoint = await cluster.checkpoint();
    await client.put('key', 'seen');
    const { plan } = await read<ImportReport>('import?replace=true&dryRun=true', file);
    await checkpoint.restore();
    await checkpoint.release();
    await client.put('key', 'unseen');
    assert.equal(await fail(`import?replace=true&plan=${plan}`, file), '409 plan');
  }
});

/** Imports with an application's client, because rules do not match the lab's own requests. */
async function importUnderRules(query: string, file: string): Promise<ImportReport> {
  const reader = await (await findReadAccess(cluster.host, undefined)).identify();
  const target = { client, reader, state: await read<ClusterState>('state'), resources: cluster.host.resources };
  return await importKeyFile(target, new URLSearchParams(query), Buffer.from(file), new AbortController().signal);
}

test('an import keeps a change that another client makes between the check of the plan and the write', async () => {
  await client.put('old', '');
  const { plan } = await read<ImportReport>('import?replace=true&dryRun=true', 'new: 1');
  const rule = cluster.inject({ method: 'Txn', key: 'old', hold: true, times: 1 });
  const importing = importUnderRules(`replace=true&plan=${plan}`, 'new: 1');
  const held = await rule.next();
  await client.put('old', 'theirs');
  held.release();
  const { created, deleted, conflicts } = await importing;
  assert.deepEqual([created, deleted, conflicts], [1, 0, 1]);
  assert.equal((await client.get('old'))?.value, 'theirs');
});

test('a failed import has the code partial only if it may have written changes', async () => {
  const importAfter = async (puts: number, ...faults: RuleOptions[]): Promise<string> => {
    cluster.heal();
    await client.delete({ prefix: '' });
    await client.put('old', '');
    // Of the import's transactions, only the last one names this key.
    for (const fault of faults) cluster.inject({ method: 'Txn', key: 'old', times: 1, ...fault });
    const file = Array.from({ length: puts }, (_, at) => `k${at}: 1\n`).join('');
    const { status, code } = await importUnderRules('replace=true', file).then(
      () => assert.fail('imported'),
      toLabError,
    );
    return `${status} ${code}, keys: ${(await readAll()).length}`;
  };
  const refused = { error: 'invalid-token', times: 100 } as const;
  assert.equal(await importAfter(2, refused), '401 login, keys: 1');
  assert.equal(await importAfter(130, refused), '401 partial, keys: 129');
  assert.equal(await importAfter(2, { error: 'timeout', when: 'after' }, refused), '401 partial, keys: 2');
  assert.equal(await importAfter(2, { error: 'no-space' }), '503 etcd, keys: 1');
  assert.equal(await importAfter(2, { error: 'no-space', when: 'after' }), '503 partial, keys: 2');
});

test('an import reports the updates that replace valid JSON with invalid JSON', async () => {
  const long = JSON.stringify({ text: 'x'.repeat(1_000) });
  for (const [key, value] of Object.entries({ broken: long, kept: long, text: 'a' })) await client.put(key, value);
  const file = JSON.stringify({ broken: long.slice(0, -1), kept: '[]', text: '{' });
  const { brokenJson, changes } = await read<ImportReport>('import?dryRun=true', file);
  assert.equal(brokenJson, 1);
  assert.deepEqual(
    changes.filter(({ breaksJson }) => breaksJson),
    [{ kind: 'update', key: 'broken', breaksJson: true }],
  );
});

test('an invalid file or parameter is rejected, and nothing is written', async () => {
  assert.equal(await fail('import', 'a: 1\na: 2'), '400 file');
  assert.equal(await fail('import?dryRun=yes', 'a: 1'), '400 query');
  assert.equal(await fail('import?prefix=a', 'a: 1'), '400 query');
  assert.equal(await fail('import', new Uint8Array(IMPORT_BYTES_MAX + 1)), '413 size');
  assert.equal(await fail('export?format=xml'), '400 query');
  assert.deepEqual(await readAll(), []);
});

test('the connection of an oversized import serves the next request', async t => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.after(() => agent.destroy());
  const post = async (body: string | Uint8Array) => {
    const sent = request(`${lab.variable}/lab/import?dryRun=true`, { method: 'POST', agent }).end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return { status: response.resume().statusCode, port: sent.socket?.localPort };
  };
  const refused = await post(new Uint8Array(2 * IMPORT_BYTES_MAX));
  assert.equal(refused.status, 413);
  assert.deepEqual(await withDeadline(post('a: 1'), 'the next response'), { ...refused, status: 200 });
});

test('the thread that serves clients neither parses nor formats a key file', async t => {
  // The parser adds every entry to the builder, and the writer of JSON quotes every value.
  const add = t.mock.method(KeyFileBuilder.prototype, 'add');
  const stringify = t.mock.method(JSON, 'stringify');
  assert.equal((await read<ImportReport>('import', 'a: text of the value')).created, 1);
  assert.deepEqual(await read('export?format=json'), { a: 'text of the value' });
  assert.equal(add.mock.callCount(), 0);
  assert.ok(!stringify.mock.calls.some(call => call.arguments[0] === 'text of the value'));
});

test("with auth enabled, a search, an export and an import have only the permissions of the request's user", async t => {
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.user.add('guest', 'secret');
  await client.auth.enable();
  t.after(() => client.auth.disable());
  const login = await call('../v3/auth/authenticate', '{"name":"guest","password":"secret"}');
  const headers = { 'etcd-token': ((await login.json()) as { token: string }).token };
  for (const [path, body] of [['keys?search=a'], ['export'], ['import?dryRun=true', 'a: 1']] as const) {
    assert.equal(await fail(path, body), '401 login', path);
    assert.equal(await fail(path, body, headers), '403 permission', path);
  }
});
