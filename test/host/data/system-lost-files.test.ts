/** The periodic check stops a member that has lost a file, and never a healthy one. */
import assert from 'node:assert/strict';
import fs, { copyFileSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { saveStopped } from '../../cli/snapshot-stopped-support.js';
import { followersOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

const LOSSES = {
  deleted: rmSync,
  emptied: truncateSync,
  'replaced by its copy'(path: string) {
    copyFileSync(path, `${path}.copy`);
    renameSync(`${path}.copy`, path);
  },
};

describe('a lost file of a running member', { ...needsPosix('deletes open files'), concurrency: 4 }, () => {
  for (const [name, loss] of [
    ['wal-0', 'deleted'],
    ['wal-0', 'emptied'],
    ['wal-0', 'replaced by its copy'],
    ['wal-1', 'deleted'],
    ['stamp', 'deleted'],
    ['log/data.mdb', 'deleted'],
    ['state-1/data.mdb', 'deleted'],
    ['state-1/data.mdb', 'replaced by its copy'],
  ] as const) {
    test(`the member stops when ${name} is ${loss}, and snapshot save has every acknowledged write`, async t => {
      const dataDir = temporaryDirectory(t);
      const cluster = await startTestCluster(t, { dataDir, members: 1 });
      const client = cluster.client();
      let { revision } = await client.put('key', 'value');
      const path = join(dataDir, 'm1', name);
      LOSSES[loss](path);
      const damage = await eventually(async () => {
        ({ revision } = await client.put('key', 'value', { timeoutMs: 500 }).catch(() => ({ revision })));
        return cluster.member('m1').damage;
      });
      assert.ok(damage.includes(path), damage);
      await cluster.close();
      const restored = await (await saveStopped(t, dataDir)).restore();
      assert.ok(((await restored.get('key'))?.modRevision ?? 0) >= revision);
    });
  }

  test('the check follows a member to its new store after a defragmentation and after a Raft snapshot', async t => {
    const dataDir = temporaryDirectory(t);
    const cluster = await startTestCluster(t, { dataDir, snapshotCount: 5, snapshotCatchUpEntries: 1 });
    const [defragmented, lagging] = followersOf(cluster);
    await lagging.stop();
    for (let put = 0; put < 30; put += 1) await cluster.client().put('key', 'value');
    await cluster.client({ member: leaderOf(cluster) }).defragment();
    await cluster.client({ member: defragmented }).get('key');
    await cluster.client({ member: defragmented }).defragment();
    await lagging.start();
    await cluster.client({ member: lagging }).get('key');
    await waitUntilSettled(cluster);
    for (const member of [defragmented, lagging]) {
      // With so short a log, either follower may have needed a further snapshot.
      const states = fs.readdirSync(join(dataDir, member.name)).filter(name => name.startsWith('state-'));
      assert.match(states.join(), /^state-[2-9]$/);
      const path = join(dataDir, member.name, states.join(), 'data.mdb');
      rmSync(path);
      const damage = await eventually(() => member.damage);
      assert.ok(damage.includes(path), damage);
    }
  });
});

test('a cluster keeps all its members while a test stubs existsSync', async t => {
  const cluster = await startTestCluster(t, { dataDir: temporaryDirectory(t) });
  const { mock } = t.mock.method(fs, 'existsSync', () => true);
  await eventually(() => mock.callCount() >= 2 * cluster.members.length);
  mock.restore();
  await cluster.client().put('key', 'value');
  assert.deepEqual(
    fs.readdirSync(cluster.dataDir).filter(name => /^\.?m\d/.test(name)),
    ['m1', 'm2', 'm3'],
  );
});
