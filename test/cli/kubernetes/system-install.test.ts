/** `kvorum kubernetes install` against a local server. No test may use the default index. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { kubernetesCommand } from '../../../src/cli/kubernetes/command.js';
import { findBinary } from '../../../src/kubernetes/binaries/find.js';
import { findStore, releaseDirectory } from '../../../src/kubernetes/binaries/store.js';
import { platform } from '../../../src/runtime/platform.js';
import { runSubcommand } from '../../support/subcommand.js';
import { API_SERVER_FILE, archive, SETS_STORE, setUp } from './install-support.js';
import { API_SERVER, createArchive, type Entry } from './release-server.js';

test('install selects the newest stable release of this platform that matches the version', async t => {
  const { store, server, install } = await setUp(t);
  for (const version of ['1.34.2', '1.35.0-alpha.3', '1.34.10', '1.3.0', '1.33.1']) server.add(version, archive);
  server.add('1.36.0', archive, { platform: 'plan9-amd64' });
  const cases = [
    [undefined, '1.34.10'],
    ['1.3', '1.3.0'],
    ['1.34.2', '1.34.2'],
    ['1.35.0-alpha.3', '1.35.0-alpha.3'],
  ] as const;
  for (const [pattern, version] of cases) {
    const directory = releaseDirectory(store, version);
    assert.deepEqual(await install(pattern), { directory, isNew: true });
    assert.deepEqual(readFileSync(join(directory, API_SERVER_FILE)), API_SERVER);
  }
  for (const pattern of ['1.35', '1.36', '1.34.1']) {
    await assert.rejects(install(pattern), { code: 'KVORUM_INVALID_OPTION', message: /1\.34\.10, 1\.34\.2, 1\.33\.1/ });
  }
  assert.equal(readdirSync(store).length, cases.length);
});

test('install sends no request for an installed version, and only reads the index for the newest one', async t => {
  const { server, install } = await setUp(t);
  server.add('1.34.1', archive);
  const { directory } = await install();
  server.requests.length = 0;
  for (const pattern of ['1.34', '1.34.1', undefined])
    assert.deepEqual(await install(pattern), { directory, isNew: false });
  assert.deepEqual(server.requests, ['/index.yaml']);
});

test('concurrent installations of one release both succeed', async t => {
  const { store, server, install } = await setUp(t);
  server.add('1.34.1', archive);
  const results = await Promise.all([install(), install()]);
  assert.deepEqual(results.map(({ isNew }) => isNew).sort(), [false, true]);
  assert.deepEqual(readdirSync(store), [basename(results[0].directory)]);
});

test('install rejects an archive with another checksum, and leaves nothing', async t => {
  const { store, server, install } = await setUp(t);
  server.add('1.34.1', archive, { hashed: Buffer.from('another archive') });
  await assert.rejects(install(), { code: 'KVORUM_CHECKSUM_MISMATCH' });
  assert.deepEqual(readdirSync(store), []);
});

test("install ignores an archive's paths, permissions and other files", async t => {
  const { home, store, server, install } = await setUp(t);
  const body = Buffer.from('program');
  const entries: Entry[] = [
    { name: '../../../kube-apiserver', body, mode: 0o4777 },
    { name: 'out', type: 'symlink', linkname: home },
    { name: 'out/kubectl', body, mode: 0o600 },
    { name: '../../../notes.txt', body },
  ];
  server.add('1.34.1', await createArchive(entries));
  const { directory } = await install();
  assert.deepEqual(readdirSync(directory).sort(), [API_SERVER_FILE, `kubectl${platform.executableSuffix}`]);
  assert.equal(statSync(join(directory, API_SERVER_FILE)).mode & 0o7000, 0);
  assert.deepEqual([readdirSync(home), readdirSync(store)], [['kubebuilder-envtest'], [basename(directory)]]);
  assert.equal(readdirSync(join(home, 'kubebuilder-envtest')).length, 1);
  assert.ok(findBinary('kubectl', { directory }));
});

test('install rejects an invalid archive, and leaves nothing', async t => {
  const { store, server, install } = await setUp(t);
  const program = { name: 'kube-apiserver', body: Buffer.from('program') };
  const archives = [
    await createArchive([{ name: 'kube-apiserver', type: 'symlink', linkname: 'kubectl' }]),
    await createArchive([program, { name: 'kubectl', type: 'link', linkname: 'kube-apiserver' }]),
    await createArchive([program, { ...program, name: 'other/kube-apiserver' }]),
    await createArchive([{ ...program, name: 'kubectl' }]),
    archive.subarray(0, archive.length / 2),
    gzipSync(API_SERVER),
    Buffer.from('<html>'),
    Buffer.alloc(0),
  ];
  for (const [at, bytes] of archives.entries()) {
    server.add(`1.34.${at}`, bytes);
    await assert.rejects(
      install(`1.34.${at}`),
      { code: 'KVORUM_DOWNLOAD_FAILED', message: /^invalid archive/ },
      `${at}`,
    );
  }
  assert.deepEqual(readdirSync(store), []);
});

test('install rejects a missing or invalid index', async t => {
  const { server, install } = await setUp(t);
  await assert.rejects(install(undefined, { indexUrl: new URL('other', server.indexUrl) }), { message: /status 404/ });
  server.add('1.34.1', archive);
  const valid = server.index;
  const edits = [valid.replace(/hash: .*/, 'hash: 00'), valid.replace(/selfLink: .*/, 'selfLink: file:///archive')];
  for (const index of ['', '<html>', 'releases: [', 'releases: none', ...edits, '#'.repeat(10_000_001)]) {
    server.index = index;
    await assert.rejects(install(), { code: 'KVORUM_DOWNLOAD_FAILED' }, index.slice(0, 100));
  }
});

