/** Defragmentation of serving members: under load, during a kill, and during a Raft snapshot. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Cluster, ClusterOptions } from 'kvorum';
import { followerOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import type { GrpcClient } from '../../support/grpc-client.js';
import { eventually } from '../../support/wait.js';
import { call, clientFor, outcome } from './calls.js';

type Size = { dbSize: bigint; dbSizeInUse: bigint };

const COPY_BEGUN = 'defragmenting';
const COPY_FINISHED = 'finished defragmenting directory';
const SNAPSHOT_APPLIED = 'applied snapshot';
/** Whether a fault hits a copy depends on the timing of threads, so a test repeats its fault up to this many times. */
const ROUNDS_MAX = 60;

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

/** Starts a cluster whose log shows the order of a member's defragmentations and snapshots. */
async function startLoggedCluster(t: TestContext, options: ClusterOptions = {}) {
  const directory = temporaryDirectory(t);
  const dataDir = join(directory, 'data');
  const logFile = join(directory, 'log');
  const cluster = await startTestCluster(t, { ...options, dataDir, logLevel: 'info', logOutputs: [logFile] });
  const member = followerOf(cluster);
  const readSteps = (): string[] =>
    readFileSync(logFile, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map(line => JSON.parse(line))
      .filter(line => line.member === member.name && [COPY_BEGUN, COPY_FINISHED, SNAPSHOT_APPLIED].includes(line.msg))
      .map(line => line.msg);
  return { cluster, dataDir, member, readSteps };
}

/** Defragments a member until `isDone` returns true. With two callers, each copy begins when the previous one ends. */
async function defragmentUntil(client: GrpcClient, isDone: () => boolean): Promise<void> {
  const repeat = async (): Promise<void> => {
    while (!isDone()) await call(client, 'Maintenance/Defragment');
  };
  await Promise.all([repeat(), repeat()]);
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
  const { cluster, member, readSteps } = await startLoggedCluster(t);
  await fragment(cluster, 4_000);
  for (let round = 0, interrupted = 0; interrupted < 3; round++) {
    assert.ok(round < ROUNDS_MAX, `only ${interrupted} kills have interrupted a copy`);
    const { length } = readSteps();
    const defragmenting = defragmentUntil(await clientFor(t, member), () => false).catch(() => 'cut');
    await eventually(readSteps, steps => steps.length > length);
    await member.kill();
    await defragmenting;
    if (readSteps().at(-1) === COPY_BEGUN) interrupted += 1;
    await cluster.client().put('round', String(round));
    await member.start();
    const back = await clientFor(t, member);
    const { kvs } = await call(back, 'KV/Range', { key: Buffer.from('round') });
    assert.equal(Buffer.from((kvs as { value: Uint8Array }[])[0]?.value ?? []).toString(), String(round));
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
  const { cluster, dataDir, member, readSteps } = await startLoggedCluster(t, {
    snapshotCount: 50,
    snapshotCatchUpEntries: 5,
  });
  await fragment(cluster, 2_000);
  const memberClient = await clientFor(t, member);
  const hasOverlap = (): boolean => readSteps().join().includes(`${COPY_BEGUN},${SNAPSHOT_APPLIED}`);
  for (let round = 0; !hasOverlap(); round++) {
    assert.ok(round < ROUNDS_MAX, 'no Raft snapshot has interrupted a copy');
    cluster.partition([member]);
    const writer = cluster.client({ member: leaderOf(cluster) });
    for (let at = 0; at < 150; at++) await writer.put(`missed/${at % 20}`, `v${at}`);
    // Status makes the leader commit its state, after which it compacts its log.
    await writer.status();
    let hasCaughtUp = false;
    const defragmenting = defragmentUntil(memberClient, () => hasCaughtUp);
    cluster.heal();
    await waitUntilSettled(cluster);
    hasCaughtUp = true;
    await defragmenting;
  }
  assert.deepEqual(await outcome(memberClient, 'Maintenance/Defragment'), {});
  await call(memberClient, 'KV/Put', { key: Buffer.from('after'), value: Buffer.from('it') });
  await cluster.close();
  const again = await startTestCluster(t, { dataDir });
  const restarted = await clientFor(t, again.member(member.name));
  const { kvs } = await call(restarted, 'KV/Range', { key: Buffer.from('after'), serializable: true });
  assert.equal((kvs as unknown[]).length, 1);
  const states = readdirSync(join(dataDir, member.name)).filter(entry => entry.startsWith('state-'));
  assert.equal(states.length, 1, String(states));
});
