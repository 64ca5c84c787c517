/**
 * Several processes that name each other in --initial-cluster, as etcd's end-to-end tests, jetcd and `pifpaf --cluster`
 * start them. Each process is a proxy for its member, regardless of what happens to the others.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from 'kvorum';
import { memberCommand } from '../../../src/cli/member.js';
import { freePorts } from '../../support/etcd.js';
import { type Started, startEtcdCommand } from '../../support/kvorum-etcd.js';
import { createTempDirectory } from '../../support/server-process.js';
import { runSubcommand } from '../../support/subcommand.js';

const ready = 'ready to serve client requests';

interface ProcessGroup {
  readonly directory: string;
  readonly urls: readonly string[];
  start(member: number, ...flags: string[]): Started;
  /** Resolves when the process that hosts the members has exited. */
  hostEnded(): Promise<void>;
}

async function setUpProcesses(t: TestContext): Promise<ProcessGroup> {
  const { path: directory, remove } = await createTempDirectory('kvorum-test-');
  t.after(remove);
  const ports = await freePorts(6);
  const urls = ports.slice(0, 3).map(port => `http://localhost:${port}`);
  const peers = ports.slice(3).map(port => `http://localhost:${port}`);
  const meetings = join(directory, `kvorum-etcd-${process.getuid?.()}`);
  const hostEnded = async () => {
    while (existsSync(meetings) && readdirSync(meetings).length > 0) await delay(20);
  };
  const start = (at: number, ...more: string[]) => {
    const flags = [
      `--name=test-${at}`,
      `--listen-client-urls=${urls[at]}`,
      `--advertise-client-urls=${urls[at]}`,
      `--listen-peer-urls=${peers[at]}`,
      `--initial-advertise-peer-urls=${peers[at]}`,
      '--initial-cluster-token=new',
      `--data-dir=${directory}/test-${at}.etcd`,
      '--snapshot-count=10000',
      `--initial-cluster=${peers.map((url, i) => `test-${i}=${url}`).join(',')}`,
      '--initial-cluster-state=new',
    ];
    return startEtcdCommand(t, [...flags, ...more], directory, { TMPDIR: directory });
  };
  return { directory, urls, start, hostEnded };
}

async function read(url: string | undefined, key: string): Promise<string | undefined> {
  await using client = connect({ endpoints: [url as string] });
  return (await client.get(key))?.value;
}

test("three kvorum-etcd processes form a cluster and restart independently, as in etcd's end-to-end tests", async t => {
  const { urls, start, hostEnded, directory } = await setUpProcesses(t);
  const metrics = `http://127.0.0.1:${(await freePorts(1))[0]}`;
  const processes = [start(0), start(1, `--listen-metrics-urls=${metrics}`), start(2)];
  await Promise.all(processes.map(each => each.line(ready)));
  await processes[2]?.line('elected leader');
  assert.equal((await fetch(`${metrics}/health`)).status, 200);
  assert.equal((await fetch(`${metrics}/v3/kv/range`, { method: 'POST', body: '{"key": "AA=="}' })).status, 404);
  {
    await using client = connect({ endpoints: urls });
    await client.put('greeting', 'hello');
    const members = await client.memberList();
    assert.deepEqual(members.map(({ name, clientUrls }) => [name, clientUrls[0]]).sort(), [
      ['test-0', urls[0]],
      ['test-1', urls[1]],
      ['test-2', urls[2]],
    ]);
  }
  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    assert.equal(await processes[0]?.end(signal), signal);
    await assert.rejects(fetch(`${urls[0]}/health`));
    // It may have been the leader.
    while ((await fetch(`${urls[1]}/health`)).status !== 200) await delay(20);
    await using client = connect({ endpoints: [urls[1] as string] });
    await client.put('greeting', signal);
    processes[0] = start(0);
    await processes[0].line(ready);
    assert.equal(await read(urls[0], 'greeting'), signal);
  }
  assert.deepEqual(await Promise.all(processes.map(each => each.end('SIGTERM'))), ['SIGTERM', 'SIGTERM', 'SIGTERM']);
  await hostEnded();

  // Two of three are enough, and the bootstrap flags need not be repeated.
  const two = [1, 2].map(at => start(at, '--initial-cluster=', '--initial-cluster-token=', '--name=other'));
  await Promise.all(two.map(each => each.line(ready)));
  assert.equal(await read(urls[2], 'greeting'), 'SIGTERM');
  // Without its data a member would violate its votes and acknowledgments.
  rmSync(join(directory, 'test-0.etcd'), { recursive: true });
  const lost = start(0);
  assert.match(await lost.line('failed to start etcd'), /the data of member test-0 is gone/);
  assert.equal(await lost.end(), 1);
});

test('a damaged member is replaced, and the last intact member recovers the others', async t => {
  const { urls, start, hostEnded, directory } = await setUpProcesses(t);
  const dataDirs = [0, 1, 2].map(at => join(directory, `test-${at}.etcd`)) as [string, string, string];
  const processes = [start(0), start(1), start(2)];
  await Promise.all(processes.map(each => each.line(ready)));
  await using client = connect({ endpoints: urls });
  await client.put('greeting', 'hello');
  await processes[0]?.end('SIGTERM');
  rmSync(dataDirs[0], { recursive: true });
  const lost = start(0);
  assert.ok((await lost.line('failed to start etcd')).includes(`member replace test-0 --data-dir ${dataDirs[0]}`));
  await lost.end();
  await runSubcommand(memberCommand, 'replace', 'test-0', '--data-dir', dataDirs[0]);
  processes[0] = start(0);
  await processes[0].line(ready);
  assert.equal(await read(urls[0], 'greeting'), 'hello');
  assert.match(
    (await runSubcommand(memberCommand, 'replace', 'test-1', '--data-dir', dataDirs[1])).out,
    /^rebuilt test-1/,
  );

  await Promise.all(processes.map(each => each.end('SIGTERM')));
  await hostEnded();
  for (const lostDir of dataDirs.slice(1)) rmSync(lostDir, { recursive: true });
  await runSubcommand(memberCommand, 'recover', ...dataDirs.map(path => `--data-dir=${path}`));
  const recovered = [start(1), start(2)];
  await Promise.all(recovered.map(each => each.line(ready)));
  assert.equal(await read(urls[2], 'greeting'), 'hello');
  await Promise.all(recovered.map(each => each.end('SIGTERM')));
  await hostEnded();
});

test('kvorum-etcd logs the line on which pifpaf --cluster starts the next process', async t => {
  const { urls, start, hostEnded } = await setUpProcesses(t);
  const processes: Started[] = [];
  for (const at of [0, 1, 2]) {
    processes.push(start(at));
    await processes[at]?.line('listening for peers on');
  }
  await Promise.all(processes.map(each => each.line(ready)));
  await using client = connect({ endpoints: [urls[2] as string] });
  await client.put('greeting', 'hello');
  assert.equal(await read(urls[0], 'greeting'), 'hello');
  // The host process exits with the last proxy, however that one exits.
  await Promise.all(processes.map(each => each.end('SIGKILL')));
  await hostEnded();
});

test('a process reports its own port in use, and a member without a majority can be stopped', async t => {
  const { start, hostEnded, urls } = await setUpProcesses(t);
  const first = start(0);
  await first.line('listening for peers on');
  const second = start(1, `--listen-client-urls=${urls[0]}`);
  assert.match(await second.line('failed to start etcd'), /bind: address already in use/);
  assert.equal(await second.end(), 1);
  assert.equal(await first.end('SIGTERM'), 'SIGTERM');
  await hostEnded();
});
