/** `kvorum status`, with a lab and without one, and `kvorum trace`. long-trace.test.ts has the other cases. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { statusCommand } from '../../src/cli/status/command.js';
import { reportFromProbes } from '../../src/cli/status/report.js';
import { startCluster } from '../../src/index.js';
import { serveLab } from '../../src/lab/serve.js';
import { startTestCluster, withTestDefaults } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { runSubcommand } from '../support/subcommand.js';
import { FAST_ELECTIONS, HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { statesOf, untilStatus } from './status-support.js';
import { startTrace } from './trace-support.js';

for (const hasLab of [true, false]) {
  test(`status reports each fault ${hasLab ? 'with' : 'without'} a lab, and exits with 1 without a quorum`, async t => {
    const dataDir = join(temporaryDirectory(t), 'data');
    await using cluster = await startCluster(withTestDefaults({ ...FAST_ELECTIONS, dataDir, logLevel: 'silent' }));
    if (hasLab) await serveLab(cluster);
    const args = ['--data-dir', dataDir];
    const [m1, m2, m3] = [cluster.member('m1'), cluster.member('m2'), cluster.member('m3')];

    const healthy = await untilStatus(
      args,
      ({ level, members }) => level === 'healthy' && members.every(each => each.sizeBytes),
    );
    assert.deepEqual(
      healthy.members.map(({ endpoint }) => endpoint),
      cluster.endpoints,
    );
    const { out } = await runSubcommand(statusCommand, ...args, `--command-timeout=${HANG_TIMEOUT_MS}ms`);
    assert.match(out, /^MEMBER +ENDPOINT +ROLE +TERM +INDEX +SIZE +FAULTS +ALARMS\nm1 +127\.0\.0\.1:\d+ .* MB/);

    m3.disk({ full: true });
    // The member itself notices a full disk only when it writes.
    const pinned = cluster.client({ member: m3 });
    await eventually(
      () =>
        pinned.put('key', 'value').then(
          () => 'accepted',
          ({ message }: Error) => message,
        ),
      result => result.includes('space exceeded'),
    );
    const full = await untilStatus(args, ({ members }) => members[2]?.faults.includes('disk full') === true);
    assert.notEqual(full.level, 'healthy');
    m3.disk({});
    // The member rejects writes until its next check of the free space.
    await untilStatus(args, ({ level }) => level === 'healthy');

    cluster.partition([m1], [m2], [m3]);
    const split = await untilStatus(args, report => statesOf(report) === 'running,running,running');
    assert.deepEqual([split.level, split.hasQuorum], ['unavailable', false]);
    assert.deepEqual(
      split.members[0]?.faults.filter(fault => fault.startsWith('cut')),
      hasLab ? ['cut to m2,m3'] : [],
    );
    cluster.heal();

    await m1.kill();
    assert.equal(
      (await untilStatus(args, report => report.hasQuorum && statesOf(report) === 'down,running,running')).level,
      'degraded',
    );
    await m2.pause();
    const paused = await untilStatus(
      args,
      report => statesOf(report) === `down,${hasLab ? 'paused' : 'unreachable'},running`,
    );
    assert.equal(paused.hasQuorum, false);
    await Promise.all([m2.kill(), m3.kill()]);
    assert.equal(statesOf(await untilStatus(args, () => true)), 'down,down,down');

    await cluster.close();
    const ended = await untilStatus(args, () => true);
    assert.deepEqual([ended.hasQuorum, ended.members], [false, []]);
    assert.match(ended.sentence, /is not running/);
  });
}

test('status shows an alarm, and asks for a user if the cluster requires one', async t => {
  const cluster = await startTestCluster(t, { members: 1, quotaBackendBytes: 200_000, bcryptCost: 4 });
  const client = cluster.client();
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  await assert.rejects(async () => {
    for (let count = 0; count < 100; count++) await client.put('key', 'x'.repeat(100_000));
  }, /space exceeded/);
  const args = ['--endpoints', cluster.endpoints[0] as string];
  await assert.rejects(runSubcommand(statusCommand, ...args, `--command-timeout=${HANG_TIMEOUT_MS}ms`), {
    code: 'KVORUM_COMMAND_FAILED',
    message: /--user/,
  });
  const report = await untilStatus([...args, '--user', 'root:secret'], ({ alarms }) => alarms.length > 0);
  assert.deepEqual([report.level, report.alarms, report.members[0]?.alarms], ['unavailable', ['NOSPACE'], ['NOSPACE']]);
});

test('status reports a quorum if a read succeeds, although the other members are not reachable from here', async t => {
  const status = await (await startTestCluster(t, { members: 1 })).client().status();
  const member = { endpoint: undefined, isLearner: false, isDown: false, probe: undefined };
  const report = (canRead: boolean) =>
    reportFromProbes([
      {
        ...member,
        name: 'a',
        id: status.memberId.toString(16),
        probe: { endpoint: '', hasResponded: true, status, canRead },
      },
      { ...member, name: 'b', id: 'b' },
      { ...member, name: 'c', id: 'c' },
    ]);
  assert.deepEqual([report(true).level, report(true).hasQuorum], ['degraded', true]);
  assert.equal(report(false).hasQuorum, false);
});

test('status shows a listed learner as one before it has applied its own addition', async t => {
  const status = await (await startTestCluster(t, { members: 1 })).client().status();
  const createMember = (name: string, memberId: bigint, isLearner: boolean) => ({
    name,
    id: memberId.toString(16),
    endpoint: undefined,
    isLearner,
    isDown: false,
    probe: { endpoint: '', hasResponded: true, status: { ...status, memberId } },
  });
  const { members } = reportFromProbes([createMember('a', status.memberId, false), createMember('b', 11n, true)]);
  assert.deepEqual(
    members.map(({ role }) => role),
    ['leader', 'learner'],
  );
});

test('trace finds the cluster of a data directory, and prints its requests until it stops', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(temporaryDirectory(t), 'data') });
  const trace = await startTrace(t, '--data-dir', cluster.dataDir);
  await cluster.client().put('key', 'value');
  assert.match(await trace.out(), / m1 Put key rev 2 /);
  await cluster.close();
  assert.equal(await trace.waitForExit(), 1);
});
