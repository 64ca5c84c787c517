/** The import of a directory that etcd's restore has written. test/interop/long-etcd-restore.test.ts uses etcdctl. */
import assert from 'node:assert/strict';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { GrpcCode, startCluster } from 'kvorum';
import { DataDirectory } from '../../../src/host/data/directory.js';
import { parseRestoredWal } from '../../../src/host/data/etcd-wal.js';
import { encodeRecordKey, MetaKey } from '../../../src/snapshot/buckets.js';
import { encode } from '../../../src/wire/schema.js';
import { writeSnapshotFile } from '../../snapshot/write-file.js';
import { withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { RESTORED, RESTORED_WAL, treeOf, WAL_PATH, writeEtcdRestore } from '../../support/etcd-restore.js';
import { ONE_THREAD } from '../threads.js';

const root = temporaryDirectory();
const snapshot = join(root, 'snapshot.db');
const laterSnapshot = join(root, 'later.db');
const MISMATCH = { code: 'KVORUM_DATA_DIR_MISMATCH' };

before(async () => {
  await using cluster = await startCluster({ members: 1 });
  await cluster.client().put('key', 'saved');
  await cluster.snapshot(snapshot);
  await cluster.client().put('key', 'later');
  await cluster.snapshot(laterSnapshot);
});

function restored(name: string, file = snapshot): string {
  writeEtcdRestore(file, join(root, name));
  return join(root, name);
}

test('the WAL parser accepts the records of a restore, and rejects any changed, missing or extra record', () => {
  const { clusterId, id, name, peerUrls } = RESTORED;
  assert.deepEqual(parseRestoredWal(RESTORED_WAL), { clusterId, memberId: id, members: [{ id, name, peerUrls }] });
  for (let length = 0; length < RESTORED_WAL.length - 2; length++) {
    assert.equal(parseRestoredWal(RESTORED_WAL.subarray(0, length)), undefined, `${length} bytes`);
  }
  for (let offset = 0; offset < RESTORED_WAL.length; offset++) {
    const changed = Buffer.from(RESTORED_WAL);
    changed.writeUInt8(changed.readUInt8(offset) ^ 1, offset);
    // Only padding is outside the checksums.
    const parsed = parseRestoredWal(changed);
    if (parsed !== undefined) assert.deepEqual(parsed, parseRestoredWal(RESTORED_WAL), `offset ${offset}`);
  }
  assert.equal(parseRestoredWal(Buffer.concat([RESTORED_WAL, RESTORED_WAL.subarray(-24)])), undefined);
  assert.equal(parseRestoredWal(Buffer.concat([RESTORED_WAL, Buffer.alloc(512), Buffer.of(1)])), undefined);
});

test("startCluster imports a restore once, and keeps etcd's files, the name and the ids", async () => {
  const dataDir = restored('once');
  const etcdFiles = treeOf(join(dataDir, 'member'));
  for (const [expected, token] of [
    ['saved', 'etcd-cluster'],
    ['written', 'another'],
  ] as const) {
    await using cluster = await startCluster({ ...ONE_THREAD, dataDir, token });
    const client = cluster.client();
    assert.equal((await client.get('key'))?.value, expected);
    const members = (await client.memberList()).map(({ id, name, peerUrls }) => [id.toString(16), name, peerUrls]);
    assert.deepEqual(members, [[RESTORED.id, RESTORED.name, RESTORED.peerUrls]]);
    await client.put('key', 'written');
  }
  assert.equal(JSON.parse(readFileSync(join(dataDir, 'cluster.json'), 'utf8')).clusterId, RESTORED.clusterId);
  assert.deepEqual(treeOf(join(dataDir, 'member')), etcdFiles);
  assert.deepEqual(readdirSync(dataDir).sort(), [
    '.gitignore',
    '.kvorum-ports',
    'cluster.json',
    'cluster.json.copy',
    'infra0',
    'kvorum-directory.id',
    'member',
  ]);
});

test('an import adds members up to the configured number, and the result can be forked', async () => {
  await using cluster = await startCluster(withTestDefaults({ ...ONE_THREAD, dataDir: restored('three'), members: 3 }));
  assert.deepEqual(
    cluster.members.map(({ name }) => name),
    ['infra0', 'm2', 'm3'],
  );
  assert.equal(cluster.members[0]?.id, RESTORED.id);
  for (const member of cluster.members) assert.equal((await cluster.client({ member }).get('key'))?.value, 'saved');
  await using fork = await cluster.fork();
  assert.equal((await fork.client().get('key'))?.value, 'saved');
});

test('an import keeps the revision and the compaction of --bump-revision with --mark-compacted', async () => {
  // etcdutl appends an empty record and schedules a compaction at its revision.
  const revisionKey = (main: number) => encodeRecordKey({ main, sub: 0, tombstone: false });
  const record = { key: Buffer.from('k'), value: Buffer.from('v'), create_revision: 2, mod_revision: 2, version: 1 };
  const file = join(root, 'bumped.db');
  writeSnapshotFile(file, writer => {
    writer.bucket(Buffer.from('key'));
    writer.put(revisionKey(2), encode('mvccpb.KeyValue', record));
    writer.put(revisionKey(1_002), new Uint8Array(0));
    writer.bucket(Buffer.from('meta'));
    writer.put(Buffer.from(MetaKey.ScheduledCompact), revisionKey(1_002));
  });
  await using cluster = await startCluster({ ...ONE_THREAD, dataDir: restored('bumped', file) });
  const client = cluster.client();
  assert.equal((await client.getAll({ prefix: '' })).count, 1);
  await assert.rejects(client.get('k', { revision: 1_001 }), { code: GrpcCode.OutOfRange });
  assert.equal((await client.put('next', '')).revision, 1_003);
});

test('a restore with an extra WAL record or file is left unchanged', async () => {
  const appended = restored('appended');
  writeFileSync(join(appended, WAL_PATH), Buffer.concat([RESTORED_WAL, RESTORED_WAL.subarray(-24)]));
  const opened = restored('opened');
  writeFileSync(join(opened, 'member', 'wal', '0.tmp'), '');
  for (const dataDir of [appended, opened]) {
    const files = treeOf(dataDir);
    await assert.rejects(startCluster({ ...ONE_THREAD, dataDir }), {
      ...MISMATCH,
      message: /kvorum snapshot restore .*db /,
    });
    assert.deepEqual(treeOf(dataDir), files);
  }
});

test("an imported directory does not ignore later changes to etcd's files", async () => {
  const dataDir = restored('changed');
  await (await startCluster({ ...ONE_THREAD, dataDir })).close();
  utimesSync(join(dataDir, 'member', 'snap', 'db'), 0, 0);
  const directory = DataDirectory.open(dataDir, { ephemeral: false });
  directory.close();
  assert.match(directory.warning ?? '', /is not imported again/);

  writeEtcdRestore(laterSnapshot, dataDir);
  await assert.rejects(startCluster({ ...ONE_THREAD, dataDir }), {
    ...MISMATCH,
    message: /both a kvorum cluster and a restore/,
  });
  writeFileSync(join(dataDir, 'member', 'wal', '0.tmp'), '');
  await assert.rejects(startCluster({ ...ONE_THREAD, dataDir }), {
    ...MISMATCH,
    message: /used by an etcd.*snapshot restore/,
  });
  rmSync(join(dataDir, 'member'), { recursive: true });
  await using cluster = await startCluster({ ...ONE_THREAD, dataDir });
  assert.equal((await cluster.client().get('key'))?.value, 'saved');
});

test("an import rejects a directory that has a store, or a folder with the member's name", async () => {
  for (const [folder, file] of [
    [RESTORED.name, 'mine'],
    ['m4', 'stamp'],
  ] as const) {
    const dataDir = restored(`occupied-${folder}`);
    mkdirSync(join(dataDir, folder));
    copyFileSync(snapshot, join(dataDir, folder, file));
    const files = treeOf(dataDir);
    await assert.rejects(startCluster({ ...ONE_THREAD, dataDir }), { code: 'KVORUM_FILE_EXISTS' });
    assert.deepEqual(treeOf(dataDir), files);
  }
});
