/**
 * `kvorum bench`: reports, ratios, charts and invalid arguments.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startCluster } from 'kvorum';
import { readArgs } from '../../src/cli/arguments.js';
import { benchOptions, createPlan } from '../../src/cli/bench/flags.js';
import { createProgram } from '../../src/cli/bench/programs.js';
import type { BenchReport, MatrixReport } from '../../src/cli/bench/report/report.js';
import { DirectoryLock } from '../../src/host/data/lock.js';
import { listTemporaryFiles } from '../support/directory.js';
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
    assert.deepEqual([puts.outcomes[0]?.requests, (await revision()) - before], [300, 300]);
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
    // The sides take turns at going first, and the ratio is the median of three pairs.
    const pairs = report.cells[0]?.pairs ?? [];
    assert.deepEqual(
      pairs.map(([own, other]) => own!.fromMs < other!.fromMs),
      [true, false, true],
    );
    const [min, median, max] = pairs.map(([own, other]) => own!.perSecond / other!.perSecond).sort((a, b) => a - b);
    assert.deepEqual([one?.perSecond, one?.spread], [median, { median, min, max }]);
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
      assert.match(error.stdout, / 0( +-){6} +5 with status 8/);
      assert.match(error.stdout, /5 {2}etcdserver: mvcc: database space exceeded/);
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

test('bench compare prints a Markdown table of kvorum and a real etcd over TLS', async context => {
  const etcd = await requireEtcd(context, '3.5');
  if (etcd === undefined) return;
  const flags = [
    '--tls',
    '--pairs',
    '1',
    '--seconds',
    '0.1',
    '--warmup',
    '0',
    '--key-space-size',
    '100',
    '--leases',
    '1000',
  ];
  const { stdout } = await run(process.execPath, [
    command,
    'bench',
    'compare',
    'calls',
    'lease',
    '--vs',
    etcd.server,
    ...flags,
  ]);
  assert.match(stdout, /^\| calls +\| kvorum +\| etcd 3\.5\.\d+ +\| ratio +\| ahead +\| p99, ms +\|$/m);
  assert.equal(stdout.match(/^\| [^|]+(\| [\d,.]+\/s +){2}\| \d+\.\d+ +\|/gm)?.length, 8);
  assert.equal(stdout.match(/3 members, started for the run, TLS, fsync/g)?.length, 2);
});

test('bench put measures the in-process client', async () => {
  const flags = ['--target', 'in-process', '--total', '200', '--json', '-'];
  const { stdout } = await run(process.execPath, [command, 'bench', 'put', ...flags]);
  const [outcome] = (JSON.parse(stdout) as BenchReport).outcomes;
  assert.deepEqual([outcome?.requests, outcome?.connections], [200, 0]);
});

test('bench stops its cluster on SIGTERM and leaves the directory unlocked for the next cleanup', async t => {
  const base = mkdtempSync(join(tmpdir(), 'kvorum-test-'));
  t.after(() => rmSync(base, { recursive: true, force: true }));
  const env = { ...process.env, TMPDIR: base };
  const bench = spawn(process.execPath, [command, 'bench', 'put', '--total', '1000000000'], { env, stdio: 'ignore' });
  t.after(() => bench.kill('SIGKILL'));
  const made = () => listTemporaryFiles(base).map(name => join(base, name));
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
  const matrix = (...args: string[]) => createProgram(readArgs(args, benchOptions).values, ['matrix']);
  assert.throws(() => matrix(), /--vs \/usr\/bin\/etcd/);
  assert.throws(() => matrix('--vs', '127.0.0.1:2379'), /must be a binary, not endpoints/);
  assert.throws(() => plan('watch', '--watched-key-total', '7'), /--watched-key-total must divide/);
  const program = (...args: string[]) => {
    const { values, positionals } = readArgs(args, benchOptions);
    return createProgram(values, positionals);
  };
  for (const args of [
    ['--total', '5'],
    ['put', '--max-p99', '5'],
    ['put', '--total', '1.5'],
    ['put', '--pairs', '0'],
    ['range', '--target', 'in-process'],
    ['compare'],
    ['compare', 'call', '--vs', 'etcd'],
    ['compare', 'memory', '--vs', '127.0.0.1:1'],
    ['compare', 'all', '--vs', '127.0.0.1:1'],
    ['compare', 'tls', '--tls', '--vs', 'etcd'],
    ['compare', 'idle', '--target', 'in-process', '--vs', 'etcd'],
  ]) {
    assert.throws(() => program(...args), { code: 'KVORUM_INVALID_OPTION' }, args.join(' '));
  }
  assert.deepEqual(plan('put', '--svg', 'x').clients, [1, 10, 100, 1000]);
  assert.equal(plan('watch-latency').ratePerSecond, 100);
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
