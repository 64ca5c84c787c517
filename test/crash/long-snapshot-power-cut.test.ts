/** A power cut at any change of a restore leaves a complete cluster or none. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { restoreSnapshot } from '../../src/host/data/restore.js';
import { memberName, peerUrl } from '../../src/host/resolve-options.js';
import { withTestDefaults } from '../support/cluster.js';
import { KVORUM } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { EXIT_POWER_CUT, requireFaultyDisk } from './faulty-disk.js';
import { ServerRun } from './server-run.js';

const KEYS = 100;
const TOKEN = 'etcd-cluster';
const members = [0, 1, 2].map(at => ({ name: memberName(at), peerUrls: [peerUrl(at)] }));
/** Number of changes and syncs between two cuts. */
const STRIDE = 32;

async function checkRestored(dataDir: string): Promise<void> {
  const cluster = await startCluster(withTestDefaults({ dataDir, logLevel: 'silent' }));
  assert.equal((await cluster.client().getAll({ prefix: 'k' }, { countOnly: true })).count, KEYS);
  await cluster.client().put('after', 'that');
  // A majority would hide a member whose state was not synced.
  const hashes = [...(await cluster.host.requests.hashes()).values()];
  assert.deepEqual(hashes, Array(members.length).fill(hashes[0]));
  await cluster.close();
}

test('a power cut during a restore leaves a complete cluster or none, and the restore can be repeated', async t => {
  if (!(await requireFaultyDisk(t))) return;
  const root = temporaryDirectory(t);
  const file = join(root, 'whole.db');
  const source = await startCluster({ members: 1, logLevel: 'silent' });
  for (let at = 0; at < KEYS; at += 1) await source.client().put(`k${at}`, 'x'.repeat(at * 30));
  await source.snapshot(file);
  await source.close();

  let withoutDirectory = 0;
  let withDirectory = 0;
  /** Runs one restore. Returns whether the power was cut before it completed. */
  const isCut = async (cutAt: number): Promise<boolean> => {
    const directory = join(root, `disk-${cutAt}`);
    mkdirSync(directory);
    const dataDir = join(directory, 'data');
    const command = [process.execPath, KVORUM, 'snapshot', 'restore', file, '--data-dir', dataDir];
    const plan = { name: 'restore', command, endpoints: [], directory };
    const server = await ServerRun.startOnFaultyDisk(plan, { seed: cutAt, cutAt }, join(root, `report-${cutAt}`));
    const { code } = await server.waitForExit();
    assert.ok(code === 0 || code === EXIT_POWER_CUT, `cut at ${cutAt}: exit ${code}: ${server.outputTail}`);
    if (existsSync(dataDir)) {
      withDirectory += 1;
      assert.ok(existsSync(join(dataDir, 'cluster.json')), `cut at ${cutAt}: cluster.json is missing`);
    } else {
      withoutDirectory += 1;
      assert.ok(!server.output.includes('start it with'), `cut at ${cutAt}: the restore reported success`);
      await restoreSnapshot({ file, dataDir, members, token: TOKEN });
    }
    await checkRestored(dataDir);
    return code !== 0;
  };

  let cut = 1;
  while (await isCut(cut)) cut += STRIDE;
  // Bisect toward the last change, where the directory is renamed.
  let last = cut - STRIDE;
  for (let end = cut; end - last > 1; ) {
    const middle = (last + end) >> 1;
    if (await isCut(middle)) last = middle;
    else end = middle;
  }
  t.diagnostic(
    `${last} changes and syncs; ${withoutDirectory} cuts left no directory, ${withDirectory} restores left one`,
  );
  assert.ok(withoutDirectory >= 5);
});
