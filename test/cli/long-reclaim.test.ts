/** `kvorum reclaim`, `status`, `alarm` and `compact` against a full etcd cluster that has TLS and users. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { type ControlName, controlCommand } from '../../src/cli/control/subcommands.js';
import { reclaimCommand } from '../../src/cli/reclaim/command.js';
import { statusCommand } from '../../src/cli/status/command.js';
import type { StatusReport } from '../../src/cli/status/report.js';
import { certificates } from '../support/certificates.js';
import { runCommand, runKvorum } from '../support/command.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { runSubcommand } from '../support/subcommand.js';
import { RARE_ELECTIONS_FLAGS } from '../support/subject.js';
import { ETCDCTL_TIMEOUT_FLAGS, HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { fillQuota, LARGE_VALUE, QUOTA_BYTES } from './space-support.js';

const ROOT = { username: 'root', password: 'secret' };

test('reclaim recovers every member of etcd from one endpoint, with TLS and users', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const { ca, of } = await certificates();
  const etcd = await startEtcd({
    members: 3,
    flags: [`--quota-backend-bytes=${QUOTA_BYTES}`, '--bcrypt-cost=4', ...RARE_ELECTIONS_FLAGS],
    tls: [`--cert-file=${of.server.certFile}`, `--key-file=${of.server.keyFile}`],
  });
  t.after(() => etcd.stop());
  const endpoint = `https://${etcd.members[0]?.endpoint}`;
  const access = { endpoints: [endpoint], tls: { ca: readFileSync(ca.certFile, 'utf8') } };
  await using setup = connect(access);
  await setup.user.add('root', 'secret');
  await setup.user.grantRole('root', 'root');
  await setup.auth.enable();
  await using client = connect({ ...access, ...ROOT });
  await fillQuota(client);
  // Each member raises its own alarm when it applies a rejected put, so a member that lags could still add one.
  for (const member of etcd.endpoints) {
    await using reader = connect({ ...access, ...ROOT, endpoints: `https://${member}` });
    await reader.get('applied');
  }

  const anonymous = [`--endpoints=${endpoint}`, `--cacert=${ca.certFile}`];
  const args = [...anonymous, '--user=root:secret'];
  const status = await runSubcommand(statusCommand, '--json', `--command-timeout=${HANG_TIMEOUT_MS}ms`, ...args);
  const full = JSON.parse(status.out) as StatusReport;
  assert.deepEqual([full.alarms, full.quotaBytes], [['NOSPACE'], QUOTA_BYTES]);
  for (const line of ['alarm list', 'alarm list -w fields', 'compact 999999', 'compact x', 'compact']) {
    const [name, ...rest] = [...line.split(' '), ...args, ...ETCDCTL_TIMEOUT_FLAGS];
    const ours = await runSubcommand(controlCommand(name as ControlName), ...rest);
    const theirs = await runCommand(binaries.control, [name as string, ...rest]);
    // etcd lists the alarms of its members in any order, and etcdctl's spaces vary from build to build.
    const toLines = (text: string) =>
      text
        .split('\n')
        .map(each => each.trim().replace(/ +/g, ' '))
        .sort();
    assert.deepEqual([ours.code, toLines(ours.out)], [theirs.code, toLines(theirs.stdout)], line);
  }
  await assert.rejects(runSubcommand(reclaimCommand, ...anonymous), {
    code: 'KVORUM_COMMAND_FAILED',
    message: /--user/,
  });

  const { code, stdout, stderr } = await runKvorum([...args, 'reclaim']);
  assert.equal(code, 0, stderr);
  assert.equal(stdout.match(/^\S+ +\d+\.\d MB +0\.\d MB$/gm)?.length, 3, stdout);
  await client.put('large', LARGE_VALUE);
  assert.deepEqual(await client.alarms(), []);
});
