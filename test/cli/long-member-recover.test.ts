/** `kvorum member recover` from a member whose log is older than those of the others. */
import assert from 'node:assert/strict';
import { copyFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Cluster } from 'kvorum';
import { type ClusterDescription, readDescription, writeDescription } from '../../src/host/data/description.js';
import { assertIntact, damage, newDirectory, previousFiles, stoppedCluster } from '../host/cluster/damage.js';
import { ONE_THREAD } from '../host/threads.js';
import { startTestCluster, waitUntilSettled } from '../support/cluster.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { eventuallyResolves } from '../support/wait.js';
import { member } from './member-support.js';

type Step = (cluster: Cluster) => Promise<unknown>;

const OPTIONS = { ...ONE_THREAD, strictReconfigCheck: false, logLevel: 'silent' } as const;

/** Returns the directory of a stopped cluster in which m1 has seen `before` and has missed `missed`. */
async function leaveBehind(t: TestContext, missed: Step, before?: Step): Promise<string> {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { ...OPTIONS, dataDir });
  await cluster.moveLeader('m2');
  await before?.(cluster);
  await cluster.client().put('k', 'v');
  await waitUntilSettled(cluster);
  await cluster.member('m1').stop();
  await missed(cluster);
  await cluster.close();
  return dataDir;
}

/** Runs the command, and returns its warnings. */
async function recover(dataDir: string, ...kept: string[]): Promise<string> {
  return (await member('recover', ...kept, '--data-dir', dataDir)).error;
}

/** Starts the cluster, and asserts that its member table and its threads both have the `expected` members. */
async function assertMembers(
  t: TestContext,
  dataDir: string,
  expected: readonly string[],
  members = 3,
): Promise<Cluster> {
  const cluster = await startTestCluster(t, { ...OPTIONS, ...FAST_ELECTIONS, dataDir, members });
  const listed = await eventuallyResolves(() => cluster.client().memberList());
  assert.deepEqual(listed.map(({ name, isLearner }) => (isLearner ? `${name} learner` : name)).sort(), expected);
  assert.deepEqual(
    cluster.members.map(({ name }) => name),
    listed.map(({ name }) => name).sort(),
  );
  return cluster;
}

const putNewer: Step = cluster => cluster.client().put('k', 'newer');

test('recover names the newer logs that it discards, and its remedy brings their writes back', async t => {
  const dataDir = await leaveBehind(t, putNewer);
  assert.match(await recover(dataDir, 'm1'), /newer log of m2.*\n.*newer log of m3/);
  rmSync(join(dataDir, 'm2'), { recursive: true });
  renameSync(previousFiles(dataDir, 'm2')[0] as string, join(dataDir, 'm2'));
  assert.equal(await recover(dataDir, 'm2'), '');
  await assertIntact(await startTestCluster(t, { ...OPTIONS, dataDir }), 'newer');
});

test('recover discards the newer log of a member with a damaged state only if the kept members are named', async t => {
  const dataDir = await leaveBehind(t, putNewer);
  copyFileSync(join(dataDir, 'm1', 'state-1', 'data.mdb'), join(dataDir, 'm2', 'state-1', 'data.mdb'));
  damage(dataDir, 'm3');
  const message = /kvorum snapshot save.*kvorum member recover m1 /;
  await assert.rejects(recover(dataDir), { code: 'KVORUM_DATA_DIR_CORRUPT', message });
  assert.deepEqual(previousFiles(dataDir, 'm2'), []);
  assert.match(await recover(dataDir, 'm1'), /newer log of m2.*\n.*m3 is unreadable/);
});

test('recover warns of no loss if it keeps a majority', async () => {
  const dataDir = await stoppedCluster();
  damage(dataDir, 'm3');
  assert.equal(await recover(dataDir), '');
});

test('recover keeps an initial member removed, and the host follows the next membership change', async t => {
  const dataDir = await leaveBehind(t, async cluster => {
    for (let count = 0; count < 50; count++) await putNewer(cluster);
    await cluster.removeMember('m3');
  });
  damage(dataDir, 'm2');
  assert.match(await recover(dataDir), /removal of member m3/);
  const cluster = await assertMembers(t, dataDir, ['m1', 'm2']);
  assert.equal((await cluster.addMember({ learner: true })).running, true);
});

test('the host knows its voters after recover has discarded changes that cancel each other', async t => {
  const dataDir = await leaveBehind(t, async cluster => {
    for (let count = 0; count < 50; count++) await putNewer(cluster);
    await cluster.removeMember(await cluster.addMember({ learner: true }));
  });
  await recover(dataDir, 'm1');
  const cluster = await assertMembers(t, dataDir, ['m1', 'm2', 'm3']);
  assert.equal((await cluster.replaceMember('m3')).running, true);
});

for (const release of ['this', 'an earlier']) {
  test(`recover keeps an added member removed, with the cluster.json of ${release} release`, async t => {
    const dataDir = await leaveBehind(
      t,
      cluster => cluster.removeMember('m4'),
      cluster => cluster.addMember(),
    );
    if (release !== 'this')
      writeDescription(dataDir, { ...(readDescription(dataDir) as ClusterDescription), removed: [] }, false);
    damage(dataDir, 'm2', 'm3');
    await recover(dataDir);
    await assertMembers(t, dataDir, ['m1', 'm2', 'm3']);
  });
}

test('recover keeps members that were added after the end of the log, as learners', async t => {
  const dataDir = await leaveBehind(t, async cluster => {
    await cluster.addMember();
    await cluster.addMember();
  });
  assert.match(await recover(dataDir, 'm1'), /kvorum member promote/);
  const cluster = await assertMembers(t, dataDir, ['m1', 'm2', 'm3', 'm4 learner', 'm5 learner']);
  for (const name of ['m4', 'm5']) await cluster.promoteMember(name);
  await eventuallyResolves(() => assertIntact(cluster));
});

test('recover promotes the kept learner if all voters of its log were removed', async t => {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { ...OPTIONS, dataDir, members: 1 });
  await (await cluster.addMember({ learner: true })).stop();
  await cluster.moveLeader(await cluster.addMember());
  await cluster.removeMember('m1');
  await cluster.close();
  await recover(dataDir, 'm2');
  await assertMembers(t, dataDir, ['m2', 'm3 learner'], 1);
});
