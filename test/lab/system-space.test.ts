/** The sizes, the quota and the checkpoints in the lab's state. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { eventually } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

test('state has the sizes that Status reports, the quota and all checkpoints', async t => {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1, quotaBackendBytes: 50_000_000 });
  const client = cluster.client();
  await requestLab(lab.variable, '/lab/checkpoint', { post: {} });
  await client.put('large', 'x'.repeat(500_000));
  await requestLab(lab.variable, '/lab/checkpoint', { post: {} });
  await eventually(async () => {
    const { dbSizeBytes } = await client.status();
    return dbSizeBytes > 500_000 && (await readState()).members[0]?.sizeBytes === dbSizeBytes;
  });
  const { quotaBytes, checkpoints } = await readState();
  assert.equal(quotaBytes, 50_000_000);
  assert.deepEqual(
    checkpoints.map(({ createdAt, memberIds, ...others }) => others),
    [
      { name: 'c1', revision: 1, retainsHistory: true },
      { name: 'c2', revision: 2, retainsHistory: true },
    ],
  );
  await cluster.members[0]?.kill();
  assert.equal((await readState()).members[0]?.sizeBytes, null);
});

test('state has no quota if the quota is disabled', async t => {
  const { readState } = await startTestLab(t, { members: 1, quotaBackendBytes: -1 });
  assert.equal((await readState()).quotaBytes, null);
});

test('state counts the history through deletions, a held compaction, a restore and a restart', async t => {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const untilHistory = (percent: number, compactRevision: number) =>
    eventually(readState, ({ history }) =>
      isDeepStrictEqual(history, { percent, isLowerBound: false, compactRevision }),
    );
  for (const key of ['a', 'a', 'b', 'c']) await client.put(key, 'value');
  await untilHistory(25, 0);
  await requestLab(lab.variable, '/lab/checkpoint', { post: {} });
  await client.delete('b');
  await untilHistory(60, 0);
  await client.compact((await client.put('a', 'value')).revision);
  await untilHistory(66, 7);
  await requestLab(lab.variable, '/lab/restore', { post: {} });
  await untilHistory(25, 0);
  await cluster.members[0]?.kill();
  assert.equal((await readState()).history, null);
  await cluster.members[0]?.start();
  await untilHistory(25, 0);
});

test('dbSize does not fall if a restore discards writes before the store has committed them', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const checkpoint = await cluster.checkpoint();
  await client.put('large', 'x'.repeat(200_000));
  const { dbSizeBytes } = await client.status();
  assert.ok(dbSizeBytes > 200_000);
  await checkpoint.restore();
  assert.ok((await client.status()).dbSizeBytes >= dbSizeBytes);
});

test('dbSize does not fall at a restart after a compaction of writes that the store had not committed', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  await client.put('large', 'x'.repeat(200_000));
  const { dbSizeBytes } = await client.status();
  await client.compact((await client.put('large', '')).revision, { physical: true });
  await cluster.members[0]?.stop();
  await cluster.members[0]?.start();
  assert.ok((await client.status()).dbSizeBytes >= dbSizeBytes);
});
