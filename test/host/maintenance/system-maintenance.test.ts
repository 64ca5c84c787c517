/** Maintenance of a running cluster: leadership transfer, hashes, downgrades, status, alarms and the quota. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { followerOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { eventually } from '../../support/wait.js';
import { call, clientFor, idOf, outcome } from './calls.js';

test('MoveLeader responds once the target leads, and is only accepted by the leader', async t => {
  const cluster = await startTestCluster(t);
  const previous = leaderOf(cluster);
  const target = followerOf(cluster);
  const atPrevious = await clientFor(t, previous);
  const atTarget = await clientFor(t, target);
  const move = { targetID: idOf(target) };
  assert.equal(await outcome(atTarget, 'Maintenance/MoveLeader', move), '9 etcdserver: not leader');
  const unknown = { targetID: 77n };
  assert.equal(await outcome(atPrevious, 'Maintenance/MoveLeader', unknown), '9 etcdserver: bad leader transferee');
  assert.deepEqual(await call(atPrevious, 'Maintenance/MoveLeader', { targetID: idOf(previous) }), {});
  assert.deepEqual(await call(atPrevious, 'Maintenance/MoveLeader', move), {});
  assert.equal((await call(atTarget, 'Maintenance/Status')).leader, idOf(target));
  assert.equal(cluster.leader(), target);
  await cluster.client().put('k', 'v');
});

test('Hash is equal on all members and changes with writes', async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const clients = await Promise.all(cluster.members.map(member => clientFor(t, member)));
  const hashes = async () => {
    // After a linearizable read at each member, all have applied the writes.
    for (const memberClient of clients) await call(memberClient, 'KV/Range', { key: Buffer.from('k') });
    return Promise.all(clients.map(async memberClient => (await call(memberClient, 'Maintenance/Hash')).hash));
  };
  const first = await hashes();
  assert.equal(new Set(first).size, 1, String(first));
  for (let at = 0; at < 30; at++) await client.put(`k${at % 10}`, `v${at}`);
  const second = await hashes();
  assert.equal(new Set(second).size, 1, String(second));
  assert.notEqual(second[0], first[0]);
});

test('a downgrade is validated, enabled on all members, persists across a restart, and can be canceled', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  let cluster = await startTestCluster(t, { dataDir });
  let client = await clientFor(t, followerOf(cluster));
  const downgrade = (action: number, version = '') => outcome(client, 'Maintenance/Downgrade', { action, version });
  const version = async (response: Promise<unknown>) => ((await response) as { version: string }).version;
  assert.equal(await downgrade(0, 'x'), '3 etcdserver: wrong downgrade target version format');
  assert.equal(await downgrade(1, '3'), '3 etcdserver: wrong downgrade target version format');
  assert.equal(await downgrade(0, '3.4'), '3 etcdserver: invalid downgrade target version');
  assert.equal(await downgrade(0, '3.7.0'), '3 etcdserver: invalid downgrade target version');
  assert.equal(await downgrade(7), '2 etcdserver: unknown method');
  assert.equal(await version(downgrade(2)), '3.7', 'nothing to cancel');
  assert.equal(await version(downgrade(0, '3.6.9-rc.1')), '3.7');
  assert.equal(await version(downgrade(1, '3.6')), '3.7');
  // The cluster version changes within four seconds. After that, 3.6 is no longer a valid target.
  assert.match(String(await downgrade(0, '3.6')), /downgrade job in progress|invalid downgrade target/);
  await cluster.close();
  cluster = await startTestCluster(t, { dataDir });
  for (const member of cluster.members) {
    const memberClient = await clientFor(t, member);
    const status = () => call(memberClient, 'Maintenance/Status');
    assert.deepEqual((await status()).downgradeInfo, { enabled: true, targetVersion: '3.6.0' });
    await eventually(
      async () => (await status()).storageVersion,
      storageVersion => storageVersion === '3.6.0',
    );
    const { etcdcluster } = (await (await fetch(`${member.endpoint}/version`)).json()) as { etcdcluster: string };
    assert.equal(etcdcluster, '3.6.0');
  }
  client = await clientFor(t, leaderOf(cluster));
  assert.equal(await version(downgrade(2)), '3.6');
  const status = () => call(client, 'Maintenance/Status');
  assert.deepEqual((await status()).downgradeInfo, { enabled: false, targetVersion: '' });
  await eventually(
    async () => (await status()).storageVersion,
    storageVersion => storageVersion === '3.7.0',
  );
});

test('NOSPACE rejects writes until delete, compact, defragment and disarm', async t => {
  const quotaBackendBytes = 600_000;
  const cluster = await startTestCluster(t, { quotaBackendBytes });
  const client = await clientFor(t, followerOf(cluster));
  const put = (key: string, value = Buffer.alloc(20_000, 'v')) =>
    outcome(client, 'KV/Put', { key: Buffer.from(key), value });
  const noSpace = '8 etcdserver: mvcc: database space exceeded';
  const alarms = async () => (await call(client, 'Maintenance/Alarm', { action: 0 })).alarms as { memberID: bigint }[];
  let puts = 0;
  while ((await put(`k${puts}`)) !== noSpace) assert.ok(++puts < 1_000, 'the quota is not enforced');
  assert.ok(puts > 3, `${puts} puts`);
  await eventually(
    async () => (await alarms()).length,
    length => length > 0,
  );
  // Small writes are rejected too, through every member.
  assert.equal(await put('small', Buffer.alloc(1)), noSpace);
  assert.equal(await outcome(client, 'Lease/LeaseGrant', { TTL: 60n }), noSpace);
  const txn = { success: [{ request_put: { key: Buffer.from('t'), value: Buffer.alloc(1) } }] };
  assert.equal(await outcome(client, 'KV/Txn', txn), noSpace);
  assert.match(String((await call(client, 'Maintenance/Status')).errors), /^memberID:\d+ alarm:NOSPACE /);
  const { deleted, header } = await call(client, 'KV/DeleteRange', {
    key: Buffer.from('k'),
    range_end: Buffer.from('l'),
  });
  assert.ok((deleted as bigint) >= BigInt(puts));
  const { revision } = header as { revision: bigint };
  await call(client, 'KV/Compact', { revision, physical: true });
  for (const member of cluster.members) {
    const memberClient = await clientFor(t, member);
    const defragment = async () => {
      await call(memberClient, 'Maintenance/Defragment');
      return (await call(memberClient, 'Maintenance/Status')).dbSize as bigint;
    };
    await eventually(defragment, dbSize => dbSize < 200_000n);
  }
  assert.equal(await put('still', Buffer.alloc(1)), noSpace, 'the alarm stays until it is disarmed');
  for (const { memberID } of await alarms()) {
    const disarmed = await call(client, 'Maintenance/Alarm', { action: 2, memberID, alarm: 1 });
    assert.deepEqual(disarmed.alarms, [{ memberID, alarm: 1 }]);
  }
  assert.deepEqual(await alarms(), []);
  assert.equal(typeof (await put('again', Buffer.alloc(1))), 'object');
});

test('an active CORRUPT alarm rejects every write until it is disarmed', async t => {
  const cluster = await startTestCluster(t);
  const client = await clientFor(t, followerOf(cluster));
  const alarm = { memberID: 5n, alarm: 2 };
  assert.deepEqual((await call(client, 'Maintenance/Alarm', { action: 1, ...alarm })).alarms, [alarm]);
  const put = () => outcome(client, 'KV/Put', { key: Buffer.from('k') });
  assert.equal(await put(), '15 etcdserver: corrupt cluster');
  assert.equal(await outcome(client, 'KV/Compact', { revision: 1n }), '15 etcdserver: corrupt cluster');
  assert.equal(typeof (await outcome(client, 'KV/Range', { key: Buffer.from('k') })), 'object');
  assert.deepEqual((await call(client, 'Maintenance/Alarm', { action: 2, memberID: 6n, alarm: 2 })).alarms, []);
  assert.deepEqual((await call(client, 'Maintenance/Alarm', { action: 2, ...alarm })).alarms, [alarm]);
  assert.equal(typeof (await put()), 'object');
});

test('writes that are compacted at once fit in a small quota, also while the syncs are slow', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: temporaryDirectory(t), quotaBackendBytes: 1 << 20 });
  const client = cluster.client();
  cluster.member('m1').disk({ delayMs: 10 });
  for (let round = 0; round < 20; round += 1) {
    const { revision } = await client.put('key', 'v'.repeat(100_000));
    await client.compact(revision, { physical: true });
  }
  assert.ok((await client.status()).dbSizeBytes < 1 << 20);
});
