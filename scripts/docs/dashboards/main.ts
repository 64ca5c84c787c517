import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Cluster, startCluster } from 'kvorum';
import { launchBrowser } from '../../../test/support/browser.js';
import { startKvorum } from '../../../test/support/command.js';
import { readDashboards } from '../../../test/support/dashboards.js';
import { temporaryDirectory } from '../../../test/support/directory.js';
import { startPrometheus } from '../../../test/support/monitoring.js';
import { eventually } from '../../../test/support/wait.js';
import { startWorkload } from '../../../test/support/workload.js';
import { withPalette } from '../png.js';
import { queryDashboard } from './query.js';
import { bundlePage, render } from './renderer.js';
import type { View } from './view.js';

/** The window's width, and what remains of it next to Grafana's docked menu. */
const WIDTH = 1440;
const WIDTH_WITH_MENU = WIDTH - 320;

/** Seconds since the start of the load, which includes a warm-up that the pictures do not show. */
const PLAN = { shown: 10, kill: 35, restart: 47, end: 70 };

const { values: flags } = parseArgs({
  options: { out: { type: 'string', default: 'dashboards/pictures' }, rate: { type: 'string', default: '10000' } },
});

/** Runs the load and the election. Returns the time range to show, and the member that was killed. */
async function runScenario(cluster: Cluster): Promise<{ from: number; to: number; member: string }> {
  const leader = await cluster.waitForLeader();
  const followers = cluster.members.filter(member => member !== leader).map(({ endpoint }) => endpoint);
  const start = Math.ceil(Date.now() / 1_000);
  const at = (seconds: number): Promise<void> => delay((start + seconds) * 1_000 - Date.now());
  const workload = await startWorkload(followers, 50);
  const options = ['--endpoints', followers.join(','), '--rate', flags.rate, '--seconds', String(2 * PLAN.end)];
  const bench = startKvorum(undefined, ['bench', 'put', ...options]);
  try {
    await at(PLAN.kill);
    await leader.kill();
    await at(PLAN.restart);
    await leader.start();
    await at(PLAN.end + 2);
    if (!bench.isRunning) throw new Error(`the benchmark has exited early: ${bench}`);
  } finally {
    await Promise.all([bench.stop(), workload.stop()]);
  }
  return { from: start + PLAN.shown, to: start + PLAN.end, member: leader.name };
}

async function recordViews(): Promise<Map<string, View>> {
  const directory = temporaryDirectory();
  await using cluster = await startCluster({
    members: 3,
    dataDir: join(directory, 'members'),
    logLevel: 'silent',
  });
  const prometheus = await startPrometheus(directory, { dev: cluster.members }, 1);
  try {
    await eventually(
      () => prometheus.query('up == 1'),
      up => up.length === cluster.members.length,
    );
    const scenario = await runScenario(cluster);
    const views = new Map<string, View>();
    for (const [name, dashboard] of readDashboards())
      views.set(name, await queryDashboard(prometheus, dashboard, scenario));
    return views;
  } finally {
    await prometheus.end();
  }
}

const bundle = await bundlePage();
const views = await recordViews();
const browser = await launchBrowser();
mkdirSync(flags.out, { recursive: true });
for (const [name, view] of views) {
  for (const width of [WIDTH, WIDTH_WITH_MENU]) {
    const { png, problems } = await render(browser, bundle, view, width);
    if (width === WIDTH) writeFileSync(join(flags.out, name.replace('.json', '.png')), await withPalette(png));
    for (const problem of problems) console.error(`${name} at ${width} px: ${problem}`);
    if (problems.length > 0) process.exitCode = 1;
  }
}
await browser.close();
