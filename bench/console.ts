/**
 * Measures the server-side cost of an open console, and the page's load time.
 *
 *     node dist/bench/console.js [pairs, default 100] [seconds per phase, 2] [keys, 100000] [loads, 7]
 *                                [puts per second, 1000] [view, such as keys; default: the Cluster view]
 *
 * Cost: under a constant rate of puts, phases in which a real browser shows the console alternate with phases in which
 * the page is hidden and has closed its stream. The result is the median per-pair ratio of the server's CPU time per
 * put, which excludes the browser. Phases are short, so that drift in the machine's speed affects both alike.
 *
 * Load time: from navigation until the members' logs are displayed, in a cluster with many keys.
 */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { connect } from 'kvorum';
import type { Page } from 'playwright-core';
import { cpuMicros } from '../src/load/processes.js';
import { requestTemplate } from '../src/load/request-templates.js';
import { runUnaryLoad } from '../src/load/unary-load.js';
import { launchBrowser } from '../test/support/browser.js';
import { median } from './samples.js';

const [pairs = 100, seconds = 2, keys = 100_000, loads = 7, rate = 1_000] = process.argv.slice(2, 7).map(Number);
const view = process.argv[7] ?? '';

const command = fileURLToPath(new URL('../lib/src/cli/main.js', import.meta.url));
const server = spawn(process.execPath, [command, 'start', '--ephemeral', '--lab', '--log-level', 'error'], {
  stdio: ['ignore', 'pipe', 'inherit'],
});
const lab = await new Promise<string>(resolve => {
  createInterface({ input: server.stdout }).on('line', line => {
    if (line.startsWith('http://')) resolve(line);
  });
});
const browser = await launchBrowser();
const page = await browser.newPage();
try {
  const endpoints = (await stateOf(lab)).members.map(({ endpoint }) => endpoint);
  await fill(endpoints);
  const times: number[] = [];
  for (let load = 0; load < loads; load += 1) times.push(await firstView(page));
  console.log(
    `first view with ${keys} keys: median ${Math.round(median(times))} ms of ${times.map(Math.round).join(', ')}`,
  );
  await page.evaluate(`location.hash = ${JSON.stringify(`#/${view}`)}`);
  const load = runUnaryLoad({
    endpoints: endpoints.map(endpoint => new URL(endpoint).host),
    templates: [requestTemplate('put', { valueBytes: 256 })],
    nextKey: () => Math.floor(Math.random() * keys),
    outstanding: 64,
    rate,
    seconds: (pairs * 2 + 2) * (seconds + 1) + 2,
  });
  load.catch(() => {});
  const [ratios, opened, hidden]: [number[], number[], number[]] = [[], [], []];
  for (let pair = 1; pair <= pairs; pair += 1) {
    // Alternate the order, because the second phase runs on a warmer machine.
    const early = pair % 2 === 0 ? await phase(false) : undefined;
    const open = await phase(true);
    const closed = early ?? (await phase(false));
    ratios.push(open / closed);
    opened.push(open);
    hidden.push(closed);
  }
  const [a, b] = [median(hidden), median(opened)].map(micros => micros.toFixed(1));
  console.log(`server CPU time per put: hidden ${a} us, open ${b} us`);
  console.log(`ratio, median of ${pairs} pairs: ${median(ratios).toFixed(3)}`);
} finally {
  await browser.close();
  server.kill('SIGTERM');
}

/** Returns the server's CPU microseconds per put while the page is visible or hidden. */
async function phase(isShown: boolean): Promise<number> {
  await page.evaluate(`
    Object.defineProperty(document, 'hidden', { configurable: true, value: ${!isShown} });
    document.dispatchEvent(new Event('visibilitychange'));`);
  await page.waitForTimeout(300);
  const pids = [server.pid as number];
  const [before, first] = [cpuMicros(pids) ?? 0, (await stateOf(lab)).revision];
  await page.waitForTimeout(seconds * 1_000);
  return ((cpuMicros(pids) ?? 0) - before) / ((await stateOf(lab)).revision - first);
}

async function firstView(page: Page): Promise<number> {
  await page.goto('about:blank');
  const fromMs = performance.now();
  await page.goto(lab, { waitUntil: 'commit' });
  await page.getByRole('img', { name: /^m3: .* committed/ }).waitFor();
  return performance.now() - fromMs;
}

interface State {
  readonly revision: number;
  readonly members: readonly { readonly endpoint: string }[];
}

async function stateOf(url: string): Promise<State> {
  const { origin, hash } = new URL(url);
  const response = await fetch(`${origin}/lab/state`, { headers: { authorization: `Bearer ${hash.slice(1)}` } });
  return (await response.json()) as State;
}

async function fill(endpoints: readonly string[]): Promise<void> {
  const client = connect({ endpoints: [...endpoints] });
  for (let from = 0; from < keys; from += 100) {
    const success = Array.from({ length: Math.min(100, keys - from) }, (_, at) => ({
      put: `users/${String(from + at).padStart(7, '0')}`,
      value: JSON.stringify({ id: from + at, plan: 'free' }),
    }));
    await client.txn({ success });
  }
  client.close();
}
