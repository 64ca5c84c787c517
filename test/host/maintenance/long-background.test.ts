/** Maintenance that takes real time: auto-compaction, corruption checks, and a leadership transfer that times out. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type ClusterMember, EtcdError } from 'kvorum';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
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
import { FAST_ELECTIONS, HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { call, clientFor, idOf, outcome } from './calls.js';

test('the leader auto-compacts periodically, and the next leader continues', async t => {
  const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, autoCompactionRetention: '400ms' });
  const client = cluster.client();
  const compactRevision = async (member: ClusterMember) =>
    Number((await call(await clientFor(t, member), 'Maintenance/HashKV')).compact_revision);
  const waitForCompaction = async (member: ClusterMember) => {
    const from = await compactRevision(member);
    const write = async () => {
      await client.put('k', 'v');
      return await compactRevision(member);
    };
    await eventually(write, revision => revision > Math.max(from, 1));
  };
  for (const member of cluster.members) await waitForCompaction(member);
  await assert.rejects(client.get('k', { revision: 1 }), (error: Error) => error instanceof EtcdError);
  const previous = await cluster.waitForLeader();
  await previous.kill();
  await waitForCompaction(await cluster.waitForLeader({ timeoutMs: HANG_TIMEOUT_MS }));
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
  await eventually(
    async () => (await alarms()).length,
    length => length > 0,
  );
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
  await eventually(
    async () => (await alarms()).length,
    length => length > 0,
  );
  const [{ memberID, alarm }] = (await alarms()) as [{ memberID: bigint; alarm: number }];
  // As in etcd, the corrupted member cannot be identified until the third one has a hash.
  assert.ok(alarm === 2 && (memberID === idOf(corrupted) || memberID === 0n), `${memberID}`);
});

test('the initial corruption check stops a member whose data differ', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  const log = join(dataDir, '..', 'log');
  const cluster = await startTestCluster(t, {
    dataDir,
    initialCorruptCheck: true,
    logLevel: 'error',
    logOutputs: [log],
  });
  for (let at = 0; at < 20; at++) await cluster.client().put(`k${at}`, 'v');
  const member = followerOf(cluster);
  await member.stop();
  await member.start();
  assert.equal(member.running, true, 'an intact member starts');
  await eventually(
    () => countKeys(member),
    value => value === 1,
  );
  await member.stop();
  corruptStore(join(dataDir, member.name));
  const { handle } = member as MemberSupervisor;
  const { starts } = handle;
  void member.start().catch(() => {});
  await eventually(
    () => handle.starts,
    count => count > starts,
  );
  await withDeadline(handle.exited, 'the exit of the corrupted member');
  await eventually(
    () => readFileSync(log, 'utf8'),
    text => text.includes('found data inconsistency with peers'),
  );
  await member.stop();
  await cluster.client().put('k', 'the others serve');

  async function countKeys(of: ClusterMember): Promise<number> {
    const { kvs } = await call(await clientFor(t, of), 'KV/Range', { key: Buffer.from('k1') });
    return (kvs as unknown[]).length;
  }
});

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
  environment.commitSync.sync();
  void environment.close();
}

test('MoveLeader to a killed member times out, and the leader stays', async t => {
  // The request times out after 5 s and two election timeouts.
  const cluster = await startTestCluster(t, { electionTimeoutMs: 2_500 });
  const leader = leaderOf(cluster);
  const target = followerOf(cluster);
  const client = await clientFor(t, leader);
  await target.kill();
  assert.equal(
    await outcome(client, 'Maintenance/MoveLeader', { targetID: idOf(target) }),
    '2 etcdserver: request timed out, leader transfer took too long',
  );
  assert.equal(cluster.leader(), leader);
  await cluster.client().put('k', 'v');
});
