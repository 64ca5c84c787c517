/**
 * `kvorum bench`: reports, ratios, charts and invalid arguments.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { EtcdClient } from 'kvorum';
import { startCluster } from 'kvorum';
import { readArgs } from '../../src/cli/arguments.js';
import { drawChart } from '../../src/cli/bench/chart.js';
import { benchOptions, createPlan } from '../../src/cli/bench/flags.js';
import { LiveView } from '../../src/cli/bench/live.js';
import { createMatrixPlan, type MatrixReport } from '../../src/cli/bench/matrix.js';
import type { BenchReport } from '../../src/cli/bench/report.js';
import { formatReport } from '../../src/cli/bench/report.js';
import { DirectoryLock } from '../../src/host/data/lock.js';
import { Histogram } from '../../src/load/histogram.js';
import { requireEtcd } from '../support/etcd.js';

const command = fileURLToPath(new URL('../../lib/src/cli/main.js', import.meta.url));
const run = promisify(execFile);

function plan(...args: string[]) {
  const { values, positionals } = readArgs(args, benchOptions);
  return createPlan(values, positionals);
}

test("bench runs every operation against a running cluster, and its counts match the cluster's state", async () => {
  const cluster = await startCluster({ members: 3 });
  const client = cluster.client();
  const target = cluster.endpoints.join(',');
  const bench = async (...args: string[]): Promise<BenchReport> => {
    const common = ['--target', target, '--warmup', '0', '--key-space-size', '50', '--json', '-'];
    const { stdout } = await run(process.execPath, [command, 'bench', ...args, ...common]);
    return JSON.parse(stdout) as BenchReport;
  };
  const revision = async (): Promise<number> => Number((await client.status()).revision);
  try {
    const before = await revision();
    const puts = await bench('put', '--total', '300', '--clients', '5', '--sequential-keys');
    assert.ok((puts.outcomes[0]?.requests ?? 0) >= 300);
    assert.ok((await revision()) - before >= 300);
    assert.equal((await client.getAll({ prefix: 'bench/' })).count, 50);

    const large = await bench('put', '--total', '3', '--clients', '2', '--val-size', '1048576', '--sequential-keys');
    assert.deepEqual(large.outcomes[0]?.failed, {});
    assert.equal((await client.get('bench/0000000000'))?.valueBytes.length, 1_048_576);

    const first = await revision();
    const txns = await bench('txn-put', '--total', '20', '--clients', '1', '--txn-ops', '4');
    assert.deepEqual(txns.outcomes[0]?.failed, {});
    assert.ok((await revision()) - first >= 20);

    const mixed = await revision();
    await bench('txn-mixed', '--total', '40', '--clients', '1', '--rw-ratio', '3');
    const writes = (await revision()) - mixed;
    assert.ok(writes >= 9 && writes <= 13, `expected a quarter of 40 calls to write, got ${writes}`);

    for (const consistency of ['l', 's']) {
      const ranges = await bench('range', '--total', '100', '--clients', '10', '--consistency', consistency);
      assert.deepEqual(ranges.outcomes[0]?.failed, {});
    }
    assert.deepEqual((await bench('range', 'bench/', 'bench0', '--total', '10')).outcomes[0]?.failed, {});

    const watched = await bench('watch', '--streams', '2', '--watch-per-stream', '5', '--seconds', '0.3');
    assert.equal((watched.outcomes[0]?.requests ?? 0) > 0, true);
    const latency = await bench('watch-latency', '--streams', '2', '--watch-per-stream', '2', '--seconds', '0.3');
    assert.equal((latency.outcomes[0]?.latencyMs.p50 ?? 0) > 0, true);
    const kept = await bench('lease-keepalive', '--leases', '20', '--clients', '4,8', '--seconds', '0.2');
    assert.equal(kept.outcomes.length, 2);
    assert.equal((await client.leases()).length, 20);
  } finally {
    await cluster.close();
  }
});

test('bench --vs alternates two targets and writes ratios, JSON and a chart', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-test-'));
  const cluster = await startCluster({ members: 1 });
  try {
    const [json, svg] = [join(directory, 'report.json'), join(directory, 'chart.svg')];
    const flags = [
      '--vs',
      cluster.endpoints.join(','),
      '--clients',
      '1,4',
      '--total',
      '50',
      '--json',
      json,
      '--svg',
      svg,
    ];
    const { stdout } = await run(process.execPath, [command, 'bench', 'put', ...flags]);
    assert.match(stdout, /1 clients: target 1 has \d+\.\d\dx the throughput/);
    const report = JSON.parse(readFileSync(json, 'utf8')) as BenchReport;
    assert.deepEqual(
      report.outcomes.map(({ target, clients }) => [target, clients]),
      [
        ['embedded', 1],
        [cluster.endpoints[0], 1],
        ['embedded', 4],
        [cluster.endpoints[0], 4],
      ],
    );
    const [one] = report.ratios;
    const [first, second] = report.outcomes;
    assert.equal(one?.perSecond, (first?.perSecond ?? 0) / (second?.perSecond ?? 1));
    const chart = readFileSync(svg, 'utf8');
    assert.match(chart, /^<svg /);
    assert.equal(chart.match(/<polyline /g)?.length, 6);
  } finally {
    await cluster.close();
    rmSync(directory, { recursive: true, force: true });
  }
});

test('bench matrix compares every value size with a real etcd, warm and cold', async context => {
  const etcd = await requireEtcd(context, '3.4');
  if (etcd === undefined) return;
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-test-'));
  context.after(() => rmSync(directory, { recursive: true, force: true }));
  const json = join(directory, 'matrix.json');
  const times = ['--pairs', '1', '--seconds', '0.1', '--warmup', '0'];
  const { stdout } = await run(process.execPath, [
    command,
    'bench',
    'matrix',
    '--vs',
    etcd.server,
    ...times,
    '--json',
    json,
  ]);
  const { sides, cells, failed } = JSON.parse(readFileSync(json, 'utf8')) as MatrixReport;
  assert.deepEqual([sides, failed], [['kvorum', `etcd ${etcd.version}`], 0]);
  assert.deepEqual(
    cells.map(({ row, clients, pairs }) => [row, clients, pairs.length, pairs[0]?.map(({ target }) => target)]),
    [
      ...[1, 8, 100, 1000].map(clients => ['256 B', clients]),
      ...[1, 8, 100, 1000].map(clients => ['4 KB', clients]),
      ...[1, 8, 100].map(clients => ['100 KB', clients]),
      ...[1, 8].map(clients => ['1 MB', clients]),
      ...[1, 8].map(clients => ['256 B, new cluster, first 0.1 seconds', clients]),
    ].map(cell => [...cell, 1, sides]),
  );
  assert.match(stdout, /^\| puts, kvorum : etcd 3\.4\.\d+ +\| 1 in flight +\| 8 +\| 100 +\| 1,000 +\|$/m);
  assert.equal(stdout.match(/^\| 1 MB +\| \S+ /gm)?.length, 3);
});

test('bench exits with code 1 if requests fail, and reports an unreachable cluster in one line', async () => {
  const cluster = await startCluster({ members: 1, quotaBackendBytes: 1 });
  try {
    const flags = ['--target', cluster.endpoints.join(','), '--total', '5', '--clients', '1'];
    const failed = run(process.execPath, [command, 'bench', 'put', ...flags]);
    await assert.rejects(failed, (error: Error & { code: number; stdout: string }) => {
      assert.equal(error.code, 1);
      assert.match(error.stdout, /\d with status 8/);
      return true;
    });
  } finally {
    await cluster.close();
  }
  await assert.rejects(run(process.execPath, [command, 'bench', 'put', '--vs', process.execPath]), {
    stderr: /neither an endpoint, like http:\/\/127\.0\.0\.1:2379, nor an etcd binary/,
  });
  const gone = run(process.execPath, [command, 'bench', 'put', '--target', cluster.endpoints.join(',')]);
  await assert.rejects(gone, (error: Error & { stderr: string }) => {
    assert.match(error.stderr, /^kvorum: the run failed: .*ECONNREFUSED.*\n$/);
    return true;
  });
});

/** Kills a member of a 60-second run once `runs` returns true, and asserts that the command fails. */
async function assertFailsOnMemberKill(
  args: readonly string[],
  runs: (client: EtcdClient) => Promise<boolean>,
): Promise<void> {
  const cluster = await startCluster({ members: 3 });
  try {
    const flags = ['--target', cluster.endpoints.join(','), '--seconds', '60'];
    const ended = run(process.execPath, [command, 'bench', ...args, ...flags]);
    const rejected = assert.rejects(ended, (error: Error & { code: number; stderr: string }) => {
      assert.equal(error.code, 1);
      assert.match(error.stderr, /^kvorum: the run failed: /);
      return true;
    });
    const client = cluster.client();
    while (!(await runs(client)));
    // The first member receives the watched puts. Killing it would break their connection instead of a watch's.
    await cluster.members[1]?.kill();
    await rejected;
  } finally {
    await cluster.close();
  }
}