test("install does not replace the user's files in a release's directory", async t => {
  const { store, server, install } = await setUp(t);
  server.add('1.34.1', archive);
  const directory = releaseDirectory(store, '1.34.1');
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'notes.txt'), 'mine');
  await assert.rejects(install('1.34'), { code: 'KVORUM_FILE_EXISTS' });
  assert.deepEqual(readdirSync(directory), ['notes.txt']);
});

test('install fails at once if the server fails or disconnects, leaves nothing, and then succeeds', async t => {
  const { store, server, install, stall } = await setUp(t);
  server.add('1.34.1', archive);
  server.faults.push(response => void response.writeHead(503).flushHeaders());
  await assert.rejects(install(), { code: 'KVORUM_DOWNLOAD_FAILED', message: /status 503/ });
  void stall().then(response => response.destroy());
  await assert.rejects(install(), { code: 'KVORUM_DOWNLOAD_FAILED' });
  assert.deepEqual(server.requests, ['/index.yaml', '/files/1.34.1', '/index.yaml', '/files/1.34.1']);
  assert.deepEqual(readdirSync(store), []);
  const { directory } = await install();
  assert.deepEqual(readFileSync(join(directory, API_SERVER_FILE)), API_SERVER);
});

test('the command prints the directory in which findBinary looks', SETS_STORE, async t => {
  const { home, server, spawnInstall } = await setUp(t);
  server.add('1.34.1', archive);
  const environment = { XDG_DATA_HOME: home };
  assert.throws(
    () => findBinary('kube-apiserver', { version: '1.34', environment }),
    /kvorum kubernetes install 1\.34$/,
  );
  const { code, stdout, stderr } = await spawnInstall().waitForExit();
  const directory = releaseDirectory(findStore(environment), '1.34.1');
  assert.deepEqual([code, stdout], [0, `${directory}\n`], stderr);
  assert.equal(findBinary('kube-apiserver', { environment }), join(directory, API_SERVER_FILE));
});

test('the command rejects invalid arguments before it connects', async t => {
  const { server } = await setUp(t);
  const index = `--index=${server.indexUrl}`;
  const withUser = index.replace('//', '//user:secret@');
  const cases = [
    [index],
    ['instal', index],
    ['install', '../1.34', index],
    ['install', '1', index],
    ['install', '1.34', '1.33', index],
    ['install', '--index=index.yaml'],
    ['install', withUser],
    ['install'],
  ];
  for (const args of cases) {
    await assert.rejects(
      runSubcommand(kubernetesCommand, ...args),
      { code: 'KVORUM_INVALID_OPTION', message: /^(?!.*secret)/ },
      `${args}`,
    );
  }
  assert.deepEqual(server.requests, []);
});
