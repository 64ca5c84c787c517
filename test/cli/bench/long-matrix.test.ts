/** The tables of `kvorum bench matrix` and `kvorum bench compare`, beside a real etcd. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { MatrixReport } from '../../../src/cli/bench/report/report.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { runBench } from './support.js';

test('bench matrix compares every value size with a real etcd, warm and cold', async context => {
  const etcd = await requireEtcd(context);
  if (etcd === undefined) return;
  const directory = temporaryDirectory(context);
  const json = join(directory, 'matrix.json');
  const times = ['--pairs', '1', '--seconds', '0.1', '--warmup', '0', '--total', '20'];
  const stdout = await runBench('matrix', '--vs', etcd.server, ...times, '--json', json);
  const { clusters, cells } = JSON.parse(readFileSync(json, 'utf8')) as MatrixReport;
  const sides = clusters.map(({ name }) => name);
  const errors = cells.flatMap(({ pairs }) => pairs.flat().flatMap(outcome => outcome.errors));
  assert.deepEqual([sides, errors], [['kvorum', `etcd ${etcd.version}`], []]);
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
  assert.match(stdout, /^\| puts, kvorum : etcd 3\.7\.\d+ +\| 1 in flight +\| 8 +\| 100 +\| 1,000 +\|$/m);
  assert.equal(stdout.match(/^\| 1 MB +\| \S+ /gm)?.length, 3);
});

test('bench compare prints a Markdown table of kvorum and a real etcd over TLS', async context => {
  const etcd = await requireEtcd(context);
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
    '100',
  ];
  const stdout = await runBench('compare', 'lease', '--vs', etcd.server, ...flags);
  assert.match(stdout, /^\| lease +\| kvorum +\| etcd 3\.7\.\d+ +\| ratio +\| ahead +\| p99, ms +\|$/m);
  assert.equal(stdout.match(/^\| [^|]+(\| [\d,.]+\/s +){2}\| \d+\.\d+ +\|/gm)?.length, 3);
  assert.equal(stdout.match(/3 members, started for the run, TLS, fsync/g)?.length, 2);
});
