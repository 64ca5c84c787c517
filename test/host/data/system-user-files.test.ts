/** Starts and restores leave the user's files alone, in the data directory and next to it. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { startCluster } from 'kvorum';
import { snapshotCommand } from '../../../src/cli/snapshot/command.js';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { temporaryDirectory } from '../../support/directory.js';
import { treeOf } from '../../support/etcd-restore.js';
import { runSubcommand } from '../../support/subcommand.js';
import { ONE_THREAD } from '../threads.js';

const root = temporaryDirectory();
const snapshot = join(root, 'snapshot.db');
const source = await startCluster({ members: 1 });
after(() => source.close());
await source.client().put('key', 'saved');
await source.snapshot(snapshot);
const from = source.endpoints[0] as string;

/** Creates a directory with these files, and returns its path. */
function directoryWith(name: string, ...files: string[]): string {
  for (const file of files) {
    mkdirSync(dirname(join(root, name, file)), { recursive: true });
    writeFileSync(join(root, name, file), 'mine\n');
  }
  return join(root, name);
}

for (const file of ['lock', 'lock/notes', 'm1', 'm1/notes', 'tls/ca.pem', 'tls/server-key.pem']) {
  test(`a new cluster rejects a data directory with the user's own ${file}`, async () => {
    const dataDir = directoryWith(file.replace('/', '-'), file);
    const files = treeOf(dataDir);
    const options = { dataDir, members: 1, tls: file.startsWith('tls') };
    await assert.rejects(startCluster(options), { code: 'KVORUM_FILE_EXISTS' });
    assert.deepEqual(treeOf(dataDir), files);
  });
}

test('an empty lock file remains after the directory is closed', () => {
  const dataDir = directoryWith('empty-lock', 'notes');
  writeFileSync(join(dataDir, 'lock'), '');
  DataDirectory.open(dataDir, { ephemeral: false }).close();
  assert.equal(readFileSync(join(dataDir, 'lock'), 'utf8'), '');
});

test('a restore keeps files that have the names of its temporary files', async () => {
  const parent = directoryWith('siblings', 'data.restoring/notes', 'data.restoring-2', 'data.from-server');
  const files = treeOf(parent);
  await using cluster = await startCluster({ dataDir: join(parent, 'data'), members: 1, from });
  assert.equal((await cluster.client().get('key'))?.value, 'saved');
  assert.deepEqual(
    treeOf(parent).filter(name => name.startsWith('data.')),
    files,
  );
});

test('a restore into a volume keeps the directory and lost+found, also if the start then fails', async () => {
  const dataDir = directoryWith('volume', 'lost+found/#12');
  const [files, inode] = [treeOf(dataDir), statSync(dataDir).ino];
  const ports = [Number(new URL(from).port)];
  await assert.rejects(startCluster({ ...ONE_THREAD, dataDir, ports, fromSnapshot: snapshot }), {
    code: 'KVORUM_ADDRESS_IN_USE',
  });
  await assert.rejects(startCluster({ ...ONE_THREAD, dataDir, fromSnapshot: root }), {
    code: 'KVORUM_SNAPSHOT_FAILED',
  });
  assert.deepEqual(treeOf(dataDir), files);
  await using cluster = await startCluster({ dataDir, members: 1, from });
  assert.equal((await cluster.client().get('key'))?.value, 'saved');
  assert.deepEqual(readdirSync(dataDir).sort(), [
    '.gitignore',
    '.kvorum-ports',
    '.kvorum-running',
    'cluster.json',
    'cluster.json.copy',
    'kvorum-directory.id',
    'lock',
    'lost+found',
    'm1',
  ]);
  assert.equal(statSync(dataDir).ino, inode);
});

test("snapshot restore ignores etcdctl's connection flags, before and after the subcommand", async () => {
  const dataDir = join(root, 'flags');
  const before = ['--endpoints', 'https://127.0.0.1:1', '--insecure-transport=false', '--dial-timeout=1s'];
  const rest = ['--cacert', 'no.pem', '--cert=no.pem', '--key=no.pem', '--user', 'root', '-w', 'json', '--debug'];
  const own = ['--data-dir', dataDir, '--members', '1', '--skip-hash-check=false'];
  assert.equal((await runSubcommand(snapshotCommand, ...before, 'restore', snapshot, ...rest, ...own)).code, 0);
  assert.deepEqual(readdirSync(dataDir).sort(), ['.gitignore', 'cluster.json', 'cluster.json.copy', 'm1']);
  await assert.rejects(runSubcommand(snapshotCommand, 'restore', snapshot, '--endpoint=x'), {
    code: 'KVORUM_INVALID_OPTION',
  });
});
