/** `kvorum bench` with known bottlenecks, with other clusters than the default one, and with a baseline. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findLimit } from '../../../src/cli/bench/causes.js';
import { benchCommand } from '../../../src/cli/bench/command.js';
import type { Outcome } from '../../../src/cli/bench/measure.js';
import type { BenchReport } from '../../../src/cli/bench/report/report.js';
import { startTestCluster } from '../../support/cluster.js';
import { KVORUM, runCommand, runKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { runSubcommand } from '../../support/subcommand.js';
import { NO_ELECTIONS, SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';
import { withIdleCpus } from './idle-cpus.js';

const TINY = ['--warmup', '0', '--total', '5', '--clients', '1'];

async function readReport(args: readonly string[], nodeFlags: readonly string[] = []): Promise<BenchReport> {
  const command = [...nodeFlags, KVORUM, 'bench', ...args, '--json', '-'];
  const { stdout, stderr } = await runCommand(process.execPath, command, { timeoutMs: SLOW_STEP_TIMEOUT_MS });
  assert.notEqual(stdout, '', stderr);
  return JSON.parse(stdout);
}

const findLimitOnIdleCpus = (outcome: Outcome) => findLimit(withIdleCpus(outcome), true);

test('a disk delay is the limit of puts, and their time is spent in persist', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(temporaryDirectory(t), 'data') });
  cluster.member('m1').disk({ delayMs: 200 });
  const report = await readReport(['put', '--endpoints', cluster.endpoints.join(), ...TINY, '--total', '8']);
  const outcome = report.outcomes[0]!;
  assert.ok(outcome.stagesMs!.persist >= 199, JSON.stringify(outcome.stagesMs));
  assert.deepEqual([findLimitOnIdleCpus(outcome).kind, report.limits?.length], ['fsync', 1]);
});

test('a link delay is the limit of puts, and their time is spent in commit', async t => {
  const cluster = await startTestCluster(t, NO_ELECTIONS);
  const leader = await cluster.waitForLeader();
  for (const from of cluster.members) {
    for (const to of cluster.members)
      if (from !== to) cluster.setLinkFaults(from, to, { minDelayMs: 220, maxDelayMs: 220 });
  }
  const report = await readReport(['put', '--endpoints', leader.endpoint, ...TINY, '--total', '9']);
  const outcome = report.outcomes[0]!;
  const { propose, persist, commit } = outcome.stagesMs!;
  // The leader sends an entry before it has written it, so the round trip overlaps the stages before commit.
  assert.ok(propose + persist + commit >= 430 && commit > propose + persist, JSON.stringify(outcome.stagesMs));
  assert.equal(findLimitOnIdleCpus(outcome).kind, 'link', JSON.stringify(outcome.resources));
});

test('a saturated load generator is the limit of puts, and their time is spent outside the member', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const preload = join(temporaryDirectory(t), 'block.cjs');
  const block = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30)';
  writeFileSync(preload, `if (require('node:worker_threads').isMainThread) setInterval(() => ${block}, 1).unref();`);
  const flags = ['--endpoints', cluster.endpoints.join(), ...TINY, '--total', '20'];
  const outcome = (await readReport(['put', ...flags], ['--require', preload])).outcomes[0]!;
  assert.ok(outcome.stagesMs!.rest > 0, JSON.stringify(outcome.stagesMs));
  assert.match(findLimitOnIdleCpus(outcome).evidence, /^the load generator was/);
});

test('on a slow disk, --clients holds back a fixed rate, but its default does not', async t => {
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(temporaryDirectory(t), 'data') });
  cluster.member('m1').disk({ delayMs: 300 });
  const put = ['put', '--endpoints', cluster.endpoints.join(), '--rate', '1000', '--seconds', '0.5', '--warmup', '0'];
  const open = (await readReport(put)).outcomes[0]!;
  assert.deepEqual([open.requests, open.unsent, open.heldBack], [500, 0, 0]);
  const limited = (await readReport([...put, '--clients', '100'])).outcomes[0]!;
  assert.ok(limited.unsent > 0 && limited.heldBack! >= limited.unsent, `${limited.unsent}, ${limited.heldBack}`);
});

test("the default limit in flight of a fixed rate adapts to the server's limit of streams", async t => {
  const cluster = await startTestCluster(t, { members: 1, maxConcurrentStreams: 120 });
  const put = ['put', '--endpoints', cluster.endpoints.join(), '--rate', '300', '--total', '5'];
  const describe = ({ outcomes: [outcome] }: BenchReport) => [
    outcome?.clients,
    outcome?.connections,
    outcome?.requests,
  ];
  assert.deepEqual(describe(await readReport(put)), [600, 5, 5]);
  assert.deepEqual(describe(await readReport([...put, '--conns', '1'])), [120, 1, 5]);
});

test('--members and --unsafe-no-fsync apply to each kind of cluster that the run starts', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  for (const sides of [
    ['--vs', etcd.server],
    ['--target', 'in-process', '--vs', 'processes'],
  ]) {
    const { clusters, outcomes } = await readReport([
      'put',
      ...sides,
      ...TINY,
      '--pairs',
      '1',
      '--members',
      '2',
      '--unsafe-no-fsync',
    ]);
    for (const [side, { members, fsync, commands }] of clusters.entries()) {
      assert.deepEqual([members, fsync?.isOn, outcomes[side]?.requests], [2, false, 5]);
      assert.ok(commands.every(command => command.includes('--unsafe-no-fsync')));
    }
    assert.equal(clusters.length, 2);
  }
});

test('--vs loads the cluster of a data directory with its TLS files, and the report has short names', async t => {
  const cwd = temporaryDirectory(t);
  const secure = await startTestCluster(t, { members: 1, tls: true, dataDir: join(cwd, 'secure.data') });
  const { endpoints } = await startTestCluster(t);
  const sides = ['--endpoints', endpoints.join(), '--vs', 'secure.data', '--pairs', '1'];
  const { code, stdout, stderr } = await runKvorum(['bench', 'put', ...sides, ...TINY, '--json', 'r.json'], { cwd });
  assert.equal(code, 0, stderr);
  assert.deepEqual(stdout.match(/(?<=^ +1 +)\S+/gm)?.slice(0, 2), [
    endpoints[0]?.replace('http://', ''),
    'secure.data',
  ]);
  const { clusters }: BenchReport = JSON.parse(readFileSync(join(cwd, 'r.json'), 'utf8'));
  assert.deepEqual(
    clusters.map(({ name }) => name),
    [endpoints.join(), 'secure.data'],
  );
  // The initial revision, five puts, and the deletion of their keys.
  const { count, revision } = await secure.client().getAll({ prefix: 'bench/' });
  assert.deepEqual([count, revision], [0, 7]);
  await secure.close();
  const stopped = runSubcommand(benchCommand, 'put', '--vs', join(cwd, 'secure.data'));
  await assert.rejects(stopped, { code: 'KVORUM_CLUSTER_NOT_RUNNING' });
});

test('reads of several value sizes find values of their own size in every pair', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const flags = ['--target', cluster.endpoints.join(), '--key-space-size', '1', '--val-size', '3,7', '--pairs', '2'];
  await readReport(['range', ...flags, ...TINY]);
  const read = async (revision: number) =>
    (await cluster.client().get('bench/0000000000', { revision }))?.valueBytes.length;
  assert.deepEqual(await Promise.all([2, 3, 4, 5].map(read)), [3, 7, 3, 7]);
});

test('--tolerance fails a run on a slower disk, and a baseline without a matching row sends no load', async t => {
  const directory = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(directory, 'data') });
  const path = join(directory, 'report.json');
  const put = (...flags: string[]) =>
    runSubcommand(benchCommand, 'put', '--endpoints', cluster.endpoints.join(), ...TINY, ...flags);
  await put('--json', path);
  const readRevision = async () => (await cluster.client().status()).revision;
  const revision = await readRevision();
  await assert.rejects(put('--baseline', path, '--clients', '2'), { code: 'KVORUM_INVALID_OPTION' });
  assert.equal(await readRevision(), revision);
  const saved = JSON.parse(readFileSync(path, 'utf8'));
  // The delay allows at most 20 puts per second, whatever the speed of the machine.
  saved.cells[0].pairs[0][0].perSecond = 100;
  const earlier = join(directory, 'earlier.json');
  writeFileSync(earlier, JSON.stringify(saved));
  cluster.member('m1').disk({ delayMs: 50 });
  const failed = await put('--baseline', earlier, '--tolerance', '50%', '--json', '-');
  assert.deepEqual([failed.code, JSON.parse(failed.out).baseline.tolerancePercent], [1, 50]);
  assert.match(failed.error, /Slower than the baseline/);
  // A run that fails leaves its baseline, in any spelling of the path.
  cluster.member('m1').disk({ delayMs: 2 * Math.ceil(saved.cells[0].pairs[0][0].latencyMs.p99) + 50 });
  const before = readFileSync(path, 'utf8');
  assert.equal((await put('--baseline', path, '--tolerance', '0', '--json', `${directory}/./report.json`)).code, 1);
  assert.equal(readFileSync(path, 'utf8'), before);
  // A run that passes may replace its own baseline.
  assert.equal((await put('--baseline', path, '--json', path)).code, 0);
  assert.equal((JSON.parse(readFileSync(path, 'utf8')) as BenchReport).baseline?.figures.length, 3);
});
