/**
 * Snapshots of a running cluster and clusters restored from them, through the library.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, type KeyValue, StartError, startCluster } from 'kvorum';
import { restoreSnapshot } from '../../../src/host/data/restore.js';
import { writeSnapshotFile } from '../../snapshot/write-file.js';
import { startTestCluster, waitUntilSettled, withTestDefaults } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { readPuts } from './snapshot-file.js';

function contentOf(kvs: readonly KeyValue[]): unknown {
  return kvs.map(kv => [kv.key, kv.value, kv.createRevision, kv.modRevision, kv.version, kv.lease]);
}

test('a cluster restored from a snapshot has the same keys, revisions and leases, and accepts writes', async t => {
  const base = temporaryDirectory(t);
  const dataDir = join(base, 'data');
  const file = join(base, 'backup.db');
  const before = await startTestCluster(t, { dataDir });
  const client = before.client();
  await Promise.all(Array.from({ length: 400 }, (_, at) => client.put(`k${at % 90}`, `value ${at}`)));
  await client.delete({ prefix: 'k8' });
  await client.compact(300);
  const lease = await client.leaseGrant({ ttlSeconds: 5_000 });
  await client.put('leased', 'x', { lease });
  await client.put('long', 'l'.repeat(300_000));
  const all = await client.getAll({ prefix: '' });
  const saved = await before.snapshot(file);
  assert.equal(saved.revision, all.revision);
  assert.equal(saved.bytes, readFileSync(file).length);
  await client.put('afterwards', 'is lost');
  await before.close();
  rmSync(dataDir, { recursive: true });

  for (const members of [3, 1]) {
    const after = await startTestCluster(t, { dataDir: join(base, `data-${members}`), members, fromSnapshot: file });
    const restored = after.client();
    const found = await restored.getAll({ prefix: '' });
    assert.deepEqual(contentOf(found.kvs), contentOf(all.kvs));
    assert.equal(found.revision, all.revision, 'the revision is preserved');
    await assert.rejects(restored.getAll({ prefix: '' }, { revision: 299 }), /required revision has been compacted/);
    assert.deepEqual(await restored.leases(), [lease.id]);
    assert.equal((await restored.put('new', 'value')).revision, all.revision + 1);
    await restored.leaseRevoke(lease);
    assert.equal(await restored.get('leased'), undefined, 'the key is still attached to its lease');
    await after.close();
    // A restored data directory can be reopened like any other.
    const again = await startTestCluster(t, { dataDir: join(base, `data-${members}`), members });
    assert.equal((await again.client().get('new'))?.value, 'value');
    await again.close();
  }
});

test('a snapshot that is canceled or loses its member leaves no files, and the cluster keeps working', async t => {
  const base = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, dataDir: join(base, 'data') });
  const client = cluster.client();
  for (let at = 0; at < 40; at += 1) await client.put(`k${at}`, 'x'.repeat(100_000));
  using remote = connect({ endpoints: cluster.endpoints[0] as string });
  for (const reader of [client, remote]) {
    for await (const chunk of reader.snapshot()) {
      assert.ok(chunk.remainingBytes > 0);
      break;
    }
    const signal = AbortSignal.timeout(1);
    await assert.rejects(async () => {
      for await (const _ of reader.snapshot({ signal }));
    });
  }
  await waitUntilSettled(cluster);
  const leader = await cluster.waitForLeader();
  const file = join(base, 'lost.db');
  const saving = cluster.snapshot(file).then(
    () => 'saved',
    (error: Error) => error.message,
  );
  await leader.kill();
  const outcome = await saving;
  assert.equal(existsSync(file), outcome === 'saved', outcome);
  assert.deepEqual(
    readdirSync(base).filter(name => name.endsWith('.part')),
    [],
  );
  await leader.start();
  await waitUntilSettled(cluster);
  await client.put('after', 'that');
  await cluster.snapshot(file);
  assert.equal(readPuts(file).size, 41);
  for (const { name } of cluster.members) {
    await eventually(
      () => readdirSync(join(base, 'data', name)),
      files => !files.some(file => file.endsWith('.spool')),
    );
  }
});

test('an invalid snapshot file is rejected with a one-line error, and no data directory is left', async t => {
  const base = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  await Promise.all(Array.from({ length: 200 }, (_, at) => source.client().put(`k${at}`, 'x'.repeat(at * 10))));
  const intact = join(base, 'whole.db');
  await source.snapshot(intact);
  const bytes = readFileSync(intact);
  const invalid: Record<string, [bytes: Uint8Array, expected: RegExp]> = {
    'cut.db': [bytes.subarray(0, 20_001), /is truncated/],
    'pages.db': [bytes.subarray(0, 8_192), /snapshot missing hash/],
    'empty.db': [new Uint8Array(0), /is not a snapshot/],
    'text.db': [Buffer.from('hello'.repeat(500)), /is not a snapshot/],
    // The import finds the first damage too, and does not notice the second.
    'header.db': [Buffer.from(bytes).fill(0xff, 3 * 4_096, 3 * 4_096 + 16), /digest mismatch/],
    'digest.db': [Buffer.from(bytes).fill(0, bytes.length - 32), /digest mismatch/],
    'flipped.db': [Buffer.from(bytes).fill(bytes[30_000]! ^ 1, 30_000, 30_001), /digest/],
  };
  const dataDir = join(base, 'restored');
  for (const [name, [content, expected]] of Object.entries(invalid)) {
    const file = join(base, name);
    writeFileSync(file, content);
    await assert.rejects(
      startCluster(withTestDefaults({ members: 1, dataDir, fromSnapshot: file, logLevel: 'silent' })),
      (error: Error) => {
        assert.ok(error instanceof StartError, `${name}: ${error.stack}`);
        assert.match(error.message, expected);
        assert.ok(!error.message.includes('\n') && error.message.includes(name), error.message);
        return true;
      },
    );
    assert.deepEqual(
      readdirSync(base).filter(entry => entry.startsWith('restored')),
      [],
      name,
    );
  }
  const foreign = join(base, 'foreign.db');
  writeSnapshotFile(foreign, writer => {
    writer.bucket(Buffer.from('key'));
    writer.put(Buffer.from('no revision'), Buffer.from('x'));
  });
  const options = { file: foreign, dataDir, token: 't', members: [{ name: 'm1', peerUrls: ['http://h:1'] }] };
  await assert.rejects(restoreSnapshot(options), /foreign\.db: bucket key.*its key is not a revision/);
  await assert.rejects(restoreSnapshot({ ...options, file: base }), /is not a file/);
  writeFileSync(dataDir, 'a file');
  await assert.rejects(restoreSnapshot({ ...options, file: intact }), { code: 'KVORUM_DATA_DIR_MISMATCH' });
});

test('a start from a snapshot leaves no data directory if its port is in use, and can be retried', async t => {
  const base = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  await source.client().put('k', 'v');
  const file = join(base, 'whole.db');
  await source.snapshot(file);
  const port = Number(new URL(source.endpoints[0] as string).port);
  const options = { dataDir: join(base, 'data'), fromSnapshot: file, logLevel: 'silent' } as const;
  await assert.rejects(startCluster(withTestDefaults({ ...options, ports: [0, 0, port] })), StartError);
  assert.ok(!existsSync(options.dataDir));
  const cluster = await startTestCluster(t, options);
  assert.equal((await cluster.client().get('k'))?.value, 'v');
});

test('a restored member whose state is lost does not start with an empty one', async t => {
  const base = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  await source.client().put('k', 'v');
  const file = join(base, 'whole.db');
  await source.snapshot(file);
  const dataDir = join(base, 'data');
  const cluster = await startTestCluster(t, { dataDir, fromSnapshot: file });
  await cluster.close();
  const [state] = readdirSync(join(dataDir, 'm2')).filter(name => name.startsWith('state-'));
  rmSync(join(dataDir, 'm2', state as string), { recursive: true });
  const restarted = await startTestCluster(t, { dataDir });
  await assert.rejects(restarted.member('m2').start(), { code: 'KVORUM_MEMBER_DAMAGED' });
  assert.equal((await restarted.client().get('k'))?.value, 'v');
});

test('bumpRevision raises the revision and marks earlier ones as compacted', async t => {
  const base = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  for (let at = 0; at < 10; at += 1) await source.client().put('k', `${at}`);
  const file = join(base, 'whole.db');
  await source.snapshot(file);
  const dataDir = join(base, 'data');
  const members = ['a', 'b', 'c'].map((name, at) => ({ name, peerUrls: [`http://host:${at + 1}`] }));
  const restored = await restoreSnapshot({ file, dataDir, members, token: 'mine', bumpRevision: 1_000 });
  assert.equal(restored.revision, 1_011);
  const cluster = await startTestCluster(t, { dataDir, token: 'mine' });
  assert.deepEqual(
    cluster.members.map(({ name }) => name),
    ['a', 'b', 'c'],
  );
  const client = cluster.client();
  assert.deepEqual((await client.memberList()).map(member => member.peerUrls[0]).sort(), [
    'http://host:1',
    'http://host:2',
    'http://host:3',
  ]);
  assert.equal((await client.get('k'))?.modRevision, 11);
  await assert.rejects(client.getAll('k', { revision: 1_010 }), /required revision has been compacted/);
  assert.equal((await client.put('k', 'new')).revision, 1_012);
});

test('skipHashCheck accepts a snapshot without a digest', async t => {
  const base = temporaryDirectory(t);
  const source = await startTestCluster(t, { members: 1 });
  await source.client().put('k', 'v');
  const file = join(base, 'whole.db');
  const { bytes } = await source.snapshot(file);
  truncateSync(file, bytes - 32);
  const options = { file, token: 't', members: [{ name: 'm1', peerUrls: ['http://h:1'] }] };
  const { revision } = await restoreSnapshot({ ...options, dataDir: join(base, 'data'), skipHashCheck: true });
  assert.equal(revision, 2);
});
