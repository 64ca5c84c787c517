/** Runs axe-core, with all its default rules, on every view and dialog in both color schemes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import axe from 'axe-core';
import type { Page } from 'playwright-core';
import { STABLE_ELECTIONS, startTestLab } from '../lab/lab-fixture.js';
import { followerOf } from '../support/cluster.js';
import { clickWhenEnabled, openConsole } from '../support/console.js';

async function assertAccessible(page: Page, label: string): Promise<void> {
  if ((await page.evaluate('typeof axe')) === 'undefined') await page.evaluate(axe.source);
  for (const colorScheme of ['light', 'dark'] as const) {
    // Animated messages fade out, and have no contrast at that moment.
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    const found = await page.evaluate(`axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) =>
      violations.flatMap(({ id, nodes }) => nodes.map(node => [id, node.html, node.failureSummary].join(' '))))`);
    assert.deepEqual(found, [], `${label}, ${colorScheme}`);
  }
}

test('axe-core finds no violation in any view, dialog or error page', async t => {
  const { cluster, lab } = await startTestLab(t, STABLE_ELECTIONS);
  const client = cluster.client();
  const lease = await client.leaseGrant({ ttlSeconds: 3_600 });
  for (const value of ['{"a":1}', '{"a":2}']) await client.put('config/flags', value, { lease });
  await client.watch('config/flags').created;
  const opened = await openConsole(t, new URL(lab.url).origin);
  if (opened === undefined) return;
  const { page, waitForHeadline, show } = opened;
  const button = (name: string | RegExp) => page.getByRole('button', { name }).first();
  const check = async (route: string, text: string | RegExp): Promise<void> => {
    await show(route);
    await page.getByText(text).first().waitFor();
    await assertAccessible(page, `${route}: ${text}`);
  };

  await check('', 'Missing or invalid token');
  await page.goto(lab.url);
  await check('', 'The cluster tolerates');
  await button(/^Kill /).click();
  await check('', /^Kill m\d\?$/);
  await button('Cancel').click();
  await check('log', 'config/flags');
  await check('keys?new=', 'config/');
  await check('keys?prefix=config/&key=config/flags', 'Compare with');
  await button('Delete').click();
  await assertAccessible(page, 'the dialog in the Keys view');
  await button('Cancel').click();
  await button('Edit').click();
  await assertAccessible(page, 'the editor');
  await check('keys?search=flags', '1 match');
  await check('keys?export=', 'Download');
  await show('keys?import=');
  await page
    .locator('[type=file]')
    .setInputFiles({ name: 'a.yaml', mimeType: 'text/yaml', buffer: Buffer.from('a: 1') });
  await check('keys?import=', 'Apply 1 change');
  await check('watches', 'Remaining TTL');

  await check('requests', 'Waiting for requests');
  const worker = await cluster.proxy('worker-1');
  cluster.inject({ error: 'timeout' });
  await assert.rejects(worker.client().put('config/flags', ''));
  await check('requests', 'request timed out');
  worker.cut();
  cluster.inject({ key: 'held', hold: true });
  const held = client.put('held', '');
  await show('');
  await button('New rule').click();
  await check('', 'Put held');
  await page.setViewportSize({ width: 390, height: 800 });
  assert.ok(Number(await page.evaluate('document.documentElement.scrollWidth')) <= 390, 'proxies and rules fit');
  await page.setViewportSize({ width: 1280, height: 720 });
  cluster.heal();
  await held;

  await show('');
  await clickWhenEnabled(button('Start the guided scenario'));
  await clickWhenEnabled(
    page.getByRole('region', { name: 'Guided scenario' }).getByRole('button', { name: /^Isolate/ }),
  );
  await button('Heal the partition').waitFor();
  await page.getByText('Disk faults', { exact: true }).click();
  await assertAccessible(page, 'the scenario');
  await check('metrics', 'Mean write latency by stage');
  await button('Abandon').click();
  await button('Generate load').waitFor();

  for (const member of cluster.members) member.disk({ full: true });
  await show('');
  await waitForHeadline('unavailable', /are full/);
  await button('Generate load').click();
  await check('', /^kvorum lab load: /);
  await page.setViewportSize({ width: 390, height: 800 });
  await check('log', 'Show the cluster');
  await lab.close();
  await check('', 'The server has stopped');
});

test('no two members or link labels overlap in a cluster of seven, and axe-core finds no violation', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 7 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page } = opened;
  cluster.partition([followerOf(cluster)]);
  for (const { name } of cluster.members) {
    await page.getByRole('button', { name: new RegExp(`^${name}, `) }).click();
    await page
      .getByRole('button', { name: new RegExp(`^Link between (${name} and|m\\d and ${name})`) })
      .nth(5)
      .waitFor();
    const overlaps = await page.evaluate(`(() => {
      const buttons = [...document.querySelectorAll('.ring button')];
      // Every button is a horizontal line segment, widened by half of its height.
      const overlap = (a, b) => {
        const radii = (a.height + b.height) / 2;
        const gap = Math.max(0, Math.max(a.left - b.right, b.left - a.right) + radii);
        return Math.hypot(gap, (a.top + a.bottom - b.top - b.bottom) / 2) < radii;
      };
      const boxes = buttons.map(button => button.getBoundingClientRect());
      return buttons
        .filter((_, at) => boxes.some((box, other) => other !== at && overlap(box, boxes[at])))
        .map(button => button.ariaLabel);
    })()`);
    assert.deepEqual(overlaps, [], name);
  }
  await assertAccessible(page, 'seven members');
});
