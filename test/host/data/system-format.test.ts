/** Compatibility with data of the first release, whose members were killed while serving, and of future releases. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { beforeEach, type TestContext, test } from 'node:test';
import { type ClusterOptions, startCluster } from 'kvorum';
import { decodeStamp, encodeStamp, type Stamp } from '../../../src/base/format.js';
import { memberCommand } from '../../../src/cli/member/command.js';
import type { ClusterDescription } from '../../../src/host/data/description.js';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { saveStopped } from '../../cli/snapshot-stopped-support.js';
import { withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { MemberProcesses } from '../../support/member-processes.js';
import { runSubcommand } from '../../support/subcommand.js';
import { ONE_THREAD } from '../threads.js';
import { unpackSample } from './samples.js';

let directory = '';

beforeEach(t => {
  directory = temporaryDirectory(t as TestContext);
  unpackSample('format-1', directory);
});

/** Returns the modification time and content of every file. */
function readAllFiles(): Map<string, string> {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  const files = names.filter(name => statSync(join(directory, name)).isFile());
  return new Map(
    files.map(name => {
      const path = join(directory, name);
      return [name, `${statSync(path).mtimeMs} ${readFileSync(path, 'base64')}`];
    }),
  );
}

function rewriteStamp(member: string, change: Partial<Stamp>): void {
  const file = join(directory, member, 'stamp');
  writeFileSync(file, encodeStamp({ ...(decodeStamp(readFileSync(file), file) as Stamp), ...change }));
}

test('a data directory of the first release opens with all data, and is migrated to format 3', async () => {
  for (let start = 1; start <= 2; start += 1) {
    await using cluster = await startCluster(withTestDefaults({ ...ONE_THREAD, members: 3, dataDir: directory }));
    const client = cluster.client();
    const { kvs } = await client.getAll({ prefix: '' });
    const found = Object.fromEntries(kvs.map(({ key, value }) => [key, value]));
    const values = Array.from({ length: 8 }, (_, at) => [`key-${at + 1}`, `value-${at + 11}`]);
    assert.deepEqual(found, {
      'key-0': 'last',
      ...Object.fromEntries(values),
      ['k'.repeat(3000)]: 'long',
      leased: 'x',
    });
    assert.equal((await client.get('key-0'))?.modRevision, 25);
    await assert.rejects(client.get('key-0', { revision: 14 }), /compacted/);
    assert.deepEqual(await client.leases(), [77n]);
    assert.deepEqual(await client.user.list(), ['alice', 'root']);
    assert.deepEqual(await client.user.get('alice'), ['reader']);
    assert.equal((await client.role.get('reader')).length, 1);
    assert.ok(await client.auth.authenticate('alice', 'wonderland'));
  }
  for (const name of ['m1', 'm2', 'm3']) assert.deepEqual(readdirSync(join(directory, name)), ['format-3']);
  assert.equal(JSON.parse(readFileSync(join(directory, 'cluster.json'), 'utf8')).formatVersion, 3);
});

test("a migration keeps the user's files, and the folder still counts as a member's store", async () => {
  writeFileSync(join(directory, 'm1', 'notes.txt'), '');
  mkdirSync(join(directory, 'm1', 'lost+found'));
  await (await startCluster(withTestDefaults({ ...ONE_THREAD, members: 3, dataDir: directory }))).close();
  assert.deepEqual(readdirSync(join(directory, 'm1')).sort(), ['format-3', 'lost+found', 'notes.txt']);
  const opened = DataDirectory.open(directory, { ephemeral: false });
  try {
    assert.doesNotThrow(() => opened.checkMemberDirectory('m1'));
  } finally {
    opened.close();
  }
});

test('a newer format in one member rejects the start before any member is written to', async () => {
  rewriteStamp('m3', { formatVersion: 4 });
  const before = readAllFiles();
  await assert.rejects(startCluster(withTestDefaults({ ...ONE_THREAD, members: 3, dataDir: directory })), {
    code: 'KVORUM_DATA_DIR_MISMATCH',
    message: /m3 was written in format 4, newer than format 3 of this version: use the version that/,
  });
  assert.deepEqual(readAllFiles(), before);
});

test('the identity header of another member keeps only that member down', async () => {
  rewriteStamp('m3', { memberId: 5n });
  await using cluster = await startCluster(
    withTestDefaults({ ...ONE_THREAD, members: 3, dataDir: directory, logLevel: 'silent' }),
  );
  assert.match(cluster.member('m3').damage ?? '', /m3 belongs to member 5, not to member 628170c800dbcee/);
});

