/** `kvorum dashboards --out`. test/cli/output-files.test.ts checks that it replaces none of the user's files. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { listFiles } from '../../../src/cli/dashboards/templates.js';
import { dashboardsCommand } from '../../../src/cli/dashboards.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { startTestCluster } from '../../support/cluster.js';
import { readDashboards } from '../../support/dashboards.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requirePeer } from '../../support/peers.js';
import { IMPOSSIBLE_PATH } from '../../support/platform.js';
import { Prometheus } from '../../support/prometheus.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually } from '../../support/wait.js';

const read = (...path: string[]) => parse(readFileSync(join(...path), 'utf8'));

test('dashboards --out writes all files, with a labeled target for each member of the cluster', async t => {
  const out = join(temporaryDirectory(t), 'new', 'folder');
  const cluster = await startTestCluster(t, { members: 3 });
  const hosts = cluster.endpoints.map(endpoint => new URL(endpoint).host);
  const result = await runSubcommand(dashboardsCommand, '--out', out, '--endpoints', cluster.endpoints[1] as string);
  assert.deepEqual(
    read(out, 'prometheus/targets.json'),
    hosts.map((host, index) => ({ targets: [host], labels: { cluster: 'dev', member: `m${index + 1}` } })),
  );
  assert.equal(result.out.split('\n')[0], `written to ${out} for ${hosts.join(', ')}`);
  const mounted = [...readFileSync(join(out, 'compose.yml'), 'utf8').matchAll(/^ +- \.\/([\w/]+):/gm)];
  assert.deepEqual(
    mounted.map(([, folder]) => readdirSync(join(out, folder as string)).sort()),
    [['prometheus.yml', 'rules', 'targets.json'], ['dashboards', 'datasources'], [...readDashboards().keys()]],
  );
  const [source] = read(out, 'grafana/provisioning/datasources/prometheus.yml').datasources;
  assert.equal(source.jsonData.timeInterval, read(out, 'prometheus/prometheus.yml').global.scrape_interval);
});

test('dashboards --out lets Prometheus scrape a cluster that requires client certificates, and copies no key', async t => {
  if (requirePeer(t, 'prometheus') === undefined) return;
  const directory = temporaryDirectory(t);
  const [dataDir, out] = [join(directory, 'the $HOME #1'), join(directory, 'out')];
  await startTestCluster(t, { members: 1, dataDir, tls: { clientCertAuth: true } });
  await runSubcommand(dashboardsCommand, '--out', out, '--data-dir', dataDir);
  for (const name of listFiles(out, '.')) assert.doesNotMatch(readFileSync(join(out, name), 'utf8'), /PRIVATE KEY/);
  const prometheus = await Prometheus.start(out);
  try {
    await eventually(
      async () => (await prometheus.query('up{member="m1", cluster=~"the-HOME-1-.+"} == 1')).length === 1,
    );
  } finally {
    await prometheus.end();
  }
});

test('dashboards --out falls back to the given endpoints if no server listens', async t => {
  const out = temporaryDirectory(t);
  const [first, second] = (await freePorts(2)).map(port => `127.0.0.1:${port}`);
  const result = await runSubcommand(dashboardsCommand, '--out', out, `--endpoints=http://${first},${second}/`);
  assert.equal(result.error, `cannot list the members (no server is listening); using ${first}, ${second}\n`);
  assert.deepEqual(read(out, 'prometheus/targets.json'), [
    { targets: [first], labels: { cluster: 'dev', member: 'm1' } },
    { targets: [second], labels: { cluster: 'dev', member: 'm2' } },
  ]);
  const unwritable = runSubcommand(dashboardsCommand, `--out=${IMPOSSIBLE_PATH}`, `--endpoints=${first}`);
  await assert.rejects(unwritable, { code: 'KVORUM_FILE_ACCESS' });
});

test('dashboards rejects invalid arguments', async () => {
  for (const [message, ...args] of [
    [/--up or --out/],
    [/takes only flags, got more/, 'more', '--out=x'],
    [/^invalid endpoint somewhere: expected HOST:PORT$/, '--out=x', '--endpoints=somewhere'],
    [/--out must not be empty/, '--out='],
    [/--runtime requires --up/, '--out=x', '--runtime=docker'],
    [/--runtime must be docker or binaries, got podman/, '--up', '--runtime=podman'],
    [/--overwrite requires --out/, '--overwrite'],
  ] as const) {
    await assert.rejects(runSubcommand(dashboardsCommand, ...args), { code: 'KVORUM_INVALID_OPTION', message });
  }
});
