/**
 * Disks that are slow, fail or are full, by the word of a test: what was acknowledged stays true.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestCluster, temporaryDirectory, until } from '../../support/cluster.js';

test('a sync that fails is no acknowledgement: the member dies of it, and comes back', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: temporaryDirectory(t) });
  const client = cluster.client();
  await client.put('k', 'kept');
  const [member] = cluster.members;
  member?.disk({ failNextSync: true });
  await assert.rejects(client.put('k', 'never acknowledged'));
  await until(() => member?.running === true && cluster.leader() !== undefined);
  // It may have reached the disk all the same, as after a real error.
  assert.match((await client.get('k'))?.value ?? '', /^(kept|never acknowledged)$/);
  await client.put('k', 'works again');
});

test('a full disk refuses writes and answers reads, until there is room', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  await client.put('k', 'v');
  const [member] = cluster.members;
  member?.disk({ full: true });
  await assert.rejects(
    async () => {
      for (;;) await client.put('more', 'v');
    },
    { message: 'etcdserver: mvcc: database space exceeded' },
  );
  assert.equal((await client.get('k'))?.value, 'v');
  member?.disk({});
  await until(() =>
    client.put('more', 'fits').then(
      () => true,
      () => false,
    ),
  );
});

test('a slow disk holds up what waits for it; its faults outlive a restart', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const [member] = cluster.members;
  member?.disk({ delayMs: 300 });
  await member?.kill();
  await member?.start();
  const beganMs = performance.now();
  await client.put('k', 'v');
  assert.ok(performance.now() - beganMs >= 299, 'nothing is acknowledged before it is synced');
  member?.disk({});
  assert.equal((await client.get('k'))?.value, 'v');
});

test('what is no fault is refused with a word', async t => {
  const { members } = await startTestCluster(t, { members: 1 });
  const [member] = members;
  assert.throws(() => member?.disk({ delayMs: -1 }), { code: 'KVORUM_INVALID_OPTION' });
  assert.throws(() => member?.disk({ full: 1 as never }), { code: 'KVORUM_INVALID_OPTION' });
  assert.throws(() => member?.disk({ slow: true } as never), { code: 'KVORUM_INVALID_OPTION' });
});
