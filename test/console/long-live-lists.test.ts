/** The console's live lists and charts say what they lack. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { connect } from 'kvorum';
import type { Locator } from 'playwright-core';
import { createDeferred } from '../../src/runtime/deferred.js';
import { startTestLab } from '../lab/lab-fixture.js';
import { requestLab } from '../lab/lab-request.js';
import { openConsole, setHidden } from '../support/console.js';
import { temporaryDirectory } from '../support/directory.js';
import { eventually } from '../support/wait.js';

const waitForTexts = (locator: Locator, expected: readonly string[]) =>
  eventually(
    () => locator.allTextContents(),
    texts => isDeepStrictEqual(texts, expected),
  );

test('"Failures only" records in a hidden tab for 15 minutes, and a filter hides rows without losing them', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  const client = cluster.client();
  const keys = page.locator('.keys-cell');
  await page.clock.install();
  await show('requests');
  await page.getByText('Waiting for requests').waitFor();
  for (const key of ['jobs/1', 'other']) await client.put(key, '');
  await waitForTexts(keys, ['other', 'jobs/1']);
  await page.getByLabel('Key prefix').fill('jobs/');
  await waitForTexts(keys, ['jobs/1']);
  await page.getByLabel('Key prefix').fill('');
  await waitForTexts(keys, ['other', 'jobs/1']);

  const proxy = await cluster.proxy('app');
  using remote = connect({ endpoints: proxy.endpoints });
  await remote.watch('watched').created;
  await page.getByLabel('Failures only').check();
  await page.getByText('Waiting for a request to fail').waitFor();
  await setHidden(page, true);
  await page.clock.fastForward('10:00');
  proxy.reset();
  await page.getByRole('row').filter({ hasText: 'Watchwatchedkvorum: connection reset by proxy app' }).waitFor();
  await page.clock.fastForward('05:00');
  await page.locator('tbody tr:first-child', { hasText: 'requests may be missing' }).waitFor({ state: 'attached' });
  await setHidden(page, false);
  await page.getByLabel('Failures only').uncheck();
  await eventually(
    () => keys.allTextContents(),
    texts => isDeepStrictEqual(texts.slice(-3), ['watched', 'other', 'jobs/1']),
  );
});

test('the live changes continue in a hidden tab, mark their gaps, and keep their rows for another prefix', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  const client = cluster.client();
  const feed = page.getByRole('region', { name: 'Changes', includeHidden: true });
  const [newest, rows] = [feed.locator('tr').first(), feed.locator('tr')];
  await page.clock.install();
  await show('watches');
  await eventually(async () => {
    await client.put('a', 'value');
    return await rows.count();
  });
  await setHidden(page, true);
  await page.clock.fastForward('10:00');
  await client.put('b', 'value');
  await client.delete('b');
  await newest.filter({ hasText: 'bdeleted' }).waitFor({ state: 'attached' });
  await page.clock.fastForward('05:00');
  await newest.filter({ hasText: 'changes may be missing' }).waitFor({ state: 'attached' });
  await setHidden(page, false);
  await page.getByLabel('Prefix to watch').fill('b');
  await waitForTexts(feed.locator('.names'), ['b', 'b']);
  await page.getByLabel('Prefix to watch').fill('');
  await feed.locator('.names').getByText('a').first().waitFor();
});

test('the key list shows no rows or count of the previous query while it loads, or next to an error', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  await cluster.client().put('first', '');
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  const list = page.getByRole('region', { name: 'Keys' });
  await show('keys');
  await list.getByText('1 key').waitFor();
  const released = createDeferred();
  const error = { code: 'permission', message: 'permission denied' };
  await page.route(/\/lab\/keys\?prefix=x/, route =>
    released.promise.then(() => route.fulfill({ status: 403, json: { error } })),
  );
  await page.getByLabel('Prefix', { exact: true }).fill('x');
  for (const text of ['Loading', error.message]) {
    await list.getByText(text).waitFor();
    assert.doesNotMatch((await list.textContent()) ?? '', /first|1 key/);
    released.resolve();
  }
});

test('the Metrics view has clock times and every event, and can be paused; no drop-down cuts its text', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  await page.setViewportSize({ width: 1_280, height: 900 });
  const openProxy = (name: string) => requestLab(lab.variable, '/lab/proxy', { post: { name } });
  await opened.readHeadline();
  for (const name of 'abcdef') await openProxy(name);
  await page.getByLabel('Delay of proxy a').waitFor();
  const cut = await page.evaluate(`[...document.querySelectorAll('select')].filter(select => {
    const width = select.offsetWidth;
    Object.assign(select.style, { maxWidth: 'none', flex: 'none' });
    return select.offsetWidth > width;
  }).map(select => select.ariaLabel)`);
  assert.deepEqual(cut, []);

  await show('metrics');
  const events = page.getByRole('list', { name: 'Events' }).getByRole('listitem');
  await events
    .nth(5)
    .filter({ hasText: /^\d\d:\d\d:\d\d proxy f$/ })
    .waitFor();
  await page.getByRole('button', { name: 'Pause' }).click();
  const chart = page.getByRole('figure', { name: 'Writes', exact: true });
  await page.getByText(/^The charts are paused at \d\d:/).waitFor();
  const times = await chart.locator('.times').textContent();
  assert.match(times ?? '', /^(\d\d:\d\d:\d\d){2}$/);
  await openProxy('later');
  // The headline follows the samples that the charts leave out.
  await eventually(async () => {
    await cluster.client().put('key', '');
    return !(await page.getByText('No writes.').isVisible());
  });
  assert.deepEqual([await chart.locator('.times').textContent(), await events.count()], [times, 6]);
  await chart.locator('.area').hover();
  await chart.getByText(/^values at \d\d:/).waitFor();
  await page.getByRole('button', { name: 'Follow' }).click();
  await events.filter({ hasText: 'proxy later' }).waitFor();
});

test('"Older entries" ends at the oldest entry that can be shown, and says why', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1, dataDir: temporaryDirectory(t) });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  const older = page.getByRole('button', { name: 'Older entries' });
  await show('log');
  await page.getByText('The log begins here.').waitFor();
  // Each start begins a term, and the lab lists only the last 16.
  for (let count = 0; count < 17; count += 1) {
    await cluster.members[0]?.stop();
    await cluster.members[0]?.start();
    await Promise.all([...'ab'].map(key => cluster.client().put(key, '')));
  }
  await page.locator('.revision', { hasText: 'revision 35' }).waitFor();
  await older.click();
  await page.getByText('Older entries cannot be shown').waitFor();
  assert.deepEqual([await older.isDisabled(), (await page.locator('tbody tr').count()) > 0], [true, true]);
});
