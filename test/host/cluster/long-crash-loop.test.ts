/** Members that die again after every restart. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { summarize } from '../../../src/console/format/summary.js';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { startCluster } from '../../../src/index.js';
import { Lab } from '../../../src/lab/lab.js';
import { serveLab } from '../../../src/lab/serve.js';
import { member } from '../../cli/member-support.js';
import { untilStatus } from '../../cli/status-support.js';
import { followerOf, leaderOf, startTestCluster, withTestDefaults } from '../../support/cluster.js';
import { MemberProcesses } from '../../support/member-processes.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { appendRequests, assertIntact, newDirectory, putRequest, stoppedCluster, UNKNOWN_REQUEST } from './damage.js';

const CAUSE_AND_COMMAND = /request type that this version does not support.*kvorum snapshot save \S+ --data-dir/;

/** Returns a stopped cluster in which only m3 dies, and another member wins the first election. */
async function clusterWithDyingMember(): Promise<string> {
  const dataDir = await stoppedCluster();
  await appendRequests(dataDir, ['m1', 'm2'], [putRequest('k', 'v'), putRequest('k', 'v')]);
  await appendRequests(dataDir, ['m3'], [UNKNOWN_REQUEST], { isCommitted: true });
  return dataDir;
}

for (const options of [{}, { threads: 'one' }] as const) {
  test(`a start with ${JSON.stringify(options)} names the error of which all members keep dying`, async t => {
    const dataDir = await stoppedCluster();
    await appendRequests(dataDir, ['m1', 'm2', 'm3'], [UNKNOWN_REQUEST], { isCommitted: true });
    await assert.rejects(startTestCluster(t, { ...options, dataDir, logLevel: 'silent' }), {
      code: 'KVORUM_DATA_DIR_CORRUPT',
      message: CAUSE_AND_COMMAND,
    });
  });
}

test('a member that keeps dying stays down until it is replaced, and the log, status and console say why', async () => {
  const dataDir = await clusterWithDyingMember();
  const log = join(newDirectory(), 'log');
  await using cluster = await startCluster(withTestDefaults({ dataDir, logLevel: 'error', logOutputs: [log] }));
  await eventually(() => CAUSE_AND_COMMAND.test(readFileSync(log, 'utf8')));
  const assertStatus = async () => {
    // One response proves a quorum, while the other healthy member may have missed the command's timeout.
    const { sentence, members } = await untilStatus(
      ['--data-dir', dataDir],
      report => report.hasQuorum && report.members.filter(({ role }) => role !== null).length === 2,
    );
    assert.match(sentence, CAUSE_AND_COMMAND);
    assert.equal(members[2]?.failure?.cause, cluster.member('m3').damage);
  };
  await assertStatus();
  await serveLab(cluster);
  await assertStatus();
  const { title, details } = summarize(new Lab(cluster).state(), 0);
  assert.match([title, ...details].join(' '), CAUSE_AND_COMMAND);

  await assert.rejects(cluster.member('m3').start(), { code: 'KVORUM_MEMBER_DAMAGED', message: CAUSE_AND_COMMAND });
  await cluster.replaceMember('m3');
  await untilStatus(['--data-dir', dataDir], ({ level }) => level === 'healthy');
});

test('member recover rebuilds a member whose files open, but which would die', async t => {
  const dataDir = await clusterWithDyingMember();
  assert.match((await member('recover', '--data-dir', dataDir)).out, /^rebuilt m3 /);
  await assertIntact(await startTestCluster(t, { dataDir }));
});

test('a member is restarted after any number of injected fsync failures', async t => {
  const cluster = await startTestCluster(t, { logLevel: 'silent', dataDir: newDirectory() });
  const follower = followerOf(cluster);
  for (let death = 0; death < 6; death += 1) {
    const { exited } = (follower as MemberSupervisor).handle;
    follower.disk({ failNextSync: true });
    await cluster.client({ member: leaderOf(cluster) }).put('k', 'v');
    await withDeadline(exited, 'the death of the member');
    await eventually(() => follower.running);
  }
});

test('kvorum-etcd exits with the error of which its member keeps dying', async t => {
  const processes = await MemberProcesses.create(t);
  const flags = processes.memberFlags(0, [0]);
  await processes.startAll([0], () => flags);
  await processes.end([0], 'SIGKILL');
  await appendRequests(processes.dataDir(0), ['n0'], [UNKNOWN_REQUEST]);
  const { code, stderr } = await processes.start(0, ...flags).waitForExit();
  assert.equal(code, 1);
  assert.match(stderr, CAUSE_AND_COMMAND);
});