test('upgradeFormatVersion records the current format', () => {
  const file = join(directory, 'cluster.json');
  writeFileSync(file, readFileSync(file, 'utf8').replace('"formatVersion": 3', '"formatVersion": 1'));
  const opened = DataDirectory.open(directory, { ephemeral: false });
  const description = opened.describe();
  assert.equal(description?.formatVersion, 1);
  opened.upgradeFormatVersion();
  assert.deepEqual(opened.describe(), { ...description, formatVersion: 3 });
  opened.close();
});

/** Asserts that the directory has format 1, and no files of a migration. */
function assertNotMigrated(): void {
  assert.equal(JSON.parse(readFileSync(join(directory, 'cluster.json'), 'utf8')).formatVersion, 1);
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  assert.deepEqual(
    names.filter(name => /unfinished|format-/.test(name)),
    [],
  );
}

function startOld(options: ClusterOptions = {}) {
  return startCluster(
    withTestDefaults({ ...ONE_THREAD, members: 3, dataDir: directory, logLevel: 'silent', ...options }),
  );
}

test('a migration logs its start and end as warnings, and the next start logs neither', async t => {
  const file = join(temporaryDirectory(t), 'log');
  for (let start = 1; start <= 2; start += 1) await (await startOld({ logLevel: 'warn', logOutputs: [file] })).close();
  assert.deepEqual(readFileSync(file, 'utf8').match(/migrat\w+(?= data directory)/g), ['migrating', 'migrated']);
});

test('a migration that fails at its last step leaves all members in the old format, and can be repeated', async () => {
  const obstacle = join(directory, 'cluster.json.new');
  mkdirSync(obstacle);
  await assert.rejects(startOld(), /cluster\.json\.new/);
  assertNotMigrated();
  rmSync(obstacle, { recursive: true });
  await using cluster = await startOld();
  assert.equal((await cluster.client().get('key-0'))?.value, 'last');
});

test('a damaged majority prevents the migration, also after a repair of cluster.json, until member recover', async () => {
  for (const name of ['m2/wal-0', 'm3/wal-0', 'cluster.json']) rmSync(join(directory, name));
  await assert.rejects(startOld(), { code: 'KVORUM_DATA_DIR_CORRUPT', message: /kvorum member recover/ });
  assertNotMigrated();
  assert.match((await runSubcommand(memberCommand, 'recover', '--data-dir', directory)).error, /^migrated /m);
  await using cluster = await startOld();
  assert.equal((await cluster.client().get('key-0'))?.value, 'last');
});

test('a damaged minority keeps its files, and the other members are migrated', async () => {
  rmSync(join(directory, 'm3', 'wal-0'));
  const before = readdirSync(join(directory, 'm3'));
  await using cluster = await startOld();
  assert.deepEqual(
    cluster.members.map(({ damage }) => damage !== undefined),
    [false, false, true],
  );
  assert.deepEqual(readdirSync(join(directory, 'm3')), before);
});

test('kvorum-etcd migrates only its own member, and only when no reachable peer has another version', async t => {
  const processes = await MemberProcesses.create(t);
  const file = join(directory, 'cluster.json');
  const description = JSON.parse(readFileSync(file, 'utf8')) as ClusterDescription;
  const peers = description.members.map((member, at) => ({ ...member, peerUrls: [processes.peerUrls[at]] }));
  // With a high index, the member table in the log does not replace these URLs.
  writeFileSync(file, JSON.stringify({ ...description, standsFor: 'm1', peers, membersIndex: 1_000 }));
  const initial = peers.map(({ name, peerUrls }) => `${name}=${peerUrls}`);
  const start = () => processes.start(0, '--name=m1', `--data-dir=${directory}`, `--initial-cluster=${initial}`);
  const older = createServer((_, response) => response.writeHead(412, { 'kvorum-version': '0.2.0' }).end());
  t.after(() => older.close());
  await once(older.listen(Number(new URL(processes.peerUrls[1]!).port), '127.0.0.1'), 'listening');
  assert.match(await start().waitForLine('failed to start etcd'), /runs kvorum 0\.2\.0/);
  assert.deepEqual(await processes.end([0]), [1]);
  assertNotMigrated();

  older.close();
  await start().waitForLine('migrated data directory');
  await processes.end([0], 'SIGKILL');
  assert.deepEqual(
    peers.map(({ name }) => readdirSync(join(directory, name)).includes('format-3')),
    [true, false, false],
  );
  assert.match(await start().waitForLine(/migrat(ing|ion) |pre-candidate/), /pre-candidate/);
  await processes.end([0], 'SIGKILL');
});

test('snapshot save has the last write of a directory of the first release without stamps and log folders', async t => {
  for (const member of ['m1', 'm2', 'm3']) {
    for (const name of ['stamp', 'log']) rmSync(join(directory, member, name), { recursive: true });
  }
  const { code, read } = await saveStopped(t, directory);
  assert.deepEqual([code, await read('key-0')], ['KVORUM_SNAPSHOT_INCOMPLETE', 'last']);
});
