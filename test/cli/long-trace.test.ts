/**
 * `kvorum trace` as a process: with a lab and without, with users and TLS, under `exec`, and in a pipe. `trace` and
 * `status` against a real etcd.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { traceCommand } from '../../src/cli/trace/command.js';
import { startCluster } from '../../src/index.js';
import { serveLab } from '../../src/lab/serve.js';
import { samplePod, samplePodYaml } from '../kubernetes/values/samples.js';
import { followersOf, startTestCluster } from '../support/cluster.js';
import { KVORUM } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { runSubcommand } from '../support/subcommand.js';
import { enableAuthWithReader } from '../support/users.js';
import { eventually } from '../support/wait.js';
import { statesOf, untilStatus } from './status-support.js';
import { startLineReader, startTrace } from './trace-support.js';

for (const hasLab of [true, false]) {
  test(`trace follows a cluster with TLS ${hasLab ? 'through its' : 'without a'} lab, until the cluster stops`, async t => {
    const dataDir = join(temporaryDirectory(t), 'data');
    await using cluster = await startCluster({ dataDir, members: 1, tls: true, logLevel: 'silent', bcryptCost: 4 });
    if (hasLab) await serveLab(cluster);
    const [client, worker] = [cluster.client(), (await cluster.proxy('worker-1')).client()];
    const target = ['--data-dir', dataDir];

    const text = await startTrace(t, ...target, '--prefix', 'jobs/');
    const json = await startTrace(t, ...target, '--json', '--proxy', 'worker-1', '--keep-alives');
    const failures = await startTrace(t, ...target, '--failures-only');
    await client.put('other', '');
    const { id } = cluster.inject({ error: 'timeout', when: 'after' });
    await assert.rejects(worker.put('jobs/\x1b[2J\x9b', 'value'));
    const line =
      /^[\d:.]{12} worker-1 m1 Put jobs\/\\x1b\[2J\\u009b rev 3 [\d.]+ ms etcdserver: request timed out \[rule 1: /;
    assert.match(await text.out(), line);
    assert.match(await failures.out(), line);
    const record = await json.out();
    assert.doesNotMatch(record, /\p{Cc}/u);
    const { keys, code, rule } = JSON.parse(record);
    assert.deepEqual([keys, code, rule], [[{ operation: 'put', key: 'jobs/\x1b[2J\x9b' }], 14, id]);

    // As `| head` does.
    text.command.child.stdout.destroy();
    await eventually(
      () => client.get('jobs/1').then(() => text.command.isRunning),
      isRunning => !isRunning,
    );
    assert.deepEqual([await text.waitForExit(), await text.error()], [0, undefined]);

    const rejects = (args: readonly string[], message: RegExp) =>
      assert.rejects(runSubcommand(traceCommand, ...target, ...args), { name: 'StartError', message });
    await rejects(['--method', 'put'], /did you mean Put/);
    await rejects(['--proxy', 'worker-2'], /worker-1/);
    await rejects(['--prefix64', '!'], /must be base64/);

    await enableAuthWithReader(client);
    await rejects(['--user', 'reader:wrong'], /authentication failed/);
    await rejects(['--user', 'reader:secret', '--prefix', 'jobs/'], /permission denied/);
    const limited = await startTrace(t, ...target, '--user', 'reader:secret');
    for (const key of ['jobs/2', 'public/1']) await client.put(key, '');
    assert.match(await limited.out(), / Put public\/1 /);

    await cluster.close();
    assert.deepEqual(
      [await limited.waitForExit(), await limited.error()],
      [1, 'kvorum: the trace has ended, because the cluster has stopped'],
    );
  });
}

for (const hasLab of [true, false]) {
  test(`trace --values ${hasLab ? 'through a' : 'without a'} lab decodes what a user may read`, async t => {
    const dataDir = join(temporaryDirectory(t), 'data');
    await using cluster = await startCluster({ dataDir, members: 1, logLevel: 'silent', bcryptCost: 4 });
    if (hasLab) await serveLab(cluster);
    const client = cluster.client();
    await enableAuthWithReader(client);
    const flags = ['--data-dir', dataDir, '--user', 'reader:secret', '--values'];
    const [text, json] = [await startTrace(t, ...flags), await startTrace(t, ...flags, '--json')];

    await client.put('private', 'hidden');
    const create = {
      compare: [{ key: 'public/pod', is: '=', version: 0 }],
      success: [{ put: 'public/pod', value: samplePod('nginx') }],
    } as const;
    const { revision } = await client.txn(create);
    await client.txn(create);
    await client.put('public/text', 'a\x1bb');

    assert.match(await text.out(), / Txn compare public\/pod, put public\/pod then /);
    for (const line of `# public/pod\n${samplePodYaml('nginx', revision)}`.trimEnd().split('\n')) {
      assert.equal(await text.out(), `    ${line}`);
    }
    assert.match(await text.out(), / put public\/pod else /);
    assert.match(await text.out(), / Put public\/text /, 'a conflict has no value, and reading values is not traced');
    assert.deepEqual([await text.out(), await text.out()], ['    # public/text', '    "a\\u001bb"']);
    assert.equal(JSON.parse(await json.out()).keys[1].value64, samplePod('nginx').toString('base64'));
  });
}

test('trace without a lab continues at another member when its member is killed', async t => {
  const cluster = await startTestCluster(t);
  const [first, second] = followersOf(cluster);
  await second.stop();
  const trace = await startTrace(t, '--endpoints', `${first.endpoint},${second.endpoint}`);
  await second.start();
  await first.kill();
  assert.match(await trace.error(), /requests in between are missing/);
  await cluster.client({ member: second }).get('key', { serializable: true });
  assert.match(await trace.out(), new RegExp(` ${second.name} Range key `));
});

for (const flags of [[], ['--lab']]) {
  test(`trace finds the cluster of ${['exec', ...flags].join(' ')}`, async t => {
    const script = `
      const { execFileSync, spawn } = require('node:child_process');
      const trace = spawn(process.execPath, [process.argv[1], 'trace']);
      const put = [process.argv[1], 'put', 'greeting', 'hello', '--dial-timeout=10m', '--command-timeout=10m'];
      trace.stderr.once('data', () => execFileSync(process.execPath, put));
      trace.stdout.once('data', line => { process.stdout.write(line); trace.kill(); });`;
    const exec = startLineReader(t, 'exec', '--members', '1', ...flags, '--', process.execPath, '-e', script, KVORUM);
    assert.match(await exec.out(), / m1 Put greeting rev 2 /);
    assert.equal(await exec.waitForExit(), 0);
  });
}

test('trace reports that etcd has no trace', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const etcd = await startEtcd({ members: 1 });
  t.after(() => etcd.stop());
  await assert.rejects(runSubcommand(traceCommand, '--endpoints', etcd.endpoints.join(',')), /has no request trace/);
});

test('status finds all members of an etcd from one endpoint, and reports the loss of its quorum', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const etcd = await startEtcd({ members: 3 });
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
