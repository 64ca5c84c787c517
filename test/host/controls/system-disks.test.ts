/** Injected disk faults (slow, failing or full): acknowledged writes are never lost. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { eventually, eventuallyResolves } from '../../support/wait.js';

test('a write whose fsync fails is not acknowledged, and the member dies and restarts', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: temporaryDirectory(t) });
  const client = cluster.client();
  await client.put('k', 'kept');
  const [member] = cluster.members;
  member?.disk({ failNextSync: true });
  await assert.rejects(client.put('k', 'never acknowledged'));
  await eventually(() => cluster.leader());
  // The write may still have reached the disk, as after a real error.
  assert.match((await client.get('k'))?.value ?? '', /^(kept|never acknowledged)$/);
  await client.put('k', 'works again');
});

test('a member with a full disk rejects writes and serves reads until space is freed', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  await client.put('k', 'v');
  const [member] = cluster.members;
  member?.disk({ full: true });
  await assert.rejects(
    async () => {
      for (let put = 0; put < 10_000; put += 1) await client.put('more', 'v');
    },
    { message: 'etcdserver: mvcc: database space exceeded' },
  );
  assert.equal((await client.get('k'))?.value, 'v');
  member?.disk({});
  await eventuallyResolves(() => client.put('more', 'fits'));
});

test('a slow disk delays writes, and the fault persists across a restart', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const [member] = cluster.members;
  member?.disk({ delayMs: 300 });
  await member?.kill();
  await member?.start();
  const startMs = performance.now();
  await client.put('k', 'v');
  assert.ok(performance.now() - startMs >= 299, 'nothing is acknowledged before it is synced');
  member?.disk({});
  assert.equal((await client.get('k'))?.value, 'v');
});

test('disk() rejects invalid and unknown faults', async t => {
  const { members } = await startTestCluster(t, { members: 1 });
  const [member] = members;
  assert.throws(() => member?.disk({ delayMs: -1 }), { code: 'KVORUM_INVALID_OPTION' });
  assert.throws(() => member?.disk({ full: 1 as never }), { code: 'KVORUM_INVALID_OPTION' });
  assert.throws(() => member?.disk({ slow: true } as never), { code: 'KVORUM_INVALID_OPTION' });
});