const hasPut = async (client: EtcdClient) => (await client.getAll({ prefix: 'bench/' })).count >= 10;

test('bench put fails and closes all connections when a member is killed', async () => {
  await assertFailsOnMemberKill(['put', '--rate', '100'], hasPut);
});

test('bench watch fails when a member is killed', async () => {
  await assertFailsOnMemberKill(['watch', '--streams', '3', '--watched-key-total', '30'], hasPut);
});

test('bench lease-keepalive fails when a member is killed', async () => {
  const granted = async (client: EtcdClient) => (await client.leases()).length === 30;
  await assertFailsOnMemberKill(['lease-keepalive', '--streams', '3', '--leases', '30', '--warmup', '0'], granted);
});

test('bench stops its cluster on SIGTERM and leaves the directory unlocked for the next cleanup', async t => {
  const base = mkdtempSync(join(tmpdir(), 'kvorum-test-'));
  t.after(() => rmSync(base, { recursive: true, force: true }));
  const env = { ...process.env, TMPDIR: base };
  const bench = spawn(process.execPath, [command, 'bench', 'put', '--total', '1000000000'], { env, stdio: 'ignore' });
  t.after(() => bench.kill('SIGKILL'));
  const made = () => readdirSync(base).map(name => join(base, name));
  while (!made().some(path => existsSync(join(path, 'data', 'cluster.json')))) {
    assert.equal(bench.exitCode, null);
    await delay(50);
  }
  const [directory] = made() as [string];
  assert.equal(DirectoryLock.takeAbandoned(directory), undefined);
  bench.kill('SIGTERM');
  assert.deepEqual(await once(bench, 'exit'), [143, null]);
  let lock = DirectoryLock.takeAbandoned(directory);
  for (; lock === undefined; lock = DirectoryLock.takeAbandoned(directory)) await delay(50);
  lock.abandon();
});

