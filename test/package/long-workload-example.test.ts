/** Runs and benchmarks the service of examples/workload as docs/workload.md does, with the packed package. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, type TestContext, test } from 'node:test';
import type { BenchReport } from '../../src/cli/bench/report/report.js';
import { pages } from '../docs/pages.js';
import { startTestCluster } from '../support/cluster.js';
import { runCommand, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd } from '../support/etcd.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { installExample, npm } from './example.js';

const cwd = temporaryDirectory();
before(() => installExample('workload', cwd));

async function startReplica(t: TestContext, endpoints: readonly string[]) {
  const env = { ETCDCTL_ENDPOINTS: endpoints.join(','), PORT: '0' };
  const replica = startCommand(t, process.execPath, ['--import', 'tsx', 'src/main.ts'], { cwd, env });
  const [origin = ''] = /http:\S+/.exec(await replica.waitForLine('listening on', 'stdout')) ?? [];
  const call = async (path: string, init?: RequestInit): Promise<string> => {
    const response = await fetch(`${origin}${path}`, init);
    return `${response.status} ${await response.text()}`;
  };
  return { replica, call };
}

/** Runs the installed command on load.ts. */
async function bench(flags: readonly string[], MISTAKE = '') {
  const args = [
    'node_modules/kvorum/dist/lib/src/cli/main.js',
    'bench',
    '--script',
    'load.ts',
    '--members',
    '1',
    ...flags,
  ];
  const options = { cwd, env: { MISTAKE }, timeoutMs: SLOW_STEP_TIMEOUT_MS };
  const { code, stdout, stderr } = await runCommand(process.execPath, [...args, '--json', '-'], options);
  assert.notEqual(stdout, '', stderr);
  return { code, stdout, report: JSON.parse(stdout) as BenchReport };
}

test('the workload example compiles with its own tsconfig.json', async () => {
  await npm(cwd, ['run', 'typecheck']);
});

test('a replica of the workload example serves a flag that another replica has written', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const [writer, reader] = await Promise.all([startReplica(t, cluster.endpoints), startReplica(t, cluster.endpoints)]);
  assert.equal(await reader.call('/flags/a'), '200 off');
  assert.equal(await writer.call('/flags/a', { method: 'PUT', body: 'maybe' }), '400 the body must be on or off');
  assert.equal(await writer.call('/flags/a', { method: 'PUT', body: 'on' }), '204 ');
  await eventually(async () => (await reader.call('/flags/a')) === '200 on');
  assert.equal((await cluster.client().getAll({ prefix: 'app/audit/' })).count, 1);
  assert.match(await writer.call('/metrics'), /^flags_request_duration_seconds_count\{method="PUT",status="204"\} 1$/m);

  writer.replica.kill('SIGTERM');
  const { code, stderr } = await writer.replica.waitForExit();
  assert.deepEqual([code, stderr], [0, '']);
});

test('the guide shows the load.ts of the workload example', () => {
  const { blocks } = pages.find(({ path }) => path === 'docs/workload.md')!;
  const { text } = blocks.find(({ language }) => language === 'ts')!;
  assert.ok(readFileSync(join(cwd, 'load.ts'), 'utf8').includes(text));
});

test('the workload example has the same steps and requests on kvorum and on etcd', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { code, report } = await bench(['--total', '50', '--vs', etcd.server, '--pairs', '1']);
  const sides = report.outcomes.map(({ script }) => [
    script!.work!.methods.Txn,
    ...script!.steps.map(({ name, calls }) => `${calls} ${name}`),
  ]);
  const expected = [1, '50 read flag', '50 write flag'];
  assert.deepEqual([code, sides], [0, [expected, expected]]);
});

test('--gate work passes the workload example, and fails each of its mistakes', async () => {
  writeFileSync(join(cwd, 'baseline.json'), (await bench(['--total', '100', '--clients', '20'])).stdout);
  const gate = ['--total', '100', '--clients', '20', '--baseline', 'baseline.json', '--gate', 'work'];
  assert.equal((await bench(gate)).code, 0);
  for (const [mistake, figure] of [
    ['slow-range', 'keys read'],
    ['leak', 'LeaseGrant requests'],
    ['hot-key', 'Txn requests'],
  ]) {
    const { code, report } = await bench(gate, mistake);
    assert.deepEqual([code, report.baseline!.work!.find(({ name }) => name === figure)?.isMore], [1, true], mistake);
    if (mistake === 'hot-key') assert.equal(report.limits?.[0]?.kind, 'contention');
  }
});

test('--rate max tries the workload example down to 1/s if no rate meets the goal', async () => {
  const { code, report } = await bench(['--rate', 'max', '--max-p99', '0', '--seconds', '0.2', '--warmup', '0']);
  assert.deepEqual([code, report.maxRate, report.trials![0]!.at(-1)!.rate], [1, null, 1]);
});
