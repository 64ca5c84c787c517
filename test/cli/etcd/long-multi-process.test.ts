/**
 * Several processes that name each other in --initial-cluster, as etcd's end-to-end tests, jetcd and `pifpaf --cluster`
 * start them. test/interop/long-procedures.test.ts has the procedures that can be compared with etcd.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { statusCommand } from '../../../src/cli/status/command.js';
import { MemberProcesses } from '../../support/member-processes.js';
import { READY_MESSAGE } from '../../support/server.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually, eventuallyResolves } from '../../support/wait.js';

const ALL = [0, 1, 2];

async function sendFailures(url: string | undefined): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  const counts = text.matchAll(/^etcd_network_peer_sent_failures_total\{.*\} (\d+)$/gm);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

test("three kvorum-etcd processes form a cluster and restart independently, as in etcd's end-to-end tests", async t => {
  const cluster = await MemberProcesses.create(t);
  const { clientUrls, processes } = cluster;
  const metrics = `http://127.0.0.1:${cluster.sparePorts[0]}`;
  await cluster.startAll(ALL, at => (at === 1 ? [`--listen-metrics-urls=${metrics}`] : []));
  await processes[2]?.waitForLine('elected leader');
  await eventuallyResolves(async () => assert.equal((await fetch(`${metrics}/health`)).status, 200));
  assert.equal((await fetch(`${metrics}/v3/kv/range`, { method: 'POST', body: '{"key": "AA=="}' })).status, 404);
  const members = await cluster.call(0, client => client.memberList());
  assert.deepEqual(
    members.map(member => [member.name, member.clientUrls[0]]).sort(),
    ALL.map(at => [`n${at}`, clientUrls[at]]),
  );
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    const countFailures = async () => (await sendFailures(clientUrls[1])) + (await sendFailures(clientUrls[2]));
    const failures = await countFailures();
    assert.deepEqual(await cluster.end([0], signal), [signal]);
    await assert.rejects(fetch(`${clientUrls[0]}/health`));
    await cluster.call(1, client => client.put('greeting', signal));
    await eventually(countFailures, count => count > failures);
    await cluster.startAll([0]);
    assert.equal(await cluster.read(0, 'greeting'), signal);
  }
  assert.deepEqual(await cluster.end(ALL, 'SIGTERM'), ['SIGTERM', 'SIGTERM', 'SIGTERM']);
  await assert.rejects(startCluster({ dataDir: cluster.dataDir(1), members: 3 }), { code: 'KVORUM_DATA_DIR_MISMATCH' });

  // Two of three are enough, and the bootstrap flags need not be repeated.
  await cluster.startAll([1, 2], () => ['--initial-cluster=', '--initial-cluster-token=other', '--name=other']);
  assert.equal(await cluster.read(2, 'greeting'), 'SIGTERM');
  // Without its data a member would violate its votes and acknowledgments.
  cluster.removeData(0);
  for (const state of ['new', 'existing']) {
    const lost = cluster.start(0, `--initial-cluster-state=${state}`);
    assert.match(
      await lost.waitForLine('failed to start etcd'),
      /has already been bootstrapped.*etcdctl member remove/,
    );
    assert.equal((await lost.waitForExit()).code, 1);
  }
});

test('kvorum-etcd logs the line on which pifpaf --cluster starts the next process', async t => {
  const cluster = await MemberProcesses.create(t);
  for (const at of ALL) await cluster.start(at).waitForLine('listening for peers on');
  await Promise.all(cluster.processes.map(each => each.waitForLine(READY_MESSAGE)));
  await cluster.call(2, client => client.put('greeting', 'hello'));
  assert.equal(await cluster.read(0, 'greeting'), 'hello');
});

test("kvorum status with one process's directory shows the members in the other processes", async t => {
  const cluster = await MemberProcesses.create(t);
  await cluster.startAll([0, 1]);
  await cluster.read(0, 'greeting');
  const { out } = await runSubcommand(statusCommand, '--data-dir', cluster.dataDir(0));
  for (const at of ALL) assert.match(out, new RegExp(`^n${at} `, 'm'));
  assert.doesNotMatch(out, /^healthy/m);
});

test('a process reports its own ports in use, and a member without a majority can be stopped', async t => {
  const cluster = await MemberProcesses.create(t);
  const first = cluster.start(0);
  await first.waitForLine('failed to connect to a peer');
  for (const flag of [`--listen-client-urls=${cluster.clientUrls[0]}`, `--listen-peer-urls=${cluster.peerUrls[0]}`]) {
    const second = cluster.start(1, flag);
    assert.match(await second.waitForLine('failed to start etcd'), /bind: address already in use/);
    assert.equal((await second.waitForExit()).code, 1);
    assert.equal(existsSync(join(cluster.dataDir(1), 'cluster.json')), false);
  }
  assert.equal((await first.stop('SIGTERM')).signal, 'SIGTERM');
});
