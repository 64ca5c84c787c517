/**
 * Compatibility with data of the first release and of future releases. format-1.json.gz holds a data directory in
 * format 1 (each file's bytes in base64): three members that were killed while serving.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, type TestContext, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { startCluster } from 'kvorum';
import { decodeStamp, encodeStamp, type Stamp } from '../../../src/base/format.js';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { packageRoot } from '../../support/package-root.js';
import { ONE_THREAD } from '../threads.js';

let directory = '';

beforeEach(t => {
  directory = temporaryDirectory(t as TestContext);
  const packed = gunzipSync(readFileSync(join(packageRoot, 'test/host/data/format-1.json.gz')));
  for (const [name, bytes] of Object.entries(JSON.parse(packed.toString()) as Record<string, string>)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), Buffer.from(bytes, 'base64'));
  }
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

test('a data directory of the first release opens with all data, and is migrated to format 2', async () => {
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
  for (const name of ['m1', 'm2', 'm3']) assert.deepEqual(readdirSync(join(directory, name)), ['format-2']);
  assert.equal(JSON.parse(readFileSync(join(directory, 'cluster.json'), 'utf8')).formatVersion, 2);
});

test("a migration keeps the user's files, and the folder still counts as a member's store", async () => {
  writeFileSync(join(directory, 'm1', 'notes.txt'), '');
  mkdirSync(join(directory, 'm1', 'lost+found'));
  await (await startCluster(withTestDefaults({ ...ONE_THREAD, members: 3, dataDir: directory }))).close();
  assert.deepEqual(readdirSync(join(directory, 'm1')).sort(), ['format-2', 'lost+found', 'notes.txt']);
  const opened = DataDirectory.open(directory, { ephemeral: false });
  try {
    assert.doesNotThrow(() => opened.checkMemberDirectory('m1'));
  } finally {
    opened.close();
  }
});

test('a newer format in one member rejects the start before any member is written to', async () => {
  rewriteStamp('m3', { formatVersion: 3 });
  const before = readAllFiles();
  await assert.rejects(startCluster(withTestDefaults({ ...ONE_THREAD, members: 3, dataDir: directory })), {
    code: 'KVORUM_DATA_DIR_MISMATCH',
    message: /m3 was written in format 3, newer than format 2 of this version: use the version that/,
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
  writeFileSync(file, readFileSync(file, 'utf8').replace('"formatVersion": 2', '"formatVersion": 1'));
  const opened = DataDirectory.open(directory, { ephemeral: false });
  const description = opened.describe();
  assert.equal(description?.formatVersion, 1);
  opened.upgradeFormatVersion();
  assert.deepEqual(opened.describe(), { ...description, formatVersion: 2 });
  opened.close();
});
