/** The only member of a cluster stays down without a write that it has acknowledged, until the loss is accepted. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Cluster } from 'kvorum';
import { snapshotCommand } from '../../../src/cli/snapshot/command.js';
import { fingerprintMemberFiles } from '../../../src/host/data/member-copy.js';
import { recoverCommand } from '../../../src/host/data/remedies.js';
import { member } from '../../cli/member-support.js';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { runSubcommand } from '../../support/subcommand.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { assertIntact, newDirectory, previousFiles, stoppedCluster } from '../cluster/damage.js';
import { ONE_THREAD } from '../threads.js';

const OPTIONS = { ...ONE_THREAD, members: 1, unsafeNoFsync: false, logLevel: 'silent' } as const;
const CORRUPT = { code: 'KVORUM_DATA_DIR_CORRUPT' };

/**
 * Returns the directory of a member whose put of `k` = `v` is followed by one of `latest`, which is only in the WAL.
 * The store has the first put only with `hasState`.
 */
async function crashAfterPut(t: TestContext, hasState: boolean) {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { ...OPTIONS, dataDir });
  const directory = join(dataDir, 'm1');
  await cluster.client().put('k', 'v');
  return { dataDir, directory, ...(await crashAfterLatestPut(t, cluster, directory, hasState)) };
}

/** Closes the cluster, and returns the place of the value `latest` in the WAL of m1. */
async function crashAfterLatestPut(t: TestContext, cluster: Cluster, directory: string, hasState: boolean) {
  await cluster.member('m1').stop();
  // The member may move its log or commit its state before the kill, so both are restored afterwards.
  const saved = temporaryDirectory(t);
  const folders = hasState ? ['log', 'state-1'] : ['log'];
  for (const folder of folders) cpSync(join(directory, folder), join(saved, folder), { recursive: true });
  await cluster.member('m1').start();
  await cluster.client({ member: 'm1' }).put('k', 'latest');
  await cluster.member('m1').kill();
  await cluster.close();
  for (const folder of ['log', 'state-1']) rmSync(join(directory, folder), { recursive: true });
  cpSync(saved, directory, { recursive: true });
  const wal = join(directory, 'wal-1');
  const position = readFileSync(wal).indexOf('latest');
  assert.ok(position > 0);
  return { wal, position };
}

function flipBit(file: string, position: number): void {
  const bytes = readFileSync(file);
  bytes[position]! ^= 1;
  writeFileSync(file, bytes);
}

const start = (t: TestContext, dataDir: string): Promise<Cluster> => startTestCluster(t, { ...OPTIONS, dataDir });

async function assertRefusesStart(t: TestContext, dataDir: string, kept = 'm1'): Promise<void> {
  await assert.rejects(start(t, dataDir), (error: Error & { code: string }) => {
    assert.equal(error.code, CORRUPT.code);
    return error.message.endsWith(recoverCommand([kept], [dataDir]));
  });
}

for (const [title, damage, hasState] of [
  ['a flipped bit in its last WAL record', flipBit, true],
  ['a flipped bit in its last WAL record and no store', flipBit, false],
  ['a truncated WAL', truncateSync, true],
] as const) {
  test(`a sole member with ${title} starts only after the command that accepts the loss`, async t => {
    const { dataDir, wal, position } = await crashAfterPut(t, hasState);
    damage(wal, position);
    const damaged = readFileSync(wal);
    await assertRefusesStart(t, dataDir);
    await assert.rejects(member('recover', '--data-dir', dataDir), CORRUPT);
    await assertRefusesStart(t, dataDir);

    const { error } = await member('recover', 'm1', '--data-dir', dataDir);
    assert.match(error, /^warning: /);
    assert.deepEqual(readFileSync(join(previousFiles(dataDir, 'm1')[0] as string, 'wal-1')), damaged);
    const cluster = await start(t, dataDir);
    await assertIntact(cluster, 'v');
    await cluster.client().put('k', 'next');
    await cluster.member('m1').kill();
    await cluster.member('m1').start();
    await assertIntact(cluster, 'next');
  });
}

test('snapshot save fails for a sole member with a damaged last record, and leaves the write to a repair', async t => {
  const { dataDir, directory, wal, position } = await crashAfterPut(t, true);
  flipBit(wal, position);
  const before = fingerprintMemberFiles(directory);
  const file = join(temporaryDirectory(t), 'rescue.db');
  await assert.rejects(runSubcommand(snapshotCommand, 'save', file, '--data-dir', dataDir), {
    code: 'KVORUM_SNAPSHOT_INCOMPLETE',
  });
  assert.equal(fingerprintMemberFiles(directory), before);
  await assertRefusesStart(t, dataDir);
  flipBit(wal, position);
  await assertIntact(await start(t, dataDir), 'latest');
});

test('recover keeps the store of a sole member whose log is gone', async t => {
  const dataDir = await stoppedCluster(OPTIONS);
  for (const name of ['log', 'wal-0', 'wal-1']) rmSync(join(dataDir, 'm1', name), { recursive: true });
  await assertRefusesStart(t, dataDir);
  await member('recover', 'm1', '--data-dir', dataDir);
  await assertIntact(await start(t, dataDir));
});

test('recover does not replace a sole member that has no readable file by an empty one', async () => {
  const dataDir = await stoppedCluster(OPTIONS);
  for (const name of ['log', 'wal-0', 'wal-1', 'state-1']) rmSync(join(dataDir, 'm1', name), { recursive: true });
  await assert.rejects(member('recover', 'm1', '--data-dir', dataDir), CORRUPT);
  assert.deepEqual(previousFiles(dataDir, 'm1'), []);
});

test('a sole voter with a learner stays down with a damaged last record, and is recovered from the learner', async t => {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { ...OPTIONS, dataDir });
  const learner = await cluster.addMember({ learner: true });
  await cluster.client().put('k', 'v');
  await waitUntilSettled(cluster);
  await learner.stop();
  const directory = join(dataDir, 'm1');
  const { wal, position } = await crashAfterLatestPut(t, cluster, directory, true);
  flipBit(wal, position);
  await assertRefusesStart(t, dataDir, learner.name);
  await member('recover', learner.name, '--data-dir', dataDir);
  await assertIntact(await startTestCluster(t, { ...OPTIONS, ...FAST_ELECTIONS, dataDir }), 'v');
});
