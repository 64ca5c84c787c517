/** Copies of a running directory, and kills during `kvorum member recover`: each starts, or names a remedy. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, startCluster } from 'kvorum';
import { memberCommand } from '../../src/cli/member/command.js';
import { assertIntact, damage, newDirectory, stoppedCluster } from '../host/cluster/damage.js';
import { startTestCluster, withTestDefaults } from '../support/cluster.js';
import { runCommand, startKvorum } from '../support/command.js';
import { runSubcommand } from '../support/subcommand.js';
import { eventually } from '../support/wait.js';
import { spinUntil } from './spin.js';

const COPIES = 3;

/** Starts the cluster, and does what its messages say until every member runs. */
async function startAndRepair(dataDir: string): Promise<Cluster> {
  const start = () => startCluster(withTestDefaults({ dataDir, logLevel: 'silent' }));
  const cluster = await start().catch(async (error: Error) => {
    const [, names = assert.fail(error)] = /kvorum member recover (.*) --data-dir/.exec(error.message) ?? [];
    await runSubcommand(memberCommand, 'recover', ...names.split(' '), '--data-dir', dataDir);
    return await start();
  });
  for (const member of cluster.members) if (member.damage !== undefined) await cluster.replaceMember(member);
  return cluster;
}

test('a copy of a directory under load starts, or names the remedy', async t => {
  const dataDir = await stoppedCluster();
  const source = await startTestCluster(t, { dataDir });
  const client = source.client();
  let isCopying = true;
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    for (let count = 0; isCopying; count++) await client.put(`${writer}/${count % 100}`, 'x'.repeat(1_000));
  });
  const copies = Array.from({ length: COPIES }, () => join(newDirectory(), 'copy'));
  for (const copy of copies) {
    for (let count = 0; count < 50; count++) await client.put('k', 'v');
    // cp fails for a file that disappears, and copies the rest.
    await runCommand('cp', ['-r', dataDir, copy]);
  }
  isCopying = false;
  await Promise.all(writers);
  await source.close();
  for (const copy of copies) {
    const outcome = await startAndRepair(copy).catch((error: Error) => error);
    if (outcome instanceof Error) {
      // No member of this copy is intact.
      assert.match(outcome.message, /kvorum snapshot restore/);
      t.diagnostic('no intact member');
      continue;
    }
    await using cluster = outcome;
    await assertIntact(cluster);
    t.diagnostic(`${readdirSync(copy).filter(name => name.includes('.damaged-')).length} members rebuilt`);
  }
});

/** Damages a cluster and kills its recovery at `step`. Returns the data directory, unless the kill came too late. */
async function killRecovery(t: TestContext, step: string): Promise<string | undefined> {
  const dataDir = await stoppedCluster();
  damage(dataDir, 'm2', 'm3');
  const recovery = startKvorum(t, ['member', 'recover', '--data-dir', dataDir]);
  await spinUntil(() => !recovery.isRunning || readdirSync(dataDir).some(name => name.startsWith(step)), step);
  const { code, signal, stderr } = await recovery.stop('SIGKILL');
  if (signal === 'SIGKILL') return dataDir;
  assert.equal(code, 0, stderr);
  return undefined;
}

for (const step of ['.m2.rebuilding', '.m3.rebuilding', 'm2.damaged-', 'm3.damaged-']) {
  test(`recover is killed when ${step} appears, and the data are still recovered`, async t => {
    // The command may finish before the signal arrives.
    const dataDir = await eventually(() => killRecovery(t, step));
    await using cluster = await startAndRepair(dataDir);
    await assertIntact(cluster);
  });
}
