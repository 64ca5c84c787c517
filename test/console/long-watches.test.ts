/** The view of watches and leases in a browser. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { startTestCluster } from '../support/cluster.js';
import { openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

const OPTIONS = { members: 1, lab: true };

test("the list of watches shows the lag behind a cut proxy and a future start, and not the console's watch", async t => {
  const cluster = await startTestCluster(t, OPTIONS);
  const opened = await openConsole(t, cluster.consoleUrl as string);
  if (opened === undefined) return;
  const { page, show, complaints } = opened;
  const client = cluster.client();
  const proxy = await cluster.proxy('app');
  await proxy.client().watch('counter').created;
  await client.watch('later', { startRevision: 5_000 }).created;
  await show('watches');
  await eventually(async () => {
    await client.put('first', '1');
    return await page.getByRole('region', { name: 'Changes' }).getByText('first').count();
  });
  proxy.cut();
  for (let at = 0; at < 100; at += 1) await client.put('counter', `${at}`);
  const cells = page.getByRole('region', { name: 'List of watches' }).getByRole('cell');
  const rows = [
    ['counter', 'app', 'm1', 'at creation', '100 revisions'],
    ['later', 'this process', 'm1', '5,000, not reached yet', 'none'],
  ];
  await eventually(
    () => cells.allTextContents(),
    texts => isDeepStrictEqual(texts, rows.flat()),
  );
  await page.getByRole('heading', { name: '2 watches' }).waitFor();
  assert.deepEqual(complaints, []);
});

test('a lease shows its keys, also binary and long ones, with its TTL and Revoke in view', async t => {
  const cluster = await startTestCluster(t, OPTIONS);
  const opened = await openConsole(t, cluster.consoleUrl as string);
  if (opened === undefined) return;
  const { page, show } = opened;
  const client = cluster.client();
  const lease = await client.leaseGrant({ ttlSeconds: 600 });
  const long = `a/${'x'.repeat(149)}`;
  await client.watch(long).created;
  for (const key of [long, new Uint8Array([0x62, 0xff]), ...'cdefgh']) await client.put(key, 'value', { lease });
  await page.setViewportSize({ width: 1_280, height: 900 });
  await show('watches');
  const leases = page.getByRole('region', { name: 'List of leases' });
  await leases.getByText('Showing 5 of 8').waitFor();
  await leases.getByRole('button', { name: 'Show more' }).click();
  await leases.getByRole('link', { name: 'h', exact: true }).waitFor();
  assert.deepEqual(await leases.getByRole('link').allTextContents(), [long, ...'cdefgh', '"b\\xff"']);
  const overflows = await page.evaluate(
    `[...document.querySelectorAll('.wide')].map(e => e.scrollWidth > e.clientWidth)`,
  );
  assert.deepEqual(overflows, [false, false]);
  await leases.getByRole('button', { name: /^Revoke/ }).click();
  await page
    .getByRole('dialog')
    .getByText(/^This deletes 8 keys: a\/x+…, c, d, e, f and 3 more\.$/)
    .waitFor();
  await page.getByRole('button', { name: 'Cancel' }).click();
  await leases.getByRole('link', { name: '"b\\xff"' }).click();
  await page.locator('pre', { hasText: 'value' }).waitFor();
});
