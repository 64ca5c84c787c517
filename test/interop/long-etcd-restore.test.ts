/** etcd's restore procedure with etcd's own tools: save, delete the data, restore, start with the same command line. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, GrpcCode } from 'kvorum';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { KVORUM_ETCD, readOutput, runKvorum, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { type EtcdVersion, requireEtcd } from '../support/etcd.js';
import { treeOf } from '../support/etcd-restore.js';
import { READY_MESSAGE, startKvorumServer, startServer } from '../support/server.js';
import { RARE_ELECTIONS_FLAGS } from '../support/subject.js';
import { ETCDCTL_TIMEOUT_FLAGS, NO_ELECTIONS_FLAGS } from '../support/timeouts.js';

const ROOT = { username: 'root', password: 'secret' };

/** Returns the programs and command lines of a test; undefined if the release is not available. */
async function setUp(t: TestContext, release: EtcdVersion, count = 1) {
  const binaries = await requireEtcd(t, release);
  if (binaries === undefined) return undefined;
  const directory = temporaryDirectory(t);
  const urls = (await freePorts(2 * count)).map(port => `http://127.0.0.1:${port}`);
  const peers = urls.splice(count);
  const run = (program: string, args: readonly string[]) => readOutput(program, args, { cwd: directory });
  const etcdutl = join(dirname(binaries.control), 'etcdutl');
  const restorer = existsSync(etcdutl) ? etcdutl : binaries.control;
  const membership = (at: number) => [
    `--name=n${at}`,
    `--data-dir=${join(directory, `d${at}`)}`,
    `--initial-advertise-peer-urls=${peers[at]}`,
    `--initial-cluster=${peers.map((url, each) => `n${each}=${url}`).join()}`,
  ];
  const flags = (at: number) => [
    ...membership(at),
    `--listen-peer-urls=${peers[at]}`,
    `--listen-client-urls=${urls[at]}`,
    `--advertise-client-urls=${urls[at]}`,
  ];
  return {
    binaries,
    directory,
    urls,
    flags,
    control: (...args: string[]) =>
      run(binaries.control, [`--endpoints=${urls[0]}`, ...ETCDCTL_TIMEOUT_FLAGS, ...args]),
    start: (at: number, ...more: string[]) =>
      startCommand(t, process.execPath, [KVORUM_ETCD, ...flags(at), ...more], {
        cwd: directory,
        env: { TMPDIR: directory },
      }),
    /** Restores with a token that the command line does not have, as etcd's documentation does. */
    async restore(at: number, file: string, ...more: string[]) {
      rmSync(join(directory, `d${at}`), { recursive: true, force: true });
      await run(restorer, ['snapshot', 'restore', file, ...membership(at), '--initial-cluster-token=new', ...more]);
    },
    restoreWithDefaults: (file: string, dataDir: string) =>
      run(restorer, ['snapshot', 'restore', file, '--data-dir', dataDir]),
  };
}

for (const release of ['3.4', '3.5'] as const) {
  test(`kvorum-etcd serves a restore of etcd ${release} with the same ids, users and leases as etcd`, async t => {
    const setup = await setUp(t, release);
    if (setup === undefined) return;
    const { binaries, directory, urls, flags, control, start, restore } = setup;
    const dataDir = join(directory, 'd0');
    const first = start(0);
    await first.waitForLine(READY_MESSAGE);
    const [, lease] = (await control('lease', 'grant', '600')).split(' ');
    await control('put', 'key', 'saved', `--lease=${lease}`);
    await control('user', 'add', 'root:secret');
    await control('auth', 'enable');
    const asRoot = (...args: string[]) => control('--user=root:secret', ...args);
    await asRoot('snapshot', 'save', 'backup.db');
    await first.stop('SIGTERM');
    const observe = async () => ({
      members: await asRoot('member', 'list'),
      key: (await asRoot('get', 'key', '-w', 'fields')).replace(/"RaftTerm".*\n/, ''),
      leases: await asRoot('lease', 'list'),
      users: await asRoot('user', 'list'),
    });

    await restore(0, 'backup.db');
    const server = await startServer(t, binaries.server, flags(0), READY_MESSAGE);
    const expected = await observe();
    await server.stop();
    // An etcd has run on this restore.
    const files = treeOf(dataDir);
    const refused = await start(0).waitForExit();
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /belongs to an etcd; .*kvorum snapshot restore .* --skip-hash-check/);
    assert.deepEqual(treeOf(dataDir), files);

    await restore(0, 'backup.db');
    const etcdFiles = treeOf(join(dataDir, 'member'));
    const second = start(0);
    await second.waitForLine(READY_MESSAGE);
    assert.deepEqual(await observe(), expected);
    await assert.rejects(control('get', 'key'));
    await asRoot('put', 'key', 'written');
    await second.stop('SIGKILL');
    const third = start(0);
    await third.waitForLine(READY_MESSAGE);
    await using client = connect({ endpoints: urls, ...ROOT });
    assert.equal((await client.get('key'))?.value, 'written');
    assert.deepEqual(treeOf(join(dataDir, 'member')), etcdFiles);
    await third.stop('SIGTERM');

    await (await startServer(t, binaries.server, flags(0), READY_MESSAGE)).stop();
    await assert.rejects(start(0).waitForLine(READY_MESSAGE), /has since been used by an etcd/);
  });
}

