/** `kvorum member add` at clusters with a process for each member. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { memberCommand } from '../../src/cli/member/command.js';
import { KVORUM_ETCD } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { MemberProcesses } from '../support/member-processes.js';
import { READY_MESSAGE, startServer } from '../support/server.js';
import { runSubcommand } from '../support/subcommand.js';

async function startOneMember(t: TestContext, etcd: string | undefined, peerHost = '127.0.0.1') {
  const cluster = await MemberProcesses.create(t, etcd);
  const listen = `--listen-peer-urls=${cluster.peerUrls[0]}`;
  cluster.peerUrls[0] = (cluster.peerUrls[0] as string).replace('127.0.0.1', peerHost);
  await cluster.startAll([0], () => [...cluster.memberFlags(0, [0]), listen, '--max-learners=2']);
  const add = (...flags: string[]) =>
    runSubcommand(memberCommand, 'add', `--endpoints=${cluster.clientUrls[0]}`, ...flags);
  return { cluster, add };
}

for (const name of ['etcd', 'kvorum-etcd']) {
  test(`${name} joins with the variables that member add prints, also next to an unstarted member`, async t => {
    const etcd = name === 'etcd' ? (await requireEtcd(t))?.server : undefined;
    if (name === 'etcd' && etcd === undefined) return;
    const { cluster, add } = await startOneMember(t, etcd);
    await add('--learner');
    const { code, out } = await add();
    assert.equal(code, 0);
    const env = Object.fromEntries([...out.matchAll(/^(ETCD_\w+)="(.*)"$/gm)].map(([, key, value]) => [key, value]));
    const [program, args] = etcd === undefined ? [process.execPath, [KVORUM_ETCD]] : [etcd, []];
    await startServer(t, program, args, READY_MESSAGE, { cwd: cluster.directory, env });
    assert.deepEqual(await cluster.list(0), ['m3', 'n0', 'unstarted learner']);
  });
}

test('member add adds nothing without --peer-urls if the members are not on loopback', async t => {
  // A single member dials no peer URL.
  const { cluster, add } = await startOneMember(t, undefined, 'n0.invalid');
  await assert.rejects(add('--learner'), { code: 'KVORUM_INVALID_OPTION' });
  assert.deepEqual(await cluster.list(0), ['n0']);
});
