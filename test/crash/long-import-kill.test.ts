/** The import of a directory that etcd's restore has written, killed before a file change. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { treeOf, writeEtcdRestore } from '../support/etcd-restore.js';
import { singleSeed } from '../support/seeds.js';
import { checkData, isKilledAt } from './killed-restore.js';

test("an import that is killed at any step is completed by the next start, and keeps etcd's files", async t => {
  const root = temporaryDirectory(t);
  const snapshot = join(root, 'snapshot.db');
  const source = await startTestCluster(t, { members: 1 });
  await source.client().put('key', 'saved');
  await source.snapshot(snapshot);
  let partlyPublished = 0;
  // The seed decides between odd and even calls, so the soak covers every call.
  for (let call = 1 + (singleSeed(t) % 2), isKilled = true; isKilled; call += 2) {
    const dataDir = join(root, `import-${call}`);
    writeEtcdRestore(snapshot, dataDir);
    const etcdFiles = treeOf(join(dataDir, 'member'));
    isKilled = await isKilledAt(call, ['--data-dir', dataDir, '--members', '2', '--port', '0']);
    if (existsSync(join(dataDir, 'infra0')) && !existsSync(join(dataDir, 'cluster.json'))) {
      partlyPublished += 1;
      // The rollback is killed, too.
      assert.ok(await isKilledAt(2, ['--data-dir', dataDir, '--members', '2', '--port', '0']));
    }
    await checkData({ dataDir }, ['infra0', 'm2', 'member']);
    assert.deepEqual(treeOf(join(dataDir, 'member')), etcdFiles);
  }
  // Two consecutive calls leave a partly published directory.
  assert.equal(partlyPublished, 1);
});