test('an import keeps the revision and the compaction of etcdutl --bump-revision --mark-compacted', async t => {
  const setup = await setUp(t, '3.5');
  if (setup === undefined) return;
  const { urls, control, start, restore } = setup;
  const first = start(0);
  await first.waitForLine(READY_MESSAGE);
  await control('put', 'key', 'saved');
  await control('snapshot', 'save', 'backup.db');
  await first.stop('SIGTERM');
  await restore(0, 'backup.db', '--bump-revision=1000', '--mark-compacted');
  for (const next of [1_003, 1_004]) {
    const server = start(0);
    await server.waitForLine(READY_MESSAGE);
    await using client = connect({ endpoints: urls });
    assert.equal((await client.get('key'))?.value, 'saved');
    await assert.rejects(client.get('key', { revision: 1_001 }), { code: GrpcCode.OutOfRange });
    assert.equal((await client.put('next', '')).revision, next);
    await server.stop('SIGTERM');
  }
});

test('three processes import their own directories, and reject one from another snapshot', async t => {
  const setup = await setUp(t, '3.4', 3);
  if (setup === undefined) return;
  const { directory, urls, control, start, restore } = setup;
  const startAll = async (...members: number[]) => {
    const processes = members.map(at => start(at, ...RARE_ELECTIONS_FLAGS));
    await Promise.all(processes.map(each => each.waitForLine(READY_MESSAGE)));
    return () => Promise.all(processes.map(each => each.stop('SIGTERM')));
  };
  const check = async (value: string) => {
    for (const url of urls) {
      await using client = connect({ endpoints: url });
      assert.equal((await client.get('key'))?.value, value);
      assert.deepEqual((await client.memberList()).map(({ name }) => name).sort(), ['n0', 'n1', 'n2']);
    }
  };
  let stop = await startAll(0, 1, 2);
  for (const value of ['old', 'saved']) {
    await control('put', 'key', value);
    await control('snapshot', 'save', `${value}.db`);
  }
  await stop();

  for (const at of [0, 1, 2]) await restore(at, at === 2 ? 'old.db' : 'saved.db');
  const odd = start(2);
  await odd.waitForLine('listening for peers');
  const description = readFileSync(join(directory, 'd2', 'cluster.json'), 'utf8');
  stop = await startAll(0, 1);
  await odd.waitForLine('does not come from the same snapshot');
  assert.equal((await odd.waitForExit()).code, 1);
  assert.equal(readFileSync(join(directory, 'd2', 'cluster.json'), 'utf8'), description);

  await restore(2, 'saved.db');
  const stopLast = await startAll(2);
  await check('saved');
  await control('put', 'key', 'written');
  await Promise.all([stop(), stopLast()]);
  stop = await startAll(0, 1, 2);
  await check('written');
  await stop();
});

test('a restore without member flags, or with --wal-dir, starts with the previous command line', async t => {
  const setup = await setUp(t, '3.4');
  if (setup === undefined) return;
  const { directory, urls, control, start, restore, restoreWithDefaults } = setup;
  const first = start(0);
  await first.waitForLine(READY_MESSAGE);
  await control('put', 'key', 'saved');
  await control('snapshot', 'save', 'backup.db');
  await first.stop('SIGTERM');
  const namesWithData = async (endpoints = urls) => {
    await using client = connect({ endpoints });
    assert.equal((await client.get('key'))?.value, 'saved');
    return (await client.memberList()).map(({ name }) => name).sort();
  };

  rmSync(join(directory, 'd0'), { recursive: true });
  await restoreWithDefaults('backup.db', 'd0');
  const second = start(0);
  await second.waitForLine(READY_MESSAGE);
  assert.deepEqual(await namesWithData(), ['n0']);
  await second.stop('SIGTERM');

  await restore(0, 'backup.db', '--wal-dir=wal');
  const third = start(0, '--wal-dir=wal');
  await third.waitForLine(READY_MESSAGE);
  assert.deepEqual(await namesWithData(), ['n0']);
  await third.stop('SIGTERM');

  await restoreWithDefaults('backup.db', 'unnamed');
  await restore(0, 'backup.db');
  const connection = [`--endpoints=${urls[0]}`, '--cacert', 'missing.pem'];
  const args = [...connection, 'snapshot', 'restore', 'backup.db', '--data-dir', 'own', '--name', 'm1'];
  assert.equal((await runKvorum(args, { cwd: directory })).code, 0);
  for (const [dataDir, names] of [
    ['unnamed', ['default', 'm2', 'm3']],
    ['d0', ['n0']],
    ['own', ['m1', 'm2', 'm3']],
  ] as const) {
    const flags = ['start', '--data-dir', join(directory, dataDir), '--port', '0', ...NO_ELECTIONS_FLAGS];
    const { command, endpoints } = await startKvorumServer(t, flags);
    assert.deepEqual(await namesWithData([...endpoints]), names);
    await command.stop();
  }
});
