/** The option `initialKeys` and the flag `--initial-keys`. */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterOptions, connect } from 'kvorum';
import pino from 'pino';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { startTestCluster } from '../../support/cluster.js';
import { KVORUM, KVORUM_ETCD, runCommand, runKvorum, startKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { READY_MESSAGE, startServer } from '../../support/server.js';
import { eventuallyResolves } from '../../support/wait.js';

function writeKeys(t: TestContext, contents: string): { file: string; dataDir: string } {
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, 'keys.yaml'), contents);
  return { file: join(directory, 'keys.yaml'), dataDir: join(directory, 'data') };
}

function numberedKeys(count: number): string {
  return Array.from({ length: count }, (_, at) => `k${at}: ${at}\n`).join('');
}

async function readStore(cluster: Cluster): Promise<string[]> {
  return (await cluster.client().getAll({ prefix: '' })).kvs.map(({ key, value }) => `${key}=${value}`);
}

test('initialKeys stores strings and bytes as given and other values as JSON, and a fork loads none', async t => {
  const value = { list: [1, null], absent: undefined };
  // biome-ignore lint/suspicious/noThenProperty: this key must not be taken for a promise
  const initialKeys = { a: '007', b: Buffer.from('x'), c: value, d: 1.5, then: false };
  const cluster = await startTestCluster(t, { initialKeys });
  assert.deepEqual(await readStore(cluster), ['a=007', 'b=x', 'c={"list":[1,null]}', 'd=1.5', 'then=false']);
  await cluster.client().delete({ from: 'b' });
  const fork = await cluster.fork();
  t.after(() => fork.close());
  assert.deepEqual(await readStore(fork), ['a=007']);
});

test('initialKeys replaces the leased keys of a snapshot, so that they outlast the lease', async t => {
  const source = await startTestCluster(t, { members: 1 });
  const { id: lease } = await source.client().leaseGrant({ ttlSeconds: 1_000 });
  for (const key of ['changed', 'other', 'same']) await source.client().put(key, 'old', { lease });
  const fromSnapshot = join(temporaryDirectory(t), 'snapshot.db');
  await source.snapshot(fromSnapshot);
  const cluster = await startTestCluster(t, { members: 1, fromSnapshot, initialKeys: { changed: 'new', same: 'old' } });
  await cluster.client().leaseRevoke(lease);
  assert.deepEqual(await readStore(cluster), ['changed=new', 'same=old']);
});

test('only a new cluster reads the file of initialKeys, and a restart logs no warning', async t => {
  const { file, dataDir } = writeKeys(t, 'a: 1\nb: 2\n');
  const first = await startTestCluster(t, { members: 1, dataDir, initialKeys: file });
  await first.client().delete('a');
  await first.close();
  const records: { level: number; msg: string }[] = [];
  const logger = pino({}, { write: line => void records.push(JSON.parse(line)) });
  for (const options of [{ initialKeys: file }, { initialKeys: `${file}.missing` }, {}]) {
    const cluster = await startTestCluster(t, { members: 1, dataDir, logger, logLevel: 'info', ...options });
    assert.deepEqual(await readStore(cluster), ['b=2']);
    await cluster.close();
  }
  const ofKeys = records.filter(({ msg }) => msg.includes('only for a new cluster'));
  assert.deepEqual(
    ofKeys.map(({ level }) => logger.levels.labels[level]),
    ['info', 'info'],
  );
});

/** Starts and closes a cluster, and returns the number of its warnings that recommend an import. */
async function countWarnings(t: TestContext, dataDir: string, initialKeys: string): Promise<number> {
  const lines: string[] = [];
  const logger = pino({}, { write: line => void lines.push(line) });
  await (await startTestCluster(t, { members: 1, dataDir, logger, logLevel: 'warn', initialKeys })).close();
  return lines.filter(line => line.includes('kvorum import')).length;
}

test('every restart warns while the file of initialKeys differs from the loaded one', async t => {
  const { file, dataDir } = writeKeys(t, '');
  const counts: number[] = [];
  for (const contents of ['a: 1\nb: 2', 'a: 1\nb: 2', 'c: 3', 'c: 3', 'a: 1', 'a: 1\nb: 2']) {
    writeFileSync(file, contents);
    counts.push(await countWarnings(t, dataDir, file));
  }
  assert.deepEqual(counts, [0, 0, 1, 1, 1, 0]);
});

test('a cluster without a digest, as of 0.8.0, warns until it has had the keys of the file of initialKeys', async t => {
  const { file, dataDir } = writeKeys(t, 'a: 1');
  const counts: number[] = [];
  for (const value of ['0', '0', '1', '2']) {
    const cluster = await startTestCluster(t, { members: 1, dataDir });
    await cluster.client().put('a', value);
    await cluster.close();
    counts.push(await countWarnings(t, dataDir, file));
  }
  assert.deepEqual(counts, [1, 1, 0, 0]);
});

