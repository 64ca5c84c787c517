/** The console's headline for each fault, its confirmations, and its counts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestLab } from '../lab/lab-fixture.js';
import { openConsole } from '../support/console.js';

test('the headline reports a killed member, a paused majority, a partition and disk faults', async t => {
  const { cluster, lab } = await startTestLab(t);
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints, waitForHeadline, show } = opened;
  const [m1, m2, m3] = ['m1', 'm2', 'm3'].map(name => cluster.member(name));
  assert.ok(m1 && m2 && m3);
  await waitForHeadline('healthy', /^m\d leads term \d+ /);

  await page.getByRole('button', { name: /^m3, / }).click();
  const dialog = page.getByRole('dialog', { name: 'Kill m3?' });
  await page.getByRole('button', { name: /^Kill / }).click();
  await dialog.getByRole('button', { name: 'Cancel' }).click();
  await page.getByRole('button', { name: /^Kill / }).click();
  await dialog.waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('button', { name: /^Kill / }).click();
  assert.equal(m3.running, true, 'the action waits for the confirmation');
  await dialog.getByRole('button', { name: 'Kill' }).click();
  await waitForHeadline('degraded', /but m3 is down/);
  await m3.start();

  await Promise.all([m2.pause(), m3.pause()]);
  await waitForHeadline('unavailable', /^No quorum.* m2 and m3 are paused/);
  await show('keys');
  await page
    .getByRole('status')
    .getByText(/^No quorum/)
    .waitFor();
  await show('');
  m2.resume();
  m3.resume();

  cluster.partition([m1]);
  await waitForHeadline('degraded', /but m1 is disconnected/);
  cluster.heal();
  m2.disk({ delayMs: 1 });
  await waitForHeadline('degraded', /the disk of m2 is slowed by 1 ms/i);
  for (const member of cluster.members) member.disk({ full: true });
  await waitForHeadline('unavailable', /^Writes are rejected: the disks of m1, m2 and m3 are full/);
  for (const member of cluster.members) member.disk({});
  await waitForHeadline('healthy');
  assert.deepEqual(complaints, []);
});

test('the console counts leases and watches beyond one page, and its headline reports an alarm', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1, quotaBackendBytes: 1 << 20 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, waitForHeadline, show } = opened;
  const client = cluster.client();
  await Promise.all(Array.from({ length: 150 }, () => client.leaseGrant({ ttlSeconds: 3_600 })));
  await Promise.all(Array.from({ length: 120 }, (_, at) => client.watch(`key${at}`).created));
  await show('watches');
  // The view's own feed of changes is a watch too.
  await page.getByRole('heading', { name: '121 watches' }).waitFor();
  await page.getByRole('heading', { name: '150 leases' }).waitFor();
  const leases = page.getByRole('region', { name: 'Leases', exact: true });
  await leases.getByRole('button', { name: 'Show more' }).click();
  await leases.locator('tbody tr').nth(149).waitFor();

  await show('');
  await assert.rejects(async () => {
    for (;;) await client.put('large', 'x'.repeat(300_000));
  }, /database space exceeded/);
  await waitForHeadline('unavailable', /^Writes are rejected: the NOSPACE alarm is active/);
});
