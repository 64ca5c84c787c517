/** The groups of `kvorum bench compare`, scaled down, beside a real etcd. */
import assert from 'node:assert/strict';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { MatrixReport } from '../../src/cli/bench/report/report.js';
import { startTestCluster } from '../support/cluster.js';
import { runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd } from '../support/etcd.js';
import { KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../support/kubernetes.js';
import { checkRatios } from '../support/ratios.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

const SMALL = ['--pairs', '1', '--seconds', '0.1', '--warmup', '0', '--key-space-size', '200', '--leases', '100'];

async function bench(t: TestContext, args: readonly string[], variables: NodeJS.ProcessEnv = {}) {
  const json = join(temporaryDirectory(t), 'report.json');
  const output = await runKvorum(['bench', ...args, '--json', json], {
    env: variables,
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
  assert.notEqual(output.stdout, '', output.stderr);
  return { ...output, report: JSON.parse(readFileSync(json, 'utf8')) as MatrixReport };
}

function countFigures({ groups = [] }: MatrixReport): Record<string, number> {
  return Object.fromEntries(groups.map(({ name, figures }) => [name, figures.length]));
}

test('bench compare all measures every group, and skips kubernetes without an API server', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  const variables = { TEST_ASSET_KUBE_APISERVER: '', KUBEBUILDER_ASSETS: temporaryDirectory(t) };
  const { stdout, stderr, report } = await bench(t, ['compare', 'all', '--vs', etcd.server, ...SMALL], variables);
  assert.deepEqual(
    report.groups?.flatMap(({ failures }) => failures),
    [],
  );
  assert.deepEqual(countFigures(report), {
    tls: 10,
    tail: 5,
    idle: 2,
    kubernetes: 0,
    bulk: 9,
    cold: 1,
    watch: 3,
    lease: 3,
    memory: 2,
    processes: 2,
    sizes: 4,
  });
  assert.deepEqual(
    checkRatios(stdout),
    report.groups?.flatMap(({ figures }) => figures.map(({ row }) => row)),
  );
  assert.match(stdout, /^Skipped kubernetes: cannot find kube-apiserver/m);
  assert.match(stderr, /^\d+:\d\d {2}group 11 of 11: sizes$/m);
  assert.deepEqual(report.groups?.find(({ name }) => name === 'processes')?.sides, ['processes', report.sides[1]]);
  // Only the rows with TLS use it.
  for (const { row, pairs } of report.cells.slice(0, 10)) {
    assert.deepEqual(
      pairs[0]?.map(({ hasTls }) => hasTls),
      Array(2).fill(row.endsWith('TLS')),
    );
  }
});

test('bench compare keeps the other results if a scenario fails, and exits with code 1', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  // An etcd without etcdctl.
  const directory = temporaryDirectory(t);
  symlinkSync(etcd.server, join(directory, 'etcd'));
  const args = ['compare', 'bulk', 'cold', '--vs', join(directory, 'etcd'), ...SMALL];
  const { code, stdout, report } = await bench(t, args, { PATH: directory });
  assert.deepEqual([code, countFigures(report)], [1, { bulk: 6, cold: 1 }]);
  assert.match(stdout, /^Failed in bulk: snapshot save and restore: cannot find etcdctl/m);
});

test('bench compare measures bulk work and a real API server over TLS', NEEDS_KUBERNETES, async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  const args = ['compare', 'kubernetes', 'bulk', '--tls', '--vs', etcd.server, ...SMALL];
  const { code, stdout, report } = await bench(t, args, KUBERNETES_ENVIRONMENT);
  assert.deepEqual([code, countFigures(report)], [0, { kubernetes: 4, bulk: 9 }], stdout);
  const cpu = report.groups?.[0]?.figures.find(({ row }) => row === 'CPU time during that start');
  assert.ok(cpu?.pairs[0]?.every(ms => ms > 0));
});

test('bench range receives a response above 16 MiB', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  for (let key = 0; key < 17; key++) await cluster.client().put(`large/${key}`, Buffer.alloc(2 ** 20));
  const target = ['--endpoints', cluster.endpoints.join(), '--total', '1', '--clients', '1'];
  const { code, report } = await bench(t, ['range', 'large/', 'large0', ...target]);
  assert.deepEqual([code, report.cells[0]?.pairs[0]?.[0]?.requests], [0, 1]);
});
