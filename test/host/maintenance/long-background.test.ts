/**
 * Background work on the stores of serving members: defragmentation under load and during snapshots, auto-compaction,
 * and corruption checks.
 */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterMember, EtcdError } from 'kvorum';
import { lmdbDisk } from '../../../src/member/store/lmdb-disk.js';
import {
  CHECKSUM_BYTES,
  END_KEY,
  mainOf,
  RECORD_PREFIX,
  recordSeed,
  seal,
  subOf,
} from '../../../src/member/store/tables.js';
import { followerOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import type { GrpcClient } from '../../support/grpc-client.js';
import { eventually } from '../../support/wait.js';
import { call, clientFor, idOf, outcome } from './calls.js';

type Size = { dbSize: bigint; dbSizeInUse: bigint };

/** Overwrites keys several times and compacts, which leaves free pages. */
async function fragment(cluster: Cluster, keys: number): Promise<void> {
  const client = cluster.client();
  const value = 'v'.repeat(2_000);
  const range = Array.from({ length: keys }, (_, at) => `fragment/${at}`);
  for (let round = 0; round < 4; round++) {
    for (let from = 0; from < keys; from += 50) {
      await Promise.all(range.slice(from, from + 50).map(key => client.put(key, `${round}${value}`)));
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
    await eventually(async () => {
      const { dbSize, dbSizeInUse } = await size();
      return dbSizeInUse < dbSize / 2n;
    });
    const before = await size();
    assert.deepEqual(await call(memberClient, 'Maintenance/Defragment'), {});
    const after = await size();
    assert.ok(after.dbSize < before.dbSize / 2n, `${before.dbSize} bytes became ${after.dbSize}`);
    assert.ok(after.dbSizeInUse <= after.dbSize);
  }
  isWriting = false;
  await load;
  assert.ok(writes > 10, `${writes} writes`);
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
  for (const afterMs of [1, 5, 15, 30, 50, 80]) {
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
  for (let at = 0; at < 400; at++) await cluster.client().put(`missed/${at % 20}`, `v${at}`);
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

test('the leader auto-compacts periodically, and the next leader continues', async t => {
  const cluster = await startTestCluster(t, { autoCompactionRetention: '400ms' });
  const client = cluster.client();
  const compactRevision = async (member: ClusterMember) =>
    Number((await call(await clientFor(t, member), 'Maintenance/HashKV')).compact_revision);
  const waitForCompaction = async (member: ClusterMember) => {
    const from = await compactRevision(member);
    await eventually(async () => {
      await client.put('k', 'v');
      return (await compactRevision(member)) > Math.max(from, 1);
    });
  };
  for (const member of cluster.members) await waitForCompaction(member);
  await assert.rejects(client.get('k', { revision: 1 }), (error: Error) => error instanceof EtcdError);
  const previous = leaderOf(cluster);
  await previous.kill();
  await eventually(() => cluster.leader() !== undefined && cluster.leader() !== previous);
  await waitForCompaction(leaderOf(cluster));
});

test('the periodic corruption check raises CORRUPT for a member whose data differ', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const first = await startTestCluster(t, { dataDir });
  for (let at = 0; at < 20; at++) await first.client().put(`k${at}`, 'v');
  const { name } = leaderOf(first);
  await first.close();
  corruptStore(join(dataDir, name));
  const cluster = await startTestCluster(t, { dataDir, corruptCheckIntervalMs: 300 });
  const corrupted = cluster.members.find(member => member.name === name) ?? assert.fail();
  const client = await clientFor(t, corrupted);
  const alarms = async () => (await call(client, 'Maintenance/Alarm', { action: 0 })).alarms as unknown[];
  await eventually(async () => (await alarms()).length > 0);
  assert.deepEqual(await alarms(), [{ memberID: idOf(corrupted), alarm: 2 }], 'the corrupted member, even if it leads');
  const rejection = await outcome(client, 'KV/Put', { key: Buffer.from('k') });
  assert.equal(rejection, '15 etcdserver: corrupt cluster');
});

test('the compaction hash check passes for equal members, and raises CORRUPT if one differs', async t => {
  const directory = temporaryDirectory(t);
  const dataDir = join(directory, 'data');
  const log = join(directory, 'log');
  const settings = { dataDir, compactHashCheck: true, compactHashCheckIntervalMs: 100 };
  const first = await startTestCluster(t, { ...settings, logLevel: 'info', logOutputs: [log] });
  for (let at = 0; at < 20; at++) await first.client().put(`k${at}`, 'v');
  await first.client().compact(10, { physical: true });
  await eventually(() => readFileSync(log, 'utf8').includes('"successfully checked hash on whole cluster"'));
  const { name } = followerOf(first);
  await first.close();
  corruptStore(join(dataDir, name));
  const cluster = await startTestCluster(t, settings);
  const corrupted = cluster.members.find(member => member.name === name) ?? assert.fail();
  const { revision } = await cluster.client().put('k', 'v');
  await cluster.client().compact(revision);
  const client = await clientFor(t, corrupted);
  const alarms = async () => (await call(client, 'Maintenance/Alarm', { action: 0 })).alarms as unknown[];
  await eventually(async () => (await alarms()).length > 0);
  const [{ memberID, alarm }] = (await alarms()) as [{ memberID: bigint; alarm: number }];
  // As in etcd, the corrupted member cannot be identified until the third one has a hash.
  assert.ok(alarm === 2 && (memberID === idOf(corrupted) || memberID === 0n), `${memberID}`);
});

test('the initial corruption check stops a member whose data differ', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const cluster = await startTestCluster(t, { dataDir, initialCorruptCheck: true });
  for (let at = 0; at < 20; at++) await cluster.client().put(`k${at}`, 'v');
  const member = followerOf(cluster);
  await member.stop();
  await member.start();
  assert.equal(member.running, true, 'an intact member starts');
  await eventually(async () => (await countKeys(member)) === 1);
  await member.stop();
  corruptStore(join(dataDir, member.name));
  void member.start().catch(() => {});
  await eventually(() => member.running);
  await eventually(() => !member.running);
  await member.stop();
  await cluster.client().put('k', 'the others serve');

  async function countKeys(of: ClusterMember): Promise<number> {
    const { kvs } = await call(await clientFor(t, of), 'KV/Range', { key: Buffer.from('k1') });
    return (kvs as unknown[]).length;
  }
});

/** Connects to a member whose endpoint is about to open. */
async function connectWhenOpen(t: TestContext, member: ClusterMember): Promise<GrpcClient> {
  for (;;) {
    const client = await clientFor(t, member).catch(() => undefined);
    if (client !== undefined) return client;
    await new Promise(resolve => setTimeout(resolve, 1));
  }
}

/** Changes the newest value in a stopped member's store, and updates its checksum. */
function corruptStore(directory: string): void {
  const [state = assert.fail()] = readdirSync(directory).filter(name => name.startsWith('state-'));
  const environment = lmdbDisk.open({
    what: 'state',
    directory: join(directory, state),
    mapSizeBytes: 2 ** 30,
  });
  const key = environment.lastKey(new Uint8Array([RECORD_PREFIX]), END_KEY) ?? assert.fail('no record');
  const value = environment.getCopy(key) ?? assert.fail('unreadable record');
  value[value.length - CHECKSUM_BYTES - 1]! ^= 1;
  seal(value, recordSeed(mainOf(key), subOf(key)));
  environment.commit(value.length, writer => writer.put(key, value));
  void environment.close();
}
