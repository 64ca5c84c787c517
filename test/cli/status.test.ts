/** `kvorum status`, with a lab, without one, and against etcd. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { serveLab } from '../../src/cli/serve-lab.js';
import { statusCommand } from '../../src/cli/status/command.js';
import { reportFromProbes, type StatusReport } from '../../src/cli/status/report.js';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { runSubcommand } from '../support/subcommand.js';
import { eventually } from '../support/wait.js';

/** Runs `status --json` until its result is the wanted one. The timeout grows, because a busy member is slow. */
async function untilStatus(
  args: readonly string[],
  isWanted: (report: StatusReport) => boolean,
): Promise<StatusReport> {
  for (let timeoutMs = 200; ; timeoutMs = Math.min(2 * timeoutMs, 20_000)) {
    const { code, out } = await runSubcommand(statusCommand, '--json', `--command-timeout=${timeoutMs}ms`, ...args);
    const report = JSON.parse(out) as StatusReport;
    assert.equal(code, report.hasQuorum ? 0 : 1);
    if (isWanted(report)) return report;
    await new Promise(resolve => setTimeout(resolve, 50));
  }
}

const statesOf = ({ members }: StatusReport): string => members.map(({ state }) => state).join();

for (const hasLab of [true, false]) {
  test(`status reports each fault ${hasLab ? 'with' : 'without'} a lab, and exits with 1 without a quorum`, async t => {
    const dataDir = join(temporaryDirectory(t), 'data');
    await using cluster = await Cluster.start({ dataDir, logLevel: 'silent' });
    const lab = hasLab ? await serveLab(cluster) : undefined;
    t.after(() => lab?.close());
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
    const { out } = await runSubcommand(statusCommand, ...args, '--command-timeout=10m');
    assert.match(out, /^MEMBER +ENDPOINT +ROLE +TERM +INDEX +SIZE +FAULTS +ALARMS\nm1 +127\.0\.0\.1:\d+ .* MB/);

    m3.disk({ full: true });
    // The member itself notices a full disk only when it writes.
    const pinned = cluster.client({ member: m3 });
    await eventually(() =>
      pinned.put('key', 'value').then(
        () => false,
        ({ message }) => /space exceeded/.test(message),
      ),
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
  await eventually(() =>
    client.put('key', 'x'.repeat(100_000)).then(
      () => false,
      () => true,
    ),
  );
  const args = ['--endpoints', cluster.endpoints[0] as string];
  await assert.rejects(runSubcommand(statusCommand, ...args, '--command-timeout=10m'), {
    code: 'KVORUM_COMMAND_FAILED',
    message: /--user/,
  });
  const report = await untilStatus([...args, '--user', 'root:secret'], ({ alarms }) => alarms.length > 0);
  assert.deepEqual([report.level, report.alarms, report.members[0]?.alarms], ['unavailable', ['NOSPACE'], ['NOSPACE']]);
});

test('status finds all members of an etcd from one endpoint, and reports the loss of its quorum', async t => {
  if ((await requireEtcd(t, '3.4')) === undefined) return;
  const etcd = await startEtcd({ members: 3, version: '3.4' });
  t.after(() => etcd.stop());
  const args = ['--endpoints', etcd.endpoints[0] as string];
  const { members } = await untilStatus(args, ({ level }) => level === 'healthy');
  assert.deepEqual(members.map(({ role }) => role).toSorted(), ['follower', 'follower', 'leader']);
  await etcd.kill(2);
  await untilStatus(args, report => report.level === 'degraded' && statesOf(report) === 'running,running,unreachable');
  await etcd.kill(1);
  assert.equal((await untilStatus(args, ({ members }) => members.length === 3)).hasQuorum, false);
  await etcd.kill(0);
  assert.match((await untilStatus(args, () => true)).sentence, /^No member responds/);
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
