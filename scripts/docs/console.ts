/**
 * Takes the screenshots of the console for the guide and the README, from a real run:
 *
 *     npm run build && node dist/scripts/docs/console.js [--out docs/console]
 *
 * A shop workload (shop.ts) runs on three members. The script follows the guided scenario, in which another member is
 * elected. The old leader's uncommitted entries are discarded when it rejoins.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Page } from 'playwright-core';
import type { EtcdClient } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { startCluster } from '../../src/index.js';
import { openLab } from '../../src/lab/server.js';
import { launchBrowser } from '../../test/support/browser.js';
import { withPalette } from './png.js';
import { fillShop, openShop } from './shop.js';

const USERS = 90_000;
const SIZE = { width: 1280, height: 800 };

const { values } = parseArgs({ options: { out: { type: 'string', default: 'docs/console' } } });
mkdirSync(values.out, { recursive: true });
// Without a data directory there would be no fsync to chart.
const dataDir = mkdtempSync(join(tmpdir(), 'kvorum-screenshots-'));
const cluster = await startCluster({ logLevel: 'silent', dataDir });
const lab = await openLab(cluster);
const browser = await launchBrowser();
await fillShop(cluster.client(), USERS);
const close = openShop(cluster);
try {
  const page = await browser.newPage({ viewport: SIZE, colorScheme: 'light' });
  const dark = await browser.newPage({ viewport: SIZE, colorScheme: 'dark' });
  await dark.goto(lab.url);
  await go(dark, 'metrics');
  await page.goto(lab.url);
  await page.waitForTimeout(20_000);

  const click = (name: string | RegExp): Promise<void> => page.getByRole('button', { name }).click();
  await click('Start the guided scenario');
  await click(/^Isolate m\d$/);
  await page.getByRole('button', { name: 'Heal the partition' }).waitFor();
  // Until the animation of the votes has ended.
  await page.waitForTimeout(1_000);
  await page.mouse.move(0, 0);
  await page.evaluate('scrollTo(0, 0)');
  await saveScreenshot(page, 'cluster');
  await go(page, 'log');
  await click('Show the divergence');
  await page.waitForTimeout(1_000);
  await saveScreenshot(page, 'log');

  await click('Heal the partition');
  await click('Close');
  await go(page, 'keys?prefix=config/&key=config/flags');
  await page
    .getByRole('button', { name: /version/ })
    .first()
    .waitFor();
  await page.mouse.move(0, 0);
  await saveScreenshot(page, 'keys');
  await go(page, 'watches');
  await page.waitForTimeout(3_000);
  await saveScreenshot(page, 'watches');
  await dark.setViewportSize({ ...SIZE, height: 1_340 });
  await dark.waitForTimeout(1_500);
  await saveScreenshot(dark, 'metrics');
  close();
  await showClientFaults(page);
} finally {
  await browser.close();
  close();
  await lab.close();
  await cluster.close();
  rmSync(dataDir, { recursive: true });
}

/** Two workers increment a counter. One retries a write that was applied, and is then cut off. */
async function showClientFaults(page: Page): Promise<void> {
  const [first, second] = [await cluster.proxy('worker-1'), await cluster.proxy('worker-2')];
  const workers = [first, second].map(({ endpoints }) => connect({ endpoints }));
  const increment = async (worker: EtcdClient): Promise<void> => {
    const { value = '0' } = (await worker.get('orders/count')) ?? {};
    await worker.put('orders/count', String(Number(value) + 1));
  };
  await go(page, 'requests?prefix=orders/');
  await page.getByText('Waiting for requests').waitFor();
  cluster.inject({ method: 'Put', proxy: first, skip: 2, error: 'timeout', when: 'after' });
  for (let round = 0; round < 4; round += 1) {
    for (const worker of workers) await increment(worker).catch(() => increment(worker));
  }
  await page.waitForTimeout(1_000);
  await saveScreenshot(page, 'requests');

  first.cut();
  cluster.inject({ method: 'Range', prefix: 'config/', delayMs: 200, times: Number.POSITIVE_INFINITY });
  cluster.inject({ method: 'Put', key: 'orders/count', hold: true });
  const held = increment(workers[1] as EtcdClient);
  await go(page, '');
  await page.getByRole('button', { name: /^Release request/ }).waitFor();
  await page.evaluate('scrollTo(0, document.body.scrollHeight)');
  await saveScreenshot(page, 'clients');
  cluster.heal();
  await held;
  for (const worker of workers) worker.close();
}

async function go(page: Page, route: string): Promise<void> {
  await page.evaluate(`location.hash = '#/${route}'`);
  await page.waitForTimeout(1_000);
}

async function saveScreenshot(page: Page, name: string): Promise<void> {
  const path = join(values.out, `${name}.png`);
  writeFileSync(path, await withPalette(await page.screenshot()));
  console.log(path);
}
