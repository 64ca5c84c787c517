/**
 * The commands of one folder find its cluster without an address, and `kvorum status`, the console, the dashboards'
 * tiles and the alerts agree on its state.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type BenchReport, listOutcomes } from '../../src/cli/bench/report/report.js';
import { requireRunningCluster } from '../../src/cli/running-cluster.js';
import type { StatusReport } from '../../src/cli/status/report.js';
import { freePorts } from '../../src/host/endpoint/ports.js';
import type { Health } from '../../src/lab/health.js';
import { runKvorum } from '../support/command.js';
import { openConsole } from '../support/console.js';
import { Monitoring } from '../support/monitoring.js';
import { requirePeer } from '../support/peers.js';
import { Prometheus } from '../support/prometheus.js';
import { startKvorumServer } from '../support/server.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { Machine } from './dashboards/support.js';

/** What the displays show for one state of the cluster. */
interface Display {
  readonly level: Health['level'];
  readonly hasQuorum: boolean;
  /** Matches the sentence of `kvorum status` and the console's headline. */
  readonly text: RegExp;
  /** The text of the Status tile. */
  readonly tile: string;
  readonly alert?: string;
}

const HEALTHY: Display = { level: 'healthy', hasQuorum: true, text: /leads term/, tile: 'Healthy' };
const NO_QUORUM = { level: 'unavailable', hasQuorum: false, tile: 'No quorum', alert: 'KvorumNoQuorum' } as const;
const FAULT_ALERTS = ['KvorumMemberDown', 'KvorumNoQuorum', 'KvorumNoLeader', 'KvorumDiskFull'];

/** Runs `kvorum start` and `kvorum dashboards --up` in a new folder, and opens the console. */
async function startFolder(t: TestContext) {
  const prometheusPath = requirePeer(t, 'prometheus');
  if (prometheusPath === undefined) return undefined;
  const machine = new Machine(t);
  machine.installPrometheus(prometheusPath);
  const dataDir = machine.at('kvorum.data');
  const urls = (await freePorts(3)).map(port => `http://127.0.0.1:${port}`);
  const flags = ['start', '--lab', '--data-dir', dataDir, '--listen-client-urls', urls.join()];
  const { command: server } = await startKvorumServer(t, flags);
  const { labUrl } = await eventually(
    () => requireRunningCluster(dataDir, HANG_TIMEOUT_MS),
    cluster => cluster.labUrl !== undefined,
  );
  const page = await openConsole(t, labUrl as string);
  if (page === undefined) return undefined;
  const prometheus = Prometheus.at((await machine.up().ready()).urlOf('Prometheus'));
  const monitoring = new Monitoring(prometheus);
  const [target] = await eventually(
    () => prometheus.query('up{job="etcd"}'),
    targets => targets.length > 0,
  );
  const variables = { cluster: target?.metric.cluster as string };

  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await runKvorum(args, { cwd: machine.root, env: machine.env, inheritsEnv: false });
    return { code, out: stdout, error: stderr };
  };
  const lab = async (...args: string[]): Promise<void> => {
    const { code, error } = await run('lab', ...args);
    assert.equal(code, 0, error);
  };
  const readStatus = async (): Promise<StatusReport> => {
    const { code, out } = await run('status', '--json');
    const report = JSON.parse(out) as StatusReport;
    assert.equal(code, report.hasQuorum ? 0 : 1);
    return report;
  };
  /** Waits until each display shows the state. */
  const expect = async ({ level, hasQuorum, text, tile, alert }: Display) => {
    const [status, headline, { tiles }] = await Promise.all([
      eventually(
        readStatus,
        report => report.level === level && report.hasQuorum === hasQuorum && text.test(report.sentence),
      ),
      page.waitForHeadline(level, text),
      monitoring.waitFor(
        ({ tiles, alerts }) =>
          tiles.Status?.text === tile &&
          (alert === undefined ? FAULT_ALERTS.every(name => !(name in alerts)) : alerts[alert] === 'firing'),
        variables,
      ),
    ]);
    assert.equal(tiles.Status?.color === 'green', level === 'healthy');
    return [status.leader, /^\w+/.exec(headline.title)?.[0], tiles.Leader?.text];
  };
  return { server, prometheus, run, lab, expect };
}

test('status, the console, the tiles and the alerts report each fault', async t => {
  const folder = await startFolder(t);
  if (folder === undefined) return;
  const { server, prometheus, run, lab, expect } = folder;
  await expect(HEALTHY);

  await t.test('Prometheus counts the puts that the benchmark reports', async () => {
    const { out, error } = await run('bench', 'put', '--running', '--total', '300', '--json', '-');
    assert.notEqual(out, '', error);
    const [outcome] = listOutcomes(JSON.parse(out) as BenchReport);
    const { requests = 0, started = 0 } = outcome ?? {};
    assert.ok(requests > 0);
    // A put that has failed in an election may have been applied.
    await eventually(
      () => prometheus.query('etcd_mvcc_put_total'),
      members => members.length === 3 && members.every(({ value }) => value >= requests && value <= started),
    );
  });

  await t.test('the leader is killed', async () => {
    await lab('kill', 'leader');
    const degraded = { ...HEALTHY, level: 'degraded', tile: 'Degraded', alert: 'KvorumMemberDown' } as const;
    await eventually(
      () => expect({ ...degraded, text: /leads term \d+, but m\d is down/ }),
      leaders => new Set(leaders).size === 1,
    );
    const { members } = JSON.parse((await run('status', '--json')).out) as StatusReport;
    await lab('start', members.find(({ state }) => state === 'down')?.name as string);
    await expect(HEALTHY);
  });

  await t.test('a majority is paused', async () => {
    for (const member of ['m1', 'm2']) await lab('pause', member);
    await expect({ ...NO_QUORUM, text: /paused/ });
    for (const member of ['m1', 'm2']) await lab('resume', member);
    await expect(HEALTHY);
  });

  await t.test('the network is partitioned', async () => {
    await lab('partition', 'm1', 'm2,m3');
    await expect({ level: 'degraded', hasQuorum: true, text: /but m1/, tile: 'Degraded', alert: 'KvorumNoLeader' });
    await lab('partition', 'm1', 'm2', 'm3');
    await expect({ ...NO_QUORUM, text: /No quorum/ });
    await lab('heal');
    await expect(HEALTHY);
  });

  await t.test('the disks are full', async () => {
    for (const member of ['m1', 'm2', 'm3']) await lab('disk', member, '--full');
    await expect({ level: 'unavailable', hasQuorum: true, text: /full/, tile: 'Disk full', alert: 'KvorumDiskFull' });
    for (const member of ['m1', 'm2', 'm3']) await lab('disk', member);
    await expect(HEALTHY);
  });

  await t.test('the process is suspended, and then killed', async () => {
    server.kill('SIGSTOP');
    await expect({ ...NO_QUORUM, text: /is stopped|is not responding/, tile: 'Down' });
    server.kill('SIGCONT');
    await expect(HEALTHY);
    await server.stop();
    await expect({ ...NO_QUORUM, text: /is not running|has stopped/, tile: 'Down' });
  });
});