test('bench rejects invalid arguments and names the remedy', () => {
  assert.throws(() => plan('fly'), /^StartError: unknown command bench fly; there are put, range,/);
  assert.throws(() => plan('put', 'key'), /^StartError: bench put takes only flags/);
  assert.throws(() => plan('put', '--clients', '0'), /--clients must be a number of at least 1, got 0/);
  assert.throws(() => plan('put', '--clients', '1.5'), /--clients must be integers/);
  assert.throws(() => plan('put', '--key-size', '8'), /--key-size must be a number of at least 16/);
  assert.throws(() => plan('range', '--consistency', 'x'), /--consistency must be l or s/);
  assert.throws(() => plan('txn-put', '--txn-ops', '3', '--key-space-size', '2'), /--txn-ops/);
  assert.throws(() => plan('put', '--val-size', '1572864'), /--val-size: a request must not exceed 1572864 bytes/);
  assert.throws(() => plan('range', '--cold'), /--cold requires one of put, txn-put, txn-mixed/);
  assert.throws(() => plan('put', '--cold', '--target', '127.0.0.1:1'), /--cold requires .* started for the run/);
  const matrix = (...args: string[]) => createMatrixPlan(readArgs(args, benchOptions).values, ['matrix']);
  assert.throws(() => matrix(), /--vs \/usr\/bin\/etcd/);
  assert.throws(() => matrix('--vs', '127.0.0.1:2379'), /must be a binary, not endpoints/);
  assert.throws(() => plan('watch', '--watched-key-total', '7'), /--watched-key-total must divide/);
  assert.deepEqual(plan('put', '--svg', 'x').clients, [1, 10, 100, 1000]);
  assert.equal(plan('watch-latency').ratePerSecond, 100);
});

