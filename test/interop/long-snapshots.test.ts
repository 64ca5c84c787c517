/** Moves data between kvorum and a real etcd in both directions with a snapshot file. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { SnapshotFile } from '../../src/snapshot/file.js';
import { formatStatus, snapshotStatus } from '../../src/snapshot/snapshot-status.js';
import { createSnapshotFixture, restoreAndRead, runEtcdctl } from '../snapshot/etcd-fixture.js';
import { startTestCluster } from '../support/cluster.js';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { ETCD_RELEASES, requireEtcd, startEtcd } from '../support/etcd.js';
import { runSubcommand } from '../support/subcommand.js';
import { runRoundTrip } from './round-trip-steps.js';

for (const release of ETCD_RELEASES) {
  test(`a snapshot round trip from etcd ${release} through kvorum preserves keys, leases, auth and HashKV`, async t => {
    const fixture = await createSnapshotFixture(t, release);
    if (fixture === undefined) return;
    const dataDir = join(fixture.directory, 'kvorum.data');
    const cluster = await startTestCluster(t, { dataDir, fromSnapshot: fixture.snapshot });
    const [endpoint] = cluster.endpoints as [string];
    const etcdctl = (...args: string[]) => runEtcdctl(fixture.binaries, ['--endpoints', endpoint, ...args]);

    // Query each member separately, because HashKV is local to a member.
    for (const each of cluster.endpoints) {
      const output = await runEtcdctl(fixture.binaries, ['--endpoints', each, 'endpoint', 'hashkv', '-w', 'json']);
      const [{ HashKV }] = JSON.parse(output.replace(/:(\d{16,})/g, ':"$1"'));
      assert.equal(JSON.stringify([HashKV.hash, HashKV.compact_revision, HashKV.header.revision]), fixture.hashKv);
    }
    const clusterFields = /^"(ClusterID|MemberID|RaftTerm)" : .*$/gm;
    const keys = (await etcdctl('get', '--prefix', '', '-w', 'fields')).replace(clusterFields, '');
    assert.ok(fixture.values.startsWith(keys), 'keys, values, versions and revisions match the snapshot');
    const leases = await etcdctl('lease', 'list');
    assert.ok(fixture.values.includes(leases) && leases.includes('found 1 leases'), leases);

    const file = join(fixture.directory, 'back.db');
    await etcdctl('snapshot', 'save', file);
    const snapshot = SnapshotFile.open(file);
    t.after(() => snapshot.close());
    assert.deepEqual(checkSnapshot(snapshot).problems, []);
    assert.equal(snapshot.verifyDigest(), true);
    const status = await readOutput(fixture.binaries.utility, ['snapshot', 'status', file, '-w', 'json']);
    const ours = snapshotStatus(snapshot);
    assert.equal(JSON.parse(status).hash, ours.hash);
    assert.equal(JSON.parse(status).revision, ours.revision);
    assert.match(formatStatus(ours, 'table'), /3\.6\.0/);

    const server = await restoreAndRead(t, fixture, file);
    assert.equal(server.hashKv, fixture.hashKv);
    assert.equal(server.values, fixture.values);
    await server.end();
  });
}

test('20,000 keys survive a snapshot round trip from kvorum to etcd and back', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const path = temporaryDirectory(t);
  await runRoundTrip({ binaries, directory: path, keys: 20_000, valueBytes: 300, log: line => t.diagnostic(line) });
});

test('client.snapshot() and kvorum snapshot save download the snapshot of a real etcd', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const cluster = await startEtcd({ members: 1 });
  t.after(() => cluster.stop());
  using client = connect({ endpoints: cluster.endpoints });
  await client.put('greeting', 'hello');
  let bytes = 0;
  let last = 0;
  for await (const chunk of client.snapshot()) {
    last = chunk.bytes.length;
    bytes += last;
  }
  assert.equal(last, 32, 'the digest is a separate message');
  assert.equal(bytes % 512, 32);

  const file = join(temporaryDirectory(t), 'etcd.db');
  const { out } = await runSubcommand(snapshotCommand, 'save', file, '--endpoints', cluster.endpoints[0] as string);
  assert.equal(out, `Snapshot saved at ${file}\nServer version 3.7.0\n`);
  assert.match((await runSubcommand(snapshotCommand, 'check', file)).out, /whole; revision 2, .* digest verified/);
});
