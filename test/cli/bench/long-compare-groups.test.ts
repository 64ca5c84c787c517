/** Each group of `kvorum bench compare`, beside a real etcd. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { checkRatios } from '../../support/ratios.js';
import { bench, countFigures, SMALL } from './support.js';

/** Measures the groups of `expected` beside etcd, and checks their numbers of figures and the printed ratios. */
async function compareGroups(t: TestContext, etcd: string, expected: Record<string, number>) {
  const variables = { TEST_ASSET_KUBE_APISERVER: '', KUBEBUILDER_ASSETS: temporaryDirectory(t) };
  const result = await bench(t, ['compare', ...Object.keys(expected), '--vs', etcd, ...SMALL], variables);
  const { groups = [] } = result.report;
  assert.deepEqual(
    groups.flatMap(({ failures }) => failures),
    [],
  );
  // The group tail has its figures for each rate that it tries.
  const rates = result.report.cells.filter(({ row }) => row.endsWith(' puts/s')).length;
  assert.deepEqual(countFigures(result.report), { ...expected, ...(expected.tail && { tail: expected.tail * rates }) });
  assert.deepEqual(
    checkRatios(result.stdout),
    groups.flatMap(({ figures }) => figures.map(({ row }) => row)),
  );
  assert.doesNotMatch(result.stdout, /\d +\| (kvorum|processes|etcd) +\|/, 'a single pair names no side');
  return result;
}

test('bench compare measures the groups tail, idle, cold and mixed', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { report } = await compareGroups(t, etcd.server, { tail: 5, idle: 2, cold: 2, mixed: 4 });
  assert.equal(report.cells[0]?.row, '10,000 puts/s');
});

test('bench compare measures the groups memory, processes and sizes', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { report } = await compareGroups(t, etcd.server, { memory: 2, processes: 2, sizes: 5 });
  assert.deepEqual(report.groups?.find(({ name }) => name === 'processes')?.sides, [
    'processes',
    report.clusters[1]?.name,
  ]);
});

test('bench compare measures the group watch', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  await compareGroups(t, etcd.server, { watch: 3 });
});

test('bench compare tls uses TLS in every second row, and kubernetes is skipped without an API server', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { stdout, stderr, report } = await compareGroups(t, etcd.server, { tls: 10, kubernetes: 0 });
  assert.match(stdout, /^Skipped kubernetes: cannot find kube-apiserver/m);
  assert.match(stderr, /^\d+:\d\d {2}group 2 of 2: kubernetes$/m);
  for (const { row, pairs } of report.cells) {
    assert.deepEqual(
      pairs[0]?.map(({ hasTls }) => hasTls),
      Array(2).fill(row.endsWith('TLS')),
    );
  }
});

test('bench compare measures a real API server over TLS', NEEDS_KUBERNETES, async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const args = ['compare', 'kubernetes', '--tls', '--vs', etcd.server, ...SMALL];
  const { code, stdout, report } = await bench(t, args, KUBERNETES_ENVIRONMENT);
  assert.deepEqual([code, countFigures(report)], [0, { kubernetes: 4 }], stdout);
  const cpu = report.groups?.[0]?.figures.find(({ row }) => row === 'CPU time during that start');
  assert.ok(cpu?.pairs[0]?.every(ms => ms > 0));
});

test('bench compare measures bulk work over TLS', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { code, stdout, report } = await bench(t, ['compare', 'bulk', '--tls', '--vs', etcd.server, ...SMALL]);
  assert.deepEqual([code, countFigures(report)], [0, { bulk: 9 }], stdout);
});

test("bench compare measures Go's client over TLS, and records the commands of both sides", async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { code, stdout, report } = await bench(t, [
    'compare',
    'go',
    '--tls',
    '--conns',
    '3',
    '--vs',
    etcd.server,
    ...SMALL,
  ]);
  assert.deepEqual([code, countFigures(report)], [0, { go: 3 }], stdout);
  const { figures, commands } = report.groups![0]!;
  for (const { row, pairs } of figures)
    assert.ok(
      pairs.flat().every(value => value > 0),
      row,
    );
  const hasHttpPort = commands.map(side => side.map(command => command.includes('--listen-client-http-urls')));
  assert.deepEqual(hasHttpPort, [[false], [true, true, true]]);
  assert.notEqual(report.clusters[1]?.fsync, undefined, "etcd's metrics are read at its HTTP ports");
});
