/** Defragmentation of serving members: under load, during a kill, and during a Raft snapshot. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import { followerOf, startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import type { GrpcClient } from '../../support/grpc-client.js';
import { eventually, eventuallyResolves } from '../../support/wait.js';
import { call, clientFor, outcome } from './calls.js';

type Size = { dbSize: bigint; dbSizeInUse: bigint };

/** Overwrites keys several times and compacts, which leaves free pages. */
async function fragment(cluster: Cluster, keys: number): Promise<void> {
  const client = cluster.client();
  const value = 'v'.repeat(2_000);
  const range = Array.from({ length: keys }, (_, at) => `fragment/${at}`);
  for (let round = 0; round < 4; round++) {
    for (let from = 0; from < keys; from += 50) {
      await client.txn({ success: range.slice(from, from + 50).map(put => ({ put, value: `${round}${value}` })) });
    }
  }
  const { revision } = await client.put('last', 'v');
  await client.compact(revision, { physical: true });
}

test('defragmenting each member under load frees space without failing a write', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const cluster = await startTestCluster(t, { dataDir });
  await fragment(cluster, 1_000);
  const clients = await Promise.all(cluster.members.map(member => clientFor(t, member)));
  let writes = 0;
  let longestMs = 0;
  let isWriting = true;
  const client = cluster.client();
  const load = (async () => {
    while (isWriting) {
      const startMs = performance.now();
      await client.put('load', String(writes));
      longestMs = Math.max(longestMs, performance.now() - startMs);
      writes += 1;
    }
  })();
  for (const memberClient of clients) {
    const size = async () => (await call(memberClient, 'Maintenance/Status')) as unknown as Size;
    // The compaction has finished on the member that responded, and finishes on the others soon.
    const before = await eventually(size, ({ dbSize, dbSizeInUse }) => dbSizeInUse < dbSize / 2n);
    assert.deepEqual(await call(memberClient, 'Maintenance/Defragment'), {});
    const after = await size();
    assert.ok(after.dbSize < before.dbSize / 2n, `${before.dbSize} bytes became ${after.dbSize}`);
    assert.ok(after.dbSizeInUse <= after.dbSize);
  }
  await eventually(
    () => writes,
    count => count > 10,
  );
  isWriting = false;
  await load;

  t.diagnostic(`${writes} writes meanwhile, the longest took ${Math.round(longestMs)} ms`);
  const { revision } = await client.put('end', 'v');
  for (const memberClient of clients) await call(memberClient, 'KV/Range', { key: Buffer.from('end') });
  const hashes = await Promise.all(
    clients.map(memberClient => call(memberClient, 'Maintenance/HashKV', { revision: BigInt(revision) })),
  );
  assert.equal(new Set(hashes.map(({ hash }) => hash)).size, 1);
  await cluster.close();
  const again = await startTestCluster(t, { dataDir });
  assert.equal((await again.client().get('load'))?.value.toString(), String(writes - 1));
  assert.equal((await again.client().getAll({ prefix: 'fragment/' }, { countOnly: true })).count, 1_000);
});

test('a member that is killed during a defragmentation restarts intact in the same process', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const cluster = await startTestCluster(t, { dataDir });
  await fragment(cluster, 1_000);
  const member = followerOf(cluster);
  for (const afterMs of [1, 15, 50]) {
    const memberClient = await clientFor(t, member);
    const defragmented = outcome(memberClient, 'Maintenance/Defragment').catch(() => 'cut');
    await new Promise(resolve => setTimeout(resolve, afterMs));
    await member.kill();
    await defragmented;
    await cluster.client().put('round', String(afterMs));
    await member.start();
    const back = await clientFor(t, member);
    const { kvs } = await call(back, 'KV/Range', { key: Buffer.from('round') });
    assert.equal(Buffer.from((kvs as { value: Uint8Array }[])[0]?.value ?? []).toString(), String(afterMs));
  }
  const clients = await Promise.all(cluster.members.map(each => clientFor(t, each)));
  const { revision } = await cluster.client().put('end', 'v');
  for (const memberClient of clients) await call(memberClient, 'KV/Range', { key: Buffer.from('end') });
  const hashes = await Promise.all(
    clients.map(memberClient => call(memberClient, 'Maintenance/HashKV', { revision: BigInt(revision) })),
  );
  assert.equal(new Set(hashes.map(({ hash }) => hash)).size, 1);
  assert.deepEqual(
    await outcome(clients[cluster.members.indexOf(member)] ?? assert.fail(), 'Maintenance/Defragment'),
    {},
  );
});

test('R20: writes after a Raft snapshot during a defragmentation survive a restart (etcd #20271)', async t => {
  // In that bug, later writes went to a file that no longer existed after a restart.
  const dataDir = join(temporaryDirectory(t), 'data');
  let cluster = await startTestCluster(t, { dataDir, snapshotCount: 50, snapshotCatchUpEntries: 5 });
  await fragment(cluster, 2_000);
  const { name } = followerOf(cluster);
  const findMember = (): ClusterMember => cluster.members.find(member => member.name === name) ?? assert.fail();
  await findMember().kill();
  for (let at = 0; at < 150; at++) await cluster.client().put(`missed/${at % 20}`, `v${at}`);
  let starting = true;
  const started = findMember()
    .start()
    .finally(() => {
      starting = false;
    });
  let defragmentations = 0;
  let memberClient = await connectWhenOpen(t, findMember());
  while (starting) {
    const response = await outcome(memberClient, 'Maintenance/Defragment').catch(() => undefined);
    if (response === undefined) memberClient = await connectWhenOpen(t, findMember());
    else defragmentations += 1;
  }
  await started;
  t.diagnostic(`${defragmentations} defragmentations until it was ready`);
  assert.deepEqual(await outcome(memberClient, 'Maintenance/Defragment'), {});
  await call(memberClient, 'KV/Put', { key: Buffer.from('after'), value: Buffer.from('it') });
  await cluster.close();
  cluster = await startTestCluster(t, { dataDir });
  const restarted = await clientFor(t, findMember());
  const { kvs } = await call(restarted, 'KV/Range', { key: Buffer.from('after'), serializable: true });
  assert.equal((kvs as unknown[]).length, 1);
  const states = readdirSync(join(dataDir, name)).filter(entry => entry.startsWith('state-'));
  assert.equal(states.length, 1, String(states));
});

/** Connects to a member whose endpoint is about to open. */
async function connectWhenOpen(t: TestContext, member: ClusterMember): Promise<GrpcClient> {
  return await eventuallyResolves(() => clientFor(t, member));
}
