/** The workarounds for lmdb's lost errors and inherited descriptors. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import loadLmdbAddon from '../../../src/loader/lmdb-addon.js';
import { startTestCluster } from '../../support/cluster.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsLinux } from '../../support/platform.js';

test('a put that LMDB rejects throws its own error', async t => {
  // In the bundles, lmdb gets its addon from this function.
  loadLmdbAddon();
  const { open } = await import('lmdb');
  const database = open({ path: temporaryDirectory(t), noSubdir: false, encoding: 'binary', pageSize: 16_384 });
  try {
    // Without the filler of page-split.ts, one half of the page has all the large values.
    const putAll = (): void => {
      for (let at = 0; at < 20; at += 1) database.putSync(`z${at}`, Buffer.alloc(1));
      for (let at = 0; at < 40; at += 1) database.putSync(`a${at}`, Buffer.alloc(980));
    };
    assert.throws(() => database.transactionSync(putAll), /MDB_PAGE_FULL/);
  } finally {
    await database.close();
  }
});

test('a child process inherits no data file, also after a defragmentation', needsLinux('reads /proc'), async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  await cluster.client().defragment();
  const listFiles = async (pid: number | 'self') => (await runCommand('ls', ['-l', `/proc/${pid}/fd`])).stdout;
  assert.match(await listFiles(process.pid), /data\.mdb/);
  assert.doesNotMatch(await listFiles('self'), /data\.mdb/);
});
