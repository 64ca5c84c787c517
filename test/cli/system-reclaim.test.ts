/** `kvorum reclaim` and its steps on a full cluster. long-reclaim.test.ts has etcd. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type ControlName, controlCommand } from '../../src/cli/control/subcommands.js';
import { labCommand } from '../../src/cli/lab/command.js';
import { reclaimCommand } from '../../src/cli/reclaim/command.js';
import { statusCommand } from '../../src/cli/status/command.js';
import { disarmAll } from '../../src/client/admin/alarms.js';
import { connect } from '../../src/client/connect.js';
import { startCluster } from '../../src/index.js';
import { serveLab } from '../../src/lab/serve.js';
import { Method } from '../../src/wire/methods.js';
import { encode, enums } from '../../src/wire/schema.js';
import { followerOf, startTestCluster, withTestDefaults } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { runSubcommand } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS, HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { fillQuota, LARGE_VALUE, QUOTA_BYTES } from './space-support.js';
import { untilStatus } from './status-support.js';

test('reclaim names a checkpoint, and after its release makes every member accept writes again', async t => {
  const directory = temporaryDirectory(t);
  const [dataDir, log] = [join(directory, 'data'), join(directory, 'log')];
  const options = { dataDir, quotaBackendBytes: QUOTA_BYTES, logLevel: 'warn' as const, logOutputs: [log] };
  await using cluster = await startCluster(withTestDefaults(options));
  await serveLab(cluster);
  const client = cluster.client();
  const args = ['--data-dir', dataDir];
  const { revision } = await client.put('small', 'kept');
  await runSubcommand(labCommand, 'checkpoint', ...args);
  await fillQuota(client);
  await eventually(
    () => readFileSync(log, 'utf8'),
    text => text.includes('"types":"NOSPACE"'),
  );

  const full = await untilStatus(args, ({ alarms }) => alarms.includes('NOSPACE'));
  assert.deepEqual([full.level, full.quotaBytes, full.checkpoints?.[0]?.name], ['unavailable', QUOTA_BYTES, 'c1']);
  const { out } = await runSubcommand(statusCommand, ...args, `--command-timeout=${HANG_TIMEOUT_MS}ms`);
  assert.match(out, /^quota \d+%.*\ncheckpoints: c1 .*\nunavailable: .*kvorum reclaim/m);
  await assert.rejects(runSubcommand(reclaimCommand, ...args), {
    code: 'KVORUM_COMMAND_FAILED',
    message: /kvorum lab release c1/,
  });
  assert.equal((await client.get('small', { revision }))?.value, 'kept');

  await runSubcommand(labCommand, 'release', 'c1', ...args);
  const reclaimed = await runSubcommand(reclaimCommand, ...args);
  assert.deepEqual([reclaimed.code, reclaimed.error], [0, '']);
  assert.equal(reclaimed.out.match(/^m\d +[3-9]\.\d MB +0\.\d MB$/gm)?.length, 3, reclaimed.out);
  for (const member of cluster.members) await cluster.client({ member }).put('large', LARGE_VALUE);
  assert.equal((await client.get('small'))?.value, 'kept');
  await untilStatus(args, ({ level }) => level === 'healthy');

  const follower = followerOf(cluster);
  await follower.kill();
  const partial = await runSubcommand(reclaimCommand, ...args);
  assert.deepEqual([partial.code, partial.error.includes(follower.name)], [1, true]);
});

test('reclaim leaves out a learner that cannot report its role, and exits with code 0', async t => {
  const dataDir = join(temporaryDirectory(t), 'data');
  await using cluster = await startTestCluster(t, { members: 1, dataDir });
  const learner = await cluster.addMember({ learner: true });
  await learner.kill();
  const { code, out, error } = await runSubcommand(reclaimCommand, '--data-dir', dataDir);
  assert.deepEqual([code, error], [0, '']);
  assert.match(out, new RegExp(`^${learner.name} is a learner`, 'm'));
});

test('reclaim fails if current keys fill the quota, and compact, defrag and alarm recover after a deletion', async t => {
  const options = { members: 1, dataDir: join(temporaryDirectory(t), 'data') };
  const first = await startTestCluster(t, { ...options, quotaBackendBytes: QUOTA_BYTES });
  await fillQuota(first.client(), at => `large/${at}`);
  // The write that raises the alarm is rejected, so the store may be just below its quota.
  assert.match((await runSubcommand(reclaimCommand, `--endpoints=${first.endpoints}`)).error, /--quota-backend-bytes/);
  await first.close();

  await using cluster = await startTestCluster(t, { ...options, quotaBackendBytes: QUOTA_BYTES / 2 });
  const client = cluster.client();
  const target = `--endpoints=${cluster.endpoints}`;
  assert.equal((await runSubcommand(reclaimCommand, target)).code, 1);

  await fillQuota(client);
  const run = async (name: ControlName, ...args: string[]) => {
    const result = await runSubcommand(controlCommand(name), target, ...ETCDCTL_TIMEOUT_FLAGS, ...args);
    assert.equal(result.code, 0, result.error);
    return result.out;
  };
  const alarm = `memberID:${BigInt(`0x${cluster.members[0]?.id}`)} alarm:NOSPACE \n`;
  assert.equal(await run('alarm', 'list'), alarm);
  const { revision } = await client.delete({ prefix: 'large/' });
  assert.equal(await run('compact', String(revision)), `compacted revision ${revision}\n`);
  assert.match(await run('defrag', '--cluster'), /^Finished defragmenting etcd member\[.*\]\. took \S+\n$/);
  assert.deepEqual([await run('alarm', 'disarm'), await run('alarm', 'list')], [alarm, '']);
  await client.put('large', LARGE_VALUE);
});

test('the step of reclaim that clears NOSPACE leaves a CORRUPT alarm', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  using client = connect({ endpoints: cluster.endpoints });
  const memberId = BigInt(`0x${cluster.members[0]?.id}`);
  const { NOSPACE, CORRUPT } = enums['etcdserverpb.AlarmType'];
  const action = enums['etcdserverpb.AlarmRequest.AlarmAction'].ACTIVATE;
  for (const alarm of [NOSPACE, CORRUPT]) {
    await client.channel.unary(
      Method.Alarm,
      encode('etcdserverpb.AlarmRequest', { action, memberID: memberId, alarm }),
    );
  }
  await disarmAll(client.channel, undefined, 'NOSPACE');
  assert.deepEqual(
    (await client.alarms()).map(({ type }) => type),
    ['CORRUPT'],
  );
});
