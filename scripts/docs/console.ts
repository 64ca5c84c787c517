/**
 * The pictures of the console in the guide and the README, of a real run:
 *
 *     npm run build && node dist/scripts/docs/console.js [--out docs/console]
 *
 * A shop is open on three members (shop.ts). Its leader is cut off by clicks, another is elected, and what the first one
 * took in meanwhile is discarded when it is back.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Page } from 'playwright-core';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { openLab } from '../../src/lab/server.js';
import { launchBrowser } from '../../test/support/browser.js';
import { withPalette } from './png.js';
import { fillShop, openShop } from './shop.js';

const users = 90_000;
const size = { width: 1280, height: 800 };

const { values } = parseArgs({ options: { out: { type: 'string', default: 'docs/console' } } });
mkdirSync(values.out, { recursive: true });
const cluster = await Cluster.start({ logLevel: 'silent' });
const lab = await openLab(cluster);
const browser = await launchBrowser();
await fillShop(cluster.client(), users);
const close = openShop(cluster);
try {
  // The second watches from the beginning: its plots go back as far as it looks.
  const page = await browser.newPage({ viewport: size, colorScheme: 'light' });
  const dark = await browser.newPage({ viewport: size, colorScheme: 'dark' });
  await dark.goto(lab.url);
  await go(dark, 'writes');
  await page.goto(lab.url);
  await page.waitForTimeout(20_000);

  const old = cluster.leader()?.name as string;
  await page.getByRole('button', { name: /^Isolate/ }).click();
  const next = page.getByRole('heading', { level: 1, name: /leads term/ }).filter({ hasNotText: old });
  await next.waitFor();
  await page.getByText(/uncommitted entr(y|ies)/).waitFor();
  await go(page, 'log');
  await page.getByText('The logs have diverged').waitFor();
  await take(page, 'log');
  await go(page, '');
  await page.mouse.move(0, 0);
  await take(page, 'cluster');

  await go(page, '');
  await page
    .getByRole('button', { name: /^Heal all links/ })
    .first()
    .click();
  await page.getByText(/The cluster tolerates 1 member failure/).waitFor();
  await go(page, 'keys?prefix=&key=config/flags');
  await page
    .getByRole('button', { name: /version/ })
    .nth(1)
    .click();
  await page.mouse.move(0, 0);
  await take(page, 'keys');
  await go(page, 'watches');
  await page.waitForTimeout(3_000);
  await take(page, 'watches');
  await take(dark, 'writes');
} finally {
  await browser.close();
  close();
  await lab.close();
  await cluster.close();
}

async function go(page: Page, route: string): Promise<void> {
  await page.evaluate(`location.hash = '#/${route}'`);
  await page.waitForTimeout(1_000);
}

async function take(page: Page, name: string): Promise<void> {
  const path = join(values.out, `${name}.png`);
  writeFileSync(path, withPalette(await page.screenshot()));
  console.log(path);
}
