/**
 * A real Prometheus scrapes a running cluster under load, on the files that `kvorum dashboards` wrote.
 *
 *     every query of every panel, and every series of etcd's own dashboard and alerts, finds data
 *     no alert fires on a healthy cluster; the right ones fire with one member down, then two
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { startCluster } from 'kvorum';
import { dashboardsCommand } from '../../src/cli/dashboards.js';
import { requirePeer } from '../support/peers.js';
import { Prometheus, readDashboards, substituteVariables } from '../support/prometheus.js';
import { createTempDirectory } from '../support/server-process.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { startWorkload } from '../support/workload.js';
import { OFFICIAL_ALERTS, OFFICIAL_PANELS, officialRules, seriesOf } from './official.js';

const POLL_INTERVAL_MS = 500;

/**
 * Alerts that only a broken cluster raises. The others report a slow or full machine, or extrapolate database growth
 * over four hours, and may fire on a test machine.
 */
const FAILURE_ALERTS = [
  'etcdMembersDown',
  'etcdInsufficientMembers',
  'etcdNoLeader',
  'etcdHighNumberOfLeaderChanges',
  'etcdHighNumberOfFailedGRPCRequestsCritical',
  'etcdHighNumberOfFailedProposals',
  'etcdDatabaseQuotaLowSpace',
  'etcdDatabaseHighFragmentationRatio',
  'KvorumMemberDown',
  'KvorumNoQuorum',
  'KvorumNoLeader',
  'KvorumManyLeaderChanges',
  'KvorumMemberRestarts',
  'KvorumMemberPaused',
  'KvorumAlarm',
  'KvorumBackupFailed',
  'KvorumDatabaseNearQuota',
];

test('with a real Prometheus, every panel has data and alerts fire when they should', async t => {
  if (requirePeer(t, 'prometheus') === undefined) return;
  const directory = await createTempDirectory('kvorum-prometheus-');
  const cluster = await startCluster({ members: 3, logLevel: 'silent', metrics: 'extensive' });
  const [out, endpoints] = [directory.path, cluster.endpoints.join(',')];
  await dashboardsCommand(['--out', out, '--endpoints', endpoints], { out: () => undefined, error: assert.fail });
  writeFileSync(join(out, 'prometheus', 'rules', 'etcd.yml'), officialRules());
  const prometheus = await Prometheus.start(out);
  try {
    const workload = await startWorkload(cluster.endpoints, 20);
    await t.test('every query of every panel returns data', () => allHaveData(prometheus, queriesOfPanels()));
    await t.test("every series of etcd's dashboard and alerts has data", () =>
      allHaveData(prometheus, officialQueries()),
    );
    assert.deepEqual(await workload.stop(), []);
    await t.test('no alert fires on a healthy cluster', async () => {
      // On a busy machine a scrape may time out, and the member counts as down until the next one.
      let firing: string[] = [];
      await until(
        async () => {
          firing = (await prometheus.alerts()).map(({ name }) => name).filter(name => FAILURE_ALERTS.includes(name));
          return firing.length === 0;
        },
        () => `still active: ${firing.join(', ')}`,
      );
    });
    await t.test('one stopped member raises the member-down alerts', async () => {
      await cluster.members[2]?.stop();
      await waitForAlerts(prometheus, ['etcdMembersDown', 'KvorumMemberDown']);
      await waitForPanel(prometheus, 'Member roles', ['0', '1', '2']);
      await waitForPanel(prometheus, 'Members down', ['1']);
      await waitForPanel(prometheus, 'Failure tolerance', ['0']);
    });
    await t.test('two stopped members raise the quorum and leader alerts', async () => {
      await cluster.members[1]?.stop();
      await waitForAlerts(prometheus, ['etcdInsufficientMembers', 'etcdNoLeader', 'KvorumNoQuorum', 'KvorumNoLeader']);
      await waitForPanel(prometheus, 'Failure tolerance', ['-1']);
    });
  } finally {
    await prometheus.end();
    await cluster.close();
    await directory.remove();
  }
});

/** Queries by a name that identifies their panel or alert. */
type Queries = ReadonlyMap<string, string>;

function queriesOfPanels(): Queries {
  const queries = new Map<string, string>();
  for (const [name, { panels }] of readDashboards()) {
    for (const { title, targets = [] } of panels) {
      for (const { refId, expr } of targets) queries.set(`${name}: ${title} ${refId}`, substituteVariables(expr, '.*'));
    }
  }
  return queries;
}

function officialQueries(): Queries {
  const queries = new Map<string, string>();
  for (const [panel, expression] of OFFICIAL_PANELS) queries.set(panel, substituteVariables(expression, '.*'));
  for (const [alert, , condition] of OFFICIAL_ALERTS) {
    for (const series of seriesOf(condition)) queries.set(`${alert}: ${series}`, series);
  }
  return queries;
}

/** Resolves when each query has returned a number at least once; rejects with those that have not at the deadline. */
async function allHaveData(prometheus: Prometheus, queries: Queries): Promise<void> {
  const missing = new Map(queries);
  await until(
    async () => {
      const queried = [...missing].map(async ([name, query]) => {
        if ((await prometheus.query(query)).some(({ value }) => Number.isFinite(value))) missing.delete(name);
      });
      await Promise.all(queried);
      return missing.size === 0;
    },
    () => `no data for ${[...missing].map(([name, query]) => `${name}\n    ${query}`).join('\n')}`,
  );
}

/** Resolves when all of these alerts are pending or firing. */
async function waitForAlerts(prometheus: Prometheus, names: readonly string[]): Promise<void> {
  let active: string[] = [];
  await until(
    async () => {
      active = (await prometheus.alerts()).map(({ name }) => name);
      return names.every(name => active.includes(name));
    },
    () => `${names.join(', ')} expected, active are ${active.join(', ')}`,
  );
}

/** Resolves when the overview's panel has these values, in ascending order. */
async function waitForPanel(prometheus: Prometheus, title: string, expected: readonly string[]): Promise<void> {
  const panel = readDashboards()
    .get('cluster.json')
    ?.panels.find(candidate => candidate.title === title);
  const query = substituteVariables(panel?.targets?.[0]?.expr ?? '', '.*');
  let values: string[] = [];
  await until(
    async () => {
      values = (await prometheus.query(query)).map(({ value }) => String(value)).sort();
      return isDeepStrictEqual(values, expected);
    },
    () => `${title} shows ${values.join(', ')}, not ${expected.join(', ')}`,
  );
}

async function until(done: () => Promise<boolean>, describe: () => string): Promise<void> {
  for (const untilMs = performance.now() + HANG_TIMEOUT_MS; !(await done()); ) {
    assert.ok(performance.now() < untilMs, describe());
    await new Promise(resolve => setTimeout(resolve, POLL_INTERVAL_MS));
  }
}
