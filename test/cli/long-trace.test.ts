/** `kvorum trace` as a process: with a lab and without, with users and TLS, under `exec`, and in a pipe. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type TestContext, test } from 'node:test';
import { serveLab } from '../../src/cli/serve-lab.js';
import { traceCommand } from '../../src/cli/trace/command.js';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { samplePod, samplePodYaml } from '../kubernetes/values/samples.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { packageRoot } from '../support/package-root.js';
import { environmentWithout } from '../support/server-process.js';
import { runSubcommand } from '../support/subcommand.js';

const MAIN = join(packageRoot, 'dist', 'lib', 'src', 'cli', 'main.js');

function runKvorum(t: TestContext, ...args: readonly string[]) {
  const child = spawn(process.execPath, [MAIN, ...args], { env: environmentWithout('ETCDCTL_') });
  t.after(() => child.kill());
  const [out, error] = [child.stdout, child.stderr].map(input => {
    const lines = createInterface({ input })[Symbol.asyncIterator]();
    return async (): Promise<string> => (await lines.next()).value;
  }) as [() => Promise<string>, () => Promise<string>];
  return { child, out, error, exitCode: once(child, 'exit').then(([code]) => code as number) };
}

async function startTrace(t: TestContext, ...args: readonly string[]) {
  const trace = runKvorum(t, 'trace', ...args);
  assert.equal(await trace.error(), 'kvorum: tracing requests');
  return trace;
}

for (const hasLab of [true, false]) {
  test(`trace follows a cluster with TLS ${hasLab ? 'through its' : 'without a'} lab, until the cluster stops`, async t => {
    const dataDir = join(temporaryDirectory(t), 'data');
    await using cluster = await Cluster.start({ dataDir, members: 1, tls: true, logLevel: 'silent', bcryptCost: 4 });
    const lab = hasLab ? await serveLab(cluster) : undefined;
    t.after(() => lab?.close());
    const [client, worker] = [cluster.client(), (await cluster.proxy('worker-1')).client()];
    const target = ['--data-dir', dataDir];

    const text = await startTrace(t, ...target, '--prefix', 'jobs/');
    const json = await startTrace(t, ...target, '--json', '--proxy', 'worker-1', '--keep-alives');
    await client.put('other', '');
    const { id } = cluster.inject({ error: 'timeout', when: 'after' });
    await assert.rejects(worker.put('jobs/\x1b[2J\x9b', 'value'));
    const line =
      /^[\d:.]{12} worker-1 m1 Put jobs\/\\x1b\[2J\\u009b rev 3 [\d.]+ ms etcdserver: request timed out \[rule 1: /;
    assert.match(await text.out(), line);
    const record = await json.out();
    assert.doesNotMatch(record, /\p{Cc}/u);
    const { keys, code, rule } = JSON.parse(record);
    assert.deepEqual([keys, code, rule], [[{ operation: 'put', key: 'jobs/\x1b[2J\x9b' }], 14, id]);

    // As `| head` does.
    text.child.stdout.destroy();
    while (text.child.exitCode === null) await client.get('jobs/1');
    assert.deepEqual([await text.exitCode, await text.error()], [0, undefined]);

    const rejects = (args: readonly string[], message: RegExp) =>
      assert.rejects(runSubcommand(traceCommand, ...target, ...args), { name: 'StartError', message });
    await rejects(['--method', 'put'], /did you mean Put/);
    await rejects(['--proxy', 'worker-2'], /worker-1/);
    await rejects(['--prefix64', '!'], /must be base64/);

    for (const name of ['root', 'reader']) await client.user.add(name, 'secret');
    await client.user.grantRole('root', 'root');
    await client.role.add('public');
    await client.role.grantPermission('public', { prefix: 'public/' }, 'read');
    await client.user.grantRole('reader', 'public');
    await client.auth.enable();
    await rejects(['--user', 'reader:wrong'], /authentication failed/);
    await rejects(['--user', 'reader:secret', '--prefix', 'jobs/'], /permission denied/);
    const limited = await startTrace(t, ...target, '--user', 'reader:secret');
    for (const key of ['jobs/2', 'public/1']) await client.put(key, '');
    assert.match(await limited.out(), / Put public\/1 /);

    await Promise.all([lab?.close(), cluster.close()]);
    assert.deepEqual(
      [await limited.exitCode, await limited.error()],
      [1, 'kvorum: the trace has ended, because the cluster has stopped'],
    );
  });
}

for (const hasLab of [true, false]) {
  test(`trace --values ${hasLab ? 'through a' : 'without a'} lab decodes what a user may read`, async t => {
    const dataDir = join(temporaryDirectory(t), 'data');
    await using cluster = await Cluster.start({ dataDir, members: 1, logLevel: 'silent', bcryptCost: 4 });
    const lab = hasLab ? await serveLab(cluster) : undefined;
    t.after(() => lab?.close());
    const client = cluster.client();
    for (const name of ['root', 'reader']) await client.user.add(name, 'secret');
    await client.user.grantRole('root', 'root');
    await client.role.add('public');
    await client.role.grantPermission('public', { prefix: 'public/' }, 'read');
    await client.user.grantRole('reader', 'public');
    await client.auth.enable();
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
  await using cluster = await Cluster.start({ logLevel: 'silent' });
  const [m1, m2] = [cluster.member('m1'), cluster.member('m2')];
  await m2.stop();
  const trace = await startTrace(t, '--endpoints', `${m1.endpoint},${m2.endpoint}`);
  await m2.start();
  await m1.kill();
  assert.match(await trace.error(), /requests in between are missing/);
  await cluster.client({ member: m2 }).get('key', { serializable: true });
  assert.match(await trace.out(), / m2 Range key /);
});

for (const flags of [[], ['--lab']]) {
  test(`trace finds the cluster of ${['exec', ...flags].join(' ')}`, async t => {
    const script = `
      const { execFileSync, spawn } = require('node:child_process');
      const trace = spawn(process.execPath, [process.argv[1], 'trace']);
      const put = [process.argv[1], 'put', 'greeting', 'hello', '--dial-timeout=10m', '--command-timeout=10m'];
      trace.stderr.once('data', () => execFileSync(process.execPath, put));
      trace.stdout.once('data', line => { process.stdout.write(line); trace.kill(); });`;
    const exec = runKvorum(t, 'exec', '--members', '1', ...flags, '--', process.execPath, '-e', script, MAIN);
    assert.match(await exec.out(), / m1 Put greeting rev 2 /);
    assert.equal(await exec.exitCode, 0);
  });
}

test('trace reports that etcd has no trace', async t => {
  if ((await requireEtcd(t, '3.5')) === undefined) return;
  const etcd = await startEtcd({ members: 1, version: '3.5' });
  t.after(() => etcd.stop());
  await assert.rejects(runSubcommand(traceCommand, '--endpoints', etcd.endpoints.join(',')), /has no request trace/);
});
