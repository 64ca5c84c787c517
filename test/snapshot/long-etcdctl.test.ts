/** Compatibility with a real etcd: kvorum reads its snapshots, and it restores and serves those that kvorum writes. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Database } from '../../src/snapshot/bbolt/database.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { SnapshotFile } from '../../src/snapshot/file.js';
import { formatStatus, STATUS_FORMATS, snapshotStatus } from '../../src/snapshot/snapshot-status.js';
import { readOutput, runKvorum } from '../support/command.js';
import { ETCD_RELEASES } from '../support/etcd.js';
import { toAsciiTable } from '../support/etcdctl.js';
import { KvSubject } from '../support/kv-subject.js';
import { exportStore, importStore } from './conversion.js';
import { createSnapshotFixture, restoreAndRead, type SnapshotFixture } from './etcd-fixture.js';
import { writeSnapshotFile } from './write-file.js';

for (const release of ETCD_RELEASES) {
  test(`snapshot files are compatible with etcd ${release}`, async t => {
    const fixture = await createSnapshotFixture(t, release);
    if (fixture === undefined) return;
    await t.test('snapshot status matches etcdctl in every output format', subtest => checkStatus(subtest, fixture));
    await t.test('etcd restores a rewritten snapshot with the same HashKV', subtest => checkCopy(subtest, fixture));
    await t.test('etcd restores a snapshot after an import and an export with the same content', subtest =>
      checkRoundTrip(subtest, fixture),
    );
  });
}

async function checkStatus(t: TestContext, { binaries, snapshot }: SnapshotFixture): Promise<void> {
  const file = open(t, snapshot);
  assert.equal(file.verifyDigest(), true);
  const status = snapshotStatus(file);
  for (const format of STATUS_FORMATS) {
    const flags = ['snapshot', 'status', snapshot, '-w', format];
    const theirs = toAsciiTable(await readOutput(binaries.utility, flags));
    assert.equal(formatStatus(status, format), theirs, format);
    if (format === 'table') assert.equal((await runKvorum(flags)).stdout, theirs);
  }
}

async function checkCopy(t: TestContext, fixture: SnapshotFixture): Promise<void> {
  const original = open(t, fixture.snapshot);
  const copy = join(fixture.directory, 'written.db');
  const length = writeSnapshotFile(copy, writer => {
    for (const bucket of Database.open(original).buckets()) {
      writer.bucket(bucket.name);
      for (const [key, value] of bucket.entries()) writer.put(key, value);
    }
  });
  assert.equal(readFileSync(copy).length, length);
  const written = snapshotStatus(open(t, copy));
  const { hash, revision, totalKeys } = snapshotStatus(original);
  assert.deepEqual([written.hash, written.revision, written.totalKeys], [hash, revision, totalKeys]);
  assert.equal(
    await readOutput(fixture.binaries.utility, ['snapshot', 'status', copy, '-w', 'json']),
    formatStatus(written, 'json'),
  );
  const server = await restoreAndRead(t, fixture, copy);
  assert.equal(server.hashKv, fixture.hashKv);
  assert.equal(server.values, fixture.values);
  await server.end();
  // The database must still be valid after bbolt has freed and split its pages.
  assert.equal(open(t, server.database).hasDigest, false);
}

async function checkRoundTrip(t: TestContext, fixture: SnapshotFixture): Promise<void> {
  const file = open(t, fixture.snapshot);
  let read = 0;
  const progress = (bytes: number): void => {
    read += bytes;
  };
  const { store, result } = importStore(Database.open(file), { progress });
  assert.ok(read > 0 && read <= file.length);
  const hash = new KvSubject(store.crash()).hash(result.revision);
  assert.equal(hash, undefined, 'nothing was committed');
  const ours = new KvSubject(store).hash(result.revision);
  assert.deepEqual([ours?.hash, ours?.compactRevision, ours?.revision], JSON.parse(fixture.hashKv));
  const path = join(fixture.directory, 'ours.db');
  writeSnapshotFile(path, writer => exportStore(store, writer));
  const status = JSON.parse(await readOutput(fixture.binaries.utility, ['snapshot', 'status', path, '-w', 'json']));
  assert.equal(status.hash, snapshotStatus(open(t, path)).hash);
  const server = await restoreAndRead(t, fixture, path);
  assert.equal(server.hashKv, fixture.hashKv);
  assert.equal(server.values, fixture.values);
}

/** Opens a file for the duration of the test and asserts that it is valid. */
function open(t: TestContext, path: string): SnapshotFile {
  const file = SnapshotFile.open(path);
  t.after(() => file.close());
  assert.deepEqual(checkSnapshot(file).problems, []);
  return file;
}
