/** Members with damaged files: the start without them, and `replaceMember`. The last test has a thread for each member. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, readlinkSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { Cell } from '../../../src/transport/control.js';
import { followerOf, leaderOf, startTestCluster, waitUntilSettled, withTestDefaults } from '../../support/cluster.js';
import { needsPosix } from '../../support/platform.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';
import { assertIntact, damage, newDirectory, previousFiles, stoppedCluster } from './damage.js';

const DAMAGES: Readonly<Record<string, (dataDir: string) => void>> = {
  'an empty WAL file': dataDir => damage(dataDir, 'm2'),
  'a damaged identity header': dataDir => writeFileSync(join(dataDir, 'm2', 'stamp'), 'x'),
  'a missing folder': dataDir => rmSync(join(dataDir, 'm2'), { recursive: true }),
  'a file in place of its folder': dataDir => {
    rmSync(join(dataDir, 'm2'), { recursive: true });
    writeFileSync(join(dataDir, 'm2'), '');
  },
  "another member's files": dataDir => {
    rmSync(join(dataDir, 'm2'), { recursive: true });
    cpSync(join(dataDir, 'm1'), join(dataDir, 'm2'), { recursive: true });
  },
};

for (const [what, apply] of Object.entries(DAMAGES)) {
  test(`a member with ${what} stays down with one log line until it is replaced`, async t => {
    const dataDir = await stoppedCluster();
    apply(dataDir);
    const log = join(newDirectory(), 'log');
    const cluster = await startTestCluster(t, {
      ...ONE_THREAD,
      dataDir,
      logLevel: 'error',
      logFormat: 'json',
      logOutputs: [log],
    });
    const member = cluster.member('m2');
    const { id, endpoint } = member;
    assert.ok(member.damage?.includes(join(dataDir, 'm2')), member.damage);
    await assert.rejects(fetch(`${endpoint}/health`));
    await assert.rejects(member.start(), { code: 'KVORUM_MEMBER_DAMAGED' });
    await cluster.client().put('k', 'later');

    assert.equal(await cluster.replaceMember('m2'), member);
    assert.deepEqual([member.id, member.endpoint], [id, endpoint]);
    await assertIntact(cluster, 'later');
    assert.equal((await fetch(`${endpoint}/health`)).status, 200);
    assert.equal(previousFiles(dataDir, 'm2').length, what === 'a missing folder' ? 0 : 1);
    await cluster.close();
    const [line = '', ...more] = readFileSync(log, 'utf8').trim().split('\n');
    assert.deepEqual(more, []);
    assert.match(JSON.parse(line).msg, /^member m2 is damaged.*kvorum member replace m2 --data-dir /);
    assert.equal(JSON.parse(line).err, undefined);
  });
}

test('without a majority of the voters the start fails with the command that recovers the data', async () => {
  const dataDir = await stoppedCluster();
  damage(dataDir, 'm1', 'm3');
  const start = () => startCluster(withTestDefaults({ ...ONE_THREAD, dataDir, logLevel: 'silent' }));
  await assert.rejects(start(), { code: 'KVORUM_DATA_DIR_CORRUPT', message: /kvorum member recover m2 --data-dir/ });
  damage(dataDir, 'm2');
  await assert.rejects(start(), { code: 'KVORUM_DATA_DIR_CORRUPT', message: /kvorum snapshot restore/ });
});

test('a damaged learner does not count against the quorum, and is replaced', async t => {
  const dataDir = await stoppedCluster({ members: 1 });
  const first = await startTestCluster(t, { ...ONE_THREAD, dataDir, members: 1 });
  const { name } = await first.addMember({ learner: true });
  await first.close();
  damage(dataDir, name);
  const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir, members: 1 });
  await cluster.replaceMember(name);
  assert.equal((await cluster.client({ member: name }).get('k', { serializable: true }))?.value, 'v');
});

test('replacing the leader keeps checkpoints and forks working, also in one thread', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  await cluster.client().put('k', 'v');
  const checkpoint = await cluster.checkpoint();
  await cluster.client().put('k', 'undone');
  await cluster.replaceMember(leaderOf(cluster));
  await assertIntact(cluster, 'undone');
  await checkpoint.restore();
  await assertIntact(cluster);
  await using fork = await cluster.fork();
  await assertIntact(fork);
});

test('a replaced member has the entries that it acknowledged, and has used its vote', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, ...FAST_ELECTIONS });
  const leader = leaderOf(cluster);
  const [replaced, other] = cluster.members.filter(member => member !== leader) as [MemberSupervisor, MemberSupervisor];
  await other.stop();
  await cluster.client().put('k', 'v');
  await assert.rejects(cluster.replaceMember(replaced), { code: 'KVORUM_NO_LEADER' });
  assert.equal(replaced.running, true);
  await other.start();
  await waitUntilSettled(cluster);
  // Without messages, the member has only what its new files hold.
  cluster.partition([replaced]);
  await cluster.replaceMember(replaced);
  assert.equal(replaced.term, other.term);
  assert.equal(replaced.handle.cells.get(Cell.votePosition), replaced.handle.position);
  cluster.heal();
  await leader.kill();
  await cluster.waitForLeader({ not: leader });
  assert.equal((await cluster.client({ member: replaced }).get('k'))?.value, 'v');
});

test('replaceMember does not stop a member that the quorum needs because of a fault of another', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const leader = leaderOf(cluster) as MemberSupervisor;
  const [healthy, faulty] = cluster.members.filter(member => member !== leader) as [MemberSupervisor, MemberSupervisor];
  for (const injectFault of [() => cluster.partition([faulty]), () => faulty.disk({ full: true })]) {
    injectFault();
    for (const member of [healthy, leader]) {
      await assert.rejects(cluster.replaceMember(member), { code: 'KVORUM_NO_LEADER' });
      assert.deepEqual([member.running, member.handle.starts], [true, 1]);
    }
    cluster.heal();
  }
});

test('a replacement that was killed between its renames starts over', async t => {
  const dataDir = await stoppedCluster();
  renameSync(join(dataDir, 'm2'), join(dataDir, '.m2.rebuilding'));
  const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir });
  await cluster.replaceMember('m2');
  await assertIntact(cluster);
});

test(
  "a member's folder that is a symbolic link is rebuilt at the link's target",
  needsPosix('creates symbolic links'),
  async t => {
    const [dataDir, disk] = [await stoppedCluster(), newDirectory()];
    mkdirSync(join(disk, 'm2'));
    rmSync(join(dataDir, 'm2'), { recursive: true });
    symlinkSync(join(disk, 'm2'), join(dataDir, 'm2'));
    const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir });
    await cluster.replaceMember('m2');
    await assertIntact(cluster);
    assert.equal(readlinkSync(join(dataDir, 'm2')), join(disk, 'm2'));
  },
);

test('automatic restarts end when a member finds damage', async t => {
  const options = { dataDir: await stoppedCluster() };
  const cluster = await startTestCluster(t, options);
  const member = followerOf(cluster) as MemberSupervisor;
  // The failed sync kills the member, and the automatic restart finds the damage.
  writeFileSync(join(options.dataDir, member.name, 'stamp'), '');
  member.disk({ failNextSync: true });
  await Promise.all([eventually(() => member.damage), cluster.client().put('k', 'v')]);
  assert.equal(member.handle.starts, 2);
  await cluster.replaceMember(member);
  assert.equal(member.handle.starts, 3);
  await assertIntact(cluster);
});