test('invalid initial keys fail the start before the data directory is created', async t => {
  const { file, dataDir } = writeKeys(t, 'a: 1\na: 2\n');
  const circular: Record<string, unknown> = {};
  circular.self = circular;
  const values = [undefined, Number.NaN, 1n, () => {}, new Map(), [Buffer.from('x')], circular, 'x'.repeat(2_000_000)];
  const cases = {
    KVORUM_INVALID_KEY_FILE: [file, { '': 'x' }, new Map(), new URL('file:///a'), ...values.map(a => ({ a }))],
    KVORUM_FILE_ACCESS: [`${file}.missing`, join(file, '..')],
    KVORUM_INVALID_OPTION: ['', 7, [file], Promise.resolve({})],
  };
  for (const [code, inputs] of Object.entries(cases)) {
    for (const initialKeys of inputs) {
      const options = { members: 1, dataDir, initialKeys } as ClusterOptions;
      await assert.rejects(startTestCluster(t, options), { name: 'StartError', code, message: /^.*$/ });
      assert.equal(existsSync(dataDir), false);
    }
  }
});

test('initial keys are written over the data of another server, also if that requires a login', async t => {
  const source = await startTestCluster(t, { members: 1, initialKeys: { a: 'source', b: 'source' }, bcryptCost: 4 });
  const client = source.client();
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  const from = { endpoints: source.endpoints, username: 'root', password: 'secret' };
  // A restore publishes a missing directory and an existing one in different ways.
  for (const dataDir of [temporaryDirectory(t), join(temporaryDirectory(t), 'data')]) {
    const copy = await startTestCluster(t, { members: 1, dataDir, from, tls: true, initialKeys: { b: 'own' } });
    assert.deepEqual(await readStore(copy), ['a=source', 'b=own']);
    await copy.close();
  }
});

test('a client that connects during the start sees all initial keys', async t => {
  const { file } = writeKeys(t, numberedKeys(300));
  const ports = await freePorts(1);
  const client = connect({ endpoints: `127.0.0.1:${ports[0]}` });
  t.after(() => client.close());
  const [{ count }] = await Promise.all([
    eventuallyResolves(() => client.getAll({ prefix: '' }, { countOnly: true })),
    startTestCluster(t, { members: 1, ports, maxTxnOps: 1, initialKeys: file }),
  ]);
  assert.equal(count, 300);
});

test('after a start is killed while it loads, a start without the keys fails and one with them loads the rest', async t => {
  const { file, dataDir } = writeKeys(t, numberedKeys(10_000));
  const flags = ['--members', '1', '--port', '0', '--data-dir', dataDir, '--max-txn-ops', '1'];
  const killed = startKvorum(t, [...flags, '--initial-keys', file]);
  await killed.waitForLine('loading the initial keys');
  assert.doesNotMatch((await killed.stop('SIGKILL')).stderr, new RegExp(READY_MESSAGE));
  await assert.rejects(startTestCluster(t, { members: 1, dataDir }), { code: 'KVORUM_DATA_DIR_MISMATCH' });
  const cluster = await startTestCluster(t, { members: 1, dataDir, initialKeys: file });
  assert.equal((await readStore(cluster)).length, 10_000);
  await cluster.close();
});

test('initial keys that exceed the quota fail the start', async t => {
  const initialKeys = Object.fromEntries(Array.from({ length: 8 }, (_, at) => [`k${at}`, 'x'.repeat(1_000_000)]));
  await assert.rejects(startTestCluster(t, { members: 1, quotaBackendBytes: 2_000_000, initialKeys }), {
    code: 'KVORUM_NO_SPACE',
  });
});

test('kvorum exec runs its command after it has loaded --initial-keys', async t => {
  const { file } = writeKeys(t, 'a: 007\n');
  const { stdout } = await runKvorum([
    'exec',
    '--members=1',
    '--initial-keys',
    file,
    '--',
    process.execPath,
    KVORUM,
    'get',
    'a',
  ]);
  assert.equal(stdout, 'a\n007\n');
});

test('kvorum-etcd loads --initial-keys as a single member, and rejects them with members in other processes', async t => {
  const { file, dataDir } = writeKeys(t, 'a: 007\n');
  const [url, peer, other] = (await freePorts(3)).map(port => `http://127.0.0.1:${port}`);
  const args = [KVORUM_ETCD, '--data-dir', dataDir, '--initial-keys', file, `--initial-advertise-peer-urls=${peer}`];
  args.push(`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`, `--listen-peer-urls=${peer}`);
  const rejected = await runCommand(process.execPath, [...args, `--initial-cluster=default=${peer},other=${other}`]);
  assert.match(rejected.stderr, /needs all members in one process/);
  assert.deepEqual([rejected.code, existsSync(dataDir)], [1, false]);
  const server = await startServer(t, process.execPath, args, READY_MESSAGE);
  assert.equal((await runKvorum(['get', 'a', `--endpoints=${url}`])).stdout, 'a\n007\n');
  await server.stop();
});
