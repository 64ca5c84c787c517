/** `kvorum snapshot save` after kills and with damaged members. */
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readDescription } from '../../src/host/data/description.js';
import { StateStore } from '../../src/member/store/state-store.js';
import { OUTPUT_PER_TURN } from '../../src/member/turn-limits.js';
import { exportMember } from '../../src/tasks/export-member.js';
import { verifyMember } from '../../src/tasks/replay-log.js';
import { appendRequests, damage, newDirectory, putRequest, stoppedCluster } from '../host/cluster/damage.js';
import { startTestCluster } from '../support/cluster.js';
import { MemberProcesses } from '../support/member-processes.js';
import { saveStopped } from './snapshot-stopped-support.js';

/** Gives a member the state of m1. A state that is merely gone would be rebuilt from the log. */
function damageState(dataDir: string, name: string): void {
  const state = readdirSync(join(dataDir, name)).find(each => each.startsWith('state-')) as string;
  copyFileSync(join(dataDir, 'm1', state, 'data.mdb'), join(dataDir, name, state, 'data.mdb'));
}

test('snapshot save replays leases, roles, compactions and checkpoints of killed members', async t => {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { dataDir });
  const client = cluster.client();
  await client.put('k', 'old');
  await client.put('k', 'v');
  await client.compact(3);
  const checkpoint = await cluster.checkpoint();
  await client.put('k', 'undone');
  await checkpoint.restore();
  await client.role.add('reader');
  const { id: lease } = await client.leaseGrant({ ttlSeconds: 600 });
  await client.put('leased', 'v', { lease });
  const expected = [await client.get('k'), await client.get('leased')];
  await Promise.all(cluster.members.map(member => member.kill()));
  await cluster.close();

  const { code, text, restore } = await saveStopped(t, dataDir);
  assert.deepEqual([code, text], [undefined, '']);
  const restored = await restore();
  assert.deepEqual([await restored.get('k'), await restored.get('leased')], expected);
  assert.deepEqual(await restored.role.list(), ['reader']);
  await assert.rejects(restored.get('k', { revision: 2 }), /compacted/);
});

test('snapshot save reads the files of an open cluster whose members are all down, also of an added one', async t => {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { dataDir, members: 1, strictReconfigCheck: false });
  await cluster.addMember({ learner: true });
  await cluster.client().put('k', 'v');
  await Promise.all(cluster.members.map(member => member.kill()));
  const { code, text, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, text, await read('k')], [undefined, '', 'v']);
});

test('snapshot save applies the log of a member with a damaged state to the state of another', async t => {
  const dataDir = await stoppedCluster();
  await appendRequests(dataDir, ['m1'], [putRequest('k', 'stale'), putRequest('k', 'stale')]);
  await appendRequests(dataDir, ['m2', 'm3'], [putRequest('k', 'new')], { termsLater: 1 });
  for (const name of ['m2', 'm3']) damageState(dataDir, name);
  const { code, text, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], [undefined, 'new']);
  assert.ok(text.includes(join(dataDir, 'm2')), text);
  assert.doesNotMatch(text, /may lack/);
});

test('snapshot save applies a log with more output than one turn may have', async t => {
  const dataDir = await stoppedCluster();
  const large = putRequest('large', 'v'.repeat(OUTPUT_PER_TURN / 4));
  await appendRequests(dataDir, ['m1', 'm2'], [...Array(5).fill(large), putRequest('k', 'last')]);
  const { code, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], [undefined, 'last']);
});

test('snapshot save reports a newer log that conflicts with the only intact member', async t => {
  const dataDir = await stoppedCluster();
  await appendRequests(dataDir, ['m1'], [putRequest('k', 'own')], { isCommitted: true });
  await appendRequests(dataDir, ['m2', 'm3'], [putRequest('k', 'new')], { termsLater: 1 });
  for (const name of ['m2', 'm3']) damageState(dataDir, name);
  const { code, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], ['KVORUM_SNAPSHOT_INCOMPLETE', 'own']);
});

test('snapshot save needs --allow-stale without a majority of the logs', async t => {
  const dataDir = await stoppedCluster();
  damage(dataDir, 'm1', 'm2');
  const { code, read } = await saveStopped(t, dataDir);
  assert.deepEqual([code, await read('k')], ['KVORUM_SNAPSHOT_INCOMPLETE', 'v']);
  damage(dataDir, 'm3');
  const failed = await saveStopped(t, dataDir);
  assert.deepEqual([failed.code, existsSync(failed.path)], ['KVORUM_SNAPSHOT_INCOMPLETE', true]);
});

test('a member whose commits fail is exported, but does not pass the test of member recover', async t => {
  const dataDir = await stoppedCluster({ members: 1 });
  const { clusterId, members } = readDescription(dataDir) ?? assert.fail('no cluster');
  const { id, name } = members[0] ?? assert.fail('no member');
  await appendRequests(dataDir, [name], [putRequest('k', 'new')]);
  const member = { clusterId: BigInt(`0x${clusterId}`), id: BigInt(`0x${id}`), name, directory: join(dataDir, name) };
  const commit = t.mock.method(StateStore.prototype, 'commit', (): void => {
    throw Object.assign(new Error('cannot write'), { code: 'ENOSPC', syscall: 'write' });
  });
  const unverified = await verifyMember(member);
  assert.equal('failure' in unverified && unverified.failure.kind, 'noSpace', 'a full disk is no damage');
  commit.mock.mockImplementation(() => assert.fail('MDB_PAGE_FULL'));
  const verified = await verifyMember(member);
  assert.equal('value' in verified && verified.value?.message, 'MDB_PAGE_FULL');
  const path = join(newDirectory(), 'rescue.db');
  await exportMember({ member, newerLogs: [], path, partPath: path });
  const restored = await startTestCluster(t, { members: 1, fromSnapshot: path });
  assert.equal((await restored.client().get('k'))?.value, 'new');
});

test('snapshot save has the last write of kvorum-etcd processes after kill -9, given a majority of them', async t => {
  const processes = await MemberProcesses.create(t);
  await processes.startAll([0, 1, 2]);
  await processes.end([0], 'SIGKILL');
  await processes.call(1, client => client.put('k', 'last'));
  await processes.end([1, 2], 'SIGKILL');
  const { code, text, read } = await saveStopped(t, processes.dataDir(0), processes.dataDir(2));
  assert.deepEqual([code, text, await read('k')], [undefined, '', 'last']);
  assert.match((await saveStopped(t, processes.dataDir(0))).text, /only 1 of 3 voters/);
  const mixed = await saveStopped(t, processes.dataDir(0), await stoppedCluster());
  assert.equal(mixed.code, 'KVORUM_DATA_DIR_MISMATCH');
});