test('the progress line shows a bar, the current rate, latencies and errors', t => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let columns = 120;
  const shown: string[] = [];
  const print = { out: assert.fail, error: (text: string) => void shown.push(text.replace('\r\x1b[K', '')) };
  const view = new LiveView(print, () => columns, plan('put', '--total', '200'));
  view.begin('embedded', 10);
  const histogram = new Histogram();
  view.measuring({ histogram, failed: { 8: 3 }, fromMs: performance.now() });
  for (let call = 0; call < 100; call += 1) histogram.record(2);
  t.mock.timers.tick(200);
  columns = 60;
  t.mock.timers.tick(200);
  columns = 30;
  t.mock.timers.tick(200);
  view.end();
  assert.equal(shown[0], 'put  embedded  10 clients  warming up');
  assert.match(
    shown[1] as string,
    /^put {2}embedded {2}10 clients {2}\[#{10}-{10}\] {2}[\d,]+\/s {2}p50 2\.\d\d ms {2}p99 2\.\d\d ms {2}3 errors$/,
  );
  // As the terminal narrows, the bar shrinks, then disappears, and then the line is truncated.
  assert.match(shown[2] as string, /^put {2}embedded {2}10 clients {2}0\/s {2}p50 2\.\d\d ms {2}p99 2\.\d/);
  assert.ok((shown[2] as string).length < 60 && (shown[3] as string).length === 29);
  assert.equal(shown.at(-1), '');
});

test('a report is formatted as a table and as a chart', () => {
  const latencyMs = { mean: 1.5, p50: 1.25, p90: 2, p99: 12.5, p999: 100, max: 250 };
  const outcome = { connections: 1, seconds: 1, requests: 1000, perSecond: 12_345.6, latencyMs, failed: {} };
  const report: BenchReport = {
    kvorum: '1.0.0',
    node: 'v20',
    cpus: 2,
    at: '',
    plan: plan('put', '--clients', '10,100'),
    targets: [{ name: '<embedded>', endpoints: [] }],
    outcomes: [
      { ...outcome, target: '<embedded>', clients: 10 },
      { ...outcome, target: '<embedded>', clients: 100, perSecond: 50_000, failed: { 14: 2 } },
    ],
    ratios: [{ clients: 10, perSecond: 2, p99: 0.5 }],
  };
  assert.equal(
    formatReport(report),
    [
      'put',
      'clients  target      calls/s     mean      p50      p90      p99   p99.9     max            errors',
      '     10  <embedded>   12,346  1.50 ms  1.25 ms  2.00 ms  12.5 ms  100 ms  250 ms                 0',
      '    100  <embedded>   50,000  1.50 ms  1.25 ms  2.00 ms  12.5 ms  100 ms  250 ms  2 with status 14',
      '10 clients: target 1 has 2.00x the throughput, 0.50x the p99',
      '',
    ].join('\n'),
  );
  const chart = drawChart(report);
  assert.match(chart, /&lt;embedded&gt;/);
  // The highest throughput is on the top line (50k). 10 clients are at the left edge, and 100 at the right.
  assert.match(chart, /points="80\.0,280\.9 410\.0,70\.0"/);
});

test('bench opens more connections if the server limits concurrent streams', async () => {
  for (const { allowed, calls, connections } of [
    { allowed: 10, calls: 25, connections: 3 },
    { allowed: 1_000, calls: 1_500, connections: 2 },
  ]) {
    await using cluster = await startCluster({ members: 1, maxConcurrentStreams: allowed, logLevel: 'silent' });
    const target = ['--target', cluster.endpoints[0] as string, '--warmup', '0', '--json', '-'];
    const put = ['put', '--total', String(4 * calls), '--clients', String(calls), ...target];
    const { stdout } = await run(process.execPath, [command, 'bench', ...put]);
    const [outcome] = (JSON.parse(stdout) as BenchReport).outcomes;
    assert.deepEqual([outcome?.connections, outcome?.failed], [connections, {}]);
    await assert.rejects(run(process.execPath, [command, 'bench', ...put, '--conns', `${connections - 1}`]), {
      stderr: new RegExp(`allows ${allowed} calls on a connection: ${calls} need ${connections} connections`),
    });
  }
});
