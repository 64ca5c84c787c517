/** `kvorum bench`: reports, ratios, charts and failures. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { benchCommand } from '../../../src/cli/bench/command.js';
import type { BenchReport } from '../../../src/cli/bench/report/report.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { startTestCluster } from '../../support/cluster.js';
import { runKvorum } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { runSubcommand } from '../../support/subcommand.js';
import { runBench } from './support.js';

test("bench runs every operation against a running cluster, and its counts match the cluster's state", async t => {
  const cluster = await startTestCluster(t);
  const client = cluster.client();
  const target = cluster.endpoints.join(',');
  const bench = async (...args: string[]): Promise<BenchReport> => {
    const common = ['--target', target, '--warmup', '0', '--key-space-size', '50', '--json', '-'];
    const { code, out, error } = await runSubcommand(benchCommand, ...args, ...common);
    assert.equal(code, 0, out + error);
    return JSON.parse(out) as BenchReport;
  };
  // A linearizable read, because the member of this client may not have applied the benchmark's last write.
  const revision = async (): Promise<number> => (await client.getAll('none')).revision;
  const before = await revision();
  const puts = await bench('put', '--total', '300', '--clients', '5', '--sequential-keys');
  assert.deepEqual([puts.outcomes[0]?.requests, (await revision()) - before], [300, 300]);
  assert.equal((await client.getAll({ prefix: 'bench/' })).count, 50);

  const large = await bench('put', '--total', '3', '--clients', '2', '--val-size', '1048576', '--sequential-keys');
  assert.deepEqual(large.outcomes[0]?.errors, []);
  assert.equal((await client.get('bench/0000000000'))?.valueBytes.length, 1_048_576);

  const first = await revision();
  const txns = await bench('txn-put', '--total', '20', '--clients', '1', '--txn-ops', '4');
  assert.deepEqual(txns.outcomes[0]?.errors, []);
  assert.ok((await revision()) - first >= 20);

  const mixed = await revision();
  await bench('txn-mixed', '--total', '40', '--clients', '1', '--rw-ratio', '3');
  const writes = (await revision()) - mixed;
  assert.ok(writes >= 9 && writes <= 13, `expected a quarter of 40 calls to write, got ${writes}`);

  for (const consistency of ['l', 's']) {
    const ranges = await bench('range', '--total', '100', '--clients', '10', '--consistency', consistency);
    assert.deepEqual(ranges.outcomes[0]?.errors, []);
  }
  assert.deepEqual((await bench('range', 'bench/', 'bench0', '--total', '10')).outcomes[0]?.errors, []);

  const watched = await bench('watch', '--streams', '2', '--watch-per-stream', '5', '--seconds', '0.3');
  assert.equal((watched.outcomes[0]?.requests ?? 0) > 0, true);
  const latency = await bench('watch-latency', '--streams', '2', '--watch-per-stream', '2', '--seconds', '0.3');
  assert.equal((latency.outcomes[0]?.latencyMs.p50 ?? 0) > 0, true);
  const kept = await bench('lease-keepalive', '--leases', '20', '--clients', '4,8', '--seconds', '0.2');
  assert.equal(kept.outcomes.length, 2);
  assert.equal((await client.leases()).length, 20);
});

test('bench --vs alternates two targets and writes ratios, JSON and a chart', async t => {
  const directory = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { members: 1 });
  const [json, svg] = [join(directory, 'report.json'), join(directory, 'chart.svg')];
  const flags = [
    '--vs',
    cluster.endpoints.join(','),
    '--clients',
    '1,4',
    '--warmup',
    '0',
    '--total',
    '50',
    '--json',
    json,
    '--svg',
    svg,
  ];
  const stdout = await runBench('put', ...flags);
  assert.match(stdout, /1 client: embedded has \d+\.\d\dx the throughput/);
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
});

test('bench exits with code 1 if requests fail, and reports an unreachable cluster in one line', async t => {
  const cluster = await startTestCluster(t, { members: 1, quotaBackendBytes: 1 });
  const put = ['bench', 'put', '--target', cluster.endpoints.join(',')];
  const failed = await runKvorum([...put, '--total', '5', '--clients', '1']);
  assert.equal(failed.code, 1);
  assert.match(failed.stdout, / 0( +-){6} +5 with status 8/);
  assert.match(failed.stdout, /5 {2}etcdserver: mvcc: database space exceeded/);
  await assert.rejects(
    runBench('put', '--vs', process.execPath),
    /neither an endpoint, like http:\/\/127\.0\.0\.1:2379, nor an etcd binary/,
  );

  const gone = await runKvorum(['bench', 'put', '--target', `http://127.0.0.1:${(await freePorts(1))[0]}`]);
  assert.equal(gone.code, 1);
  assert.match(gone.stderr, /^kvorum: the run failed: .*ECONNREFUSED.*\n$/);
});

test('bench put measures the in-process client', async () => {
  const flags = ['--target', 'in-process', '--warmup', '0', '--total', '200', '--json', '-'];
  const stdout = await runBench('put', ...flags);
  const [outcome] = (JSON.parse(stdout) as BenchReport).outcomes;
  assert.deepEqual([outcome?.requests, outcome?.connections], [200, 0]);
});

test('bench opens more connections if the server limits concurrent streams', async () => {
  for (const { allowed, calls, connections } of [
    { allowed: 10, calls: 25, connections: 3 },
    { allowed: 1_000, calls: 1_500, connections: 2 },
  ]) {
    await using cluster = await startCluster({ members: 1, maxConcurrentStreams: allowed, logLevel: 'silent' });
    const target = ['--target', cluster.endpoints[0] as string, '--warmup', '0', '--json', '-'];
    const put = ['put', '--total', String(4 * calls), '--clients', String(calls), ...target];
    const stdout = await runBench(...put);
    const [outcome] = (JSON.parse(stdout) as BenchReport).outcomes;
    assert.deepEqual([outcome?.connections, outcome?.errors], [connections, []]);
    await assert.rejects(
      runBench(...put, '--conns', `${connections - 1}`),
      new RegExp(`allows ${allowed} calls on a connection: ${calls} need ${connections} connections`),
    );
  }
});
