/** A folder with a cluster and its displays: `kvorum status`, the console, the dashboards' tiles and the alerts. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { requireRunningCluster } from '../../src/cli/connect/running-cluster.js';
import { labCommand } from '../../src/cli/lab/command.js';
import { statusCommand } from '../../src/cli/status/command.js';
import type { StatusReport } from '../../src/cli/status/report.js';
import { freePorts } from '../../src/host/endpoint/ports.js';
import type { Health } from '../../src/lab/health.js';
import { STABLE_ELECTIONS } from '../lab/lab-fixture.js';
import { runKvorum } from '../support/command.js';
import { openConsole } from '../support/console.js';
import { Monitoring } from '../support/monitoring.js';
import { requirePeer } from '../support/peers.js';
import { Prometheus } from '../support/prometheus.js';
import { startKvorumServer } from '../support/server.js';
import { runSubcommand } from '../support/subcommand.js';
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

export const HEALTHY: Display = { level: 'healthy', hasQuorum: true, text: /leads term/, tile: 'Healthy' };
export const NO_QUORUM = {
  level: 'unavailable',
  hasQuorum: false,
  tile: 'No quorum',
  alert: 'KvorumNoQuorum',
} as const;
const FAULT_ALERTS = ['KvorumMemberDown', 'KvorumNoQuorum', 'KvorumNoLeader', 'KvorumDiskFull'];

/** Runs `kvorum start` and `kvorum dashboards --up` in a new folder, and opens the console. */
export async function startFolder(t: TestContext) {
  const prometheusPath = requirePeer(t, 'prometheus');
  if (prometheusPath === undefined) return undefined;
  const machine = new Machine(t);
  machine.installPrometheus(prometheusPath);
  const dataDir = machine.at('kvorum.data');
  const urls = (await freePorts(3)).map(port => `http://127.0.0.1:${port}`);
  const flags = ['start', '--lab', '--data-dir', dataDir, '--listen-client-urls', urls.join()];
  flags.push(`--election-timeout=${STABLE_ELECTIONS.electionTimeoutMs}`);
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
  // In this process, because the test runs these commands dozens of times.
  const lab = async (...args: string[]): Promise<void> => {
    const { code, error } = await runSubcommand(labCommand, ...args, '--data-dir', dataDir);
    assert.equal(code, 0, error);
  };
  const readStatus = async (): Promise<StatusReport> => {
    const { code, out } = await runSubcommand(statusCommand, '--json', '--data-dir', dataDir);
    const report = JSON.parse(out) as StatusReport;
    assert.equal(code, report.level === 'unavailable' ? 1 : 0);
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
