/** Members that share a thread stop, fail and pause independently. Other files run again with TEST_THREADS=one. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, renameSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Cluster, startCluster } from 'kvorum';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { followerOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { FAST_ELECTIONS, HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually, withDeadline } from '../../support/wait.js';

let threads = 0;
process.on('worker', () => {
  threads += 1;
});

/** Returns the files below `directory` that this process has open; none without /proc. */
async function openFiles(directory: string): Promise<string[]> {
  const table = '/proc/self/fd';
  const links = existsSync(table) ? readdirSync(table).map(name => join(table, name)) : [];
  // Other threads close descriptors meanwhile.
  const paths = await Promise.all(links.map(link => readlink(link).catch(() => '')));
  return paths.filter(path => path.startsWith(directory));
}

async function assertEqualHashes(cluster: Cluster): Promise<void> {
  const hashes = await cluster.host.requests.hashes();
  assert.equal(hashes.size, cluster.members.length);
  assert.equal(new Set(hashes.values()).size, 1);
}

test('one thread runs all members through kills, pauses and additions, and is reused by the next cluster', async t => {
  const dataDir = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, threads: 'one', dataDir, strictReconfigCheck: false });
  const client = cluster.client();
  await client.put('k', '1');
  const killed = await cluster.waitForLeader();
  await killed.kill();
  assert.deepEqual(await openFiles(join(dataDir, killed.name)), []);
  await client.put('k', '2');
  await killed.start();
  await waitUntilSettled(cluster);
  const paused = await cluster.waitForLeader();
  await paused.pause();
  await cluster.waitForLeader({ timeoutMs: HANG_TIMEOUT_MS });
  await client.put('k', '3');
  paused.resume();
  await cluster.addMember();
  await assertEqualHashes(cluster);
  await cluster.close();
  assert.deepEqual(await openFiles(dataDir), []);
  const next = await startTestCluster(t, { threads: 'one', dataDir });
  assert.equal((await next.client().get('k'))?.version, 3);
  assert.equal(threads, 1);
});

test('a member that has a disk failure or cannot start does not affect others in its thread', async t => {
  const dataDir = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { threads: 'one', dataDir });
  const [leader, follower] = [leaderOf(cluster), followerOf(cluster)];
  const { exited } = (follower as MemberSupervisor).handle;
  follower.disk({ failNextSync: true });
  await Promise.all([withDeadline(exited, 'the exit of the follower'), cluster.client().put('k', '1')]);
  await eventually(() => follower.running);
  await follower.stop();
  const file = join(dataDir, follower.name, 'wal-0');
  renameSync(file, `${file}.away`);
  await assert.rejects(follower.start(), /wal-0 is missing/);
  assert.deepEqual(await openFiles(join(dataDir, follower.name)), []);
  renameSync(`${file}.away`, file);
  await follower.start();
  await assertEqualHashes(cluster);
  assert.equal(cluster.leader(), leader);
});

test('startCluster rejects an invalid threads option', async () => {
  await assert.rejects(startCluster({ threads: 1 as never }), { code: 'KVORUM_INVALID_OPTION' });
});
