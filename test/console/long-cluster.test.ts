/** The Cluster view in a real browser against a real cluster: status, actions and their recording, and the headline. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { connect } from '../../src/client/index.js';
import { startCluster } from '../../src/index.js';
import { openLab } from '../../src/lab/server.js';
import { STABLE_ELECTIONS, startTestLab } from '../lab/lab-fixture.js';
import { openBrowser, openPage } from '../support/browser.js';
import { leaderOf, waitUntilSettled, withTestDefaults } from '../support/cluster.js';
import { openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

const cluster = await startCluster(withTestDefaults(STABLE_ELECTIONS));
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

test('the Cluster view shows three members, and a new leader after the links of the old one are cut', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const { page, complaints } = await openPage(browser, lab.url);
  await waitUntilSettled(cluster);
  const old = leaderOf(cluster).name;
  await page.getByRole('heading', { name: new RegExp(`^${old} leads term \\d+$`) }).waitFor();
  assert.equal(await page.getByRole('button', { name: /^m\d, (leader|follower), term/ }).count(), 3);
  assert.equal(await page.getByRole('img', { name: /^m\d: .* committed/ }).count(), 3, 'one log per member');

  for (const other of ['m1', 'm2', 'm3'].filter(name => name !== old)) {
    const [from, to] = [old, other].sort();
    await page.getByRole('button', { name: new RegExp(`^Link between ${from} and ${to}, `) }).click();
    await page.getByRole('button', { name: `Cut kvorum lab cut ${from} ${to}` }).click();
    await page.getByRole('button', { name: `Link between ${from} and ${to}, cut` }).waitFor();
  }
  const heading = page.getByRole('heading', { level: 1, name: /leads term/ }).filter({ hasNotText: `${old} leads` });
  const [, next] = /^(m\d) leads/.exec((await heading.textContent()) ?? '') ?? [];
  assert.notEqual(next, undefined);
  assert.notEqual(next, old);
  await page.getByText(new RegExp(`^${next} leads term \\d+, [\\d.]+ s later$`)).waitFor();
  assert.equal((await page.getByText(/^kvorum lab cut m\d m\d$/).count()) >= 2, true, 'the actions are recorded');

  await page
    .getByRole('button', { name: /^Heal all links/ })
    .first()
    .click();
  await page.getByText('The cluster tolerates 1 member failure.').waitFor();
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.getByRole('button', { name: 'Copy the test' }).click();
  const copied = await eventually(
    () => page.evaluate<string>('navigator.clipboard.readText()'),
    text => text !== '',
  );
  assert.match(
    copied,
    new RegExp(`^assert_quorum --not ${old}\nkvorum lab move-leader ${next}\nkvorum lab heal$`, 'm'),
  );

  await page
    .getByRole('button', { name: /^m\d, follower, term/ })
    .first()
    .click();
  await page.getByRole('button', { name: /^Pause/ }).click();
  await page.getByRole('heading', { level: 1, name: /is paused/ }).waitFor();
  await page.getByRole('button', { name: /^Undo all faults/ }).click();
  await page.getByText('The cluster tolerates 1 member failure.').waitFor();
  assert.deepEqual(complaints, []);
});

test('the console works by keyboard, fits a narrow window and follows the system color scheme', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const { page, complaints } = await openPage(browser, lab.url);
  const link = page.getByRole('button', { name: /^Link between m1 and m2/ });
  await link.focus();
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: /^Cut / }).press('Enter');
  await page.getByRole('button', { name: 'Link between m1 and m2, cut' }).waitFor();
  await page.getByRole('button', { name: /^Reconnect /, disabled: false }).press('Enter');
  await page.getByRole('button', { name: /^Link between m1 and m2, (?!cut)/ }).waitFor();
  await page.getByRole('radio', { name: 'Shell' }).focus();
  await page.keyboard.press('ArrowRight');
  await page.getByText('cluster.heal();').first().waitFor();

  await page.setViewportSize({ width: 390, height: 800 });
  for (const name of ['Log', 'Keys', 'Watches and leases', 'Requests', 'Metrics', 'Cluster']) {
    await page.getByRole('link', { name, exact: true }).click();
    await page.locator('nav a[aria-current=page]', { hasText: name }).waitFor();
    await page.getByRole('heading', { level: 1 }).waitFor();
    assert.ok(Number(await page.evaluate('document.documentElement.scrollWidth')) <= 390, `${name} fits`);
  }
  const background = (): Promise<unknown> => page.evaluate('getComputedStyle(document.body).backgroundColor');
  const light = await background();
  await page.emulateMedia({ colorScheme: 'dark' });
  assert.notEqual(await background(), light);
  assert.deepEqual(complaints, []);
});

test('the headline reports a killed member, a paused majority, a partition and disk faults', async t => {
  const { cluster, lab } = await startTestLab(t, STABLE_ELECTIONS);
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
  // The view's own feed of changes does not count.
  await page.getByRole('heading', { name: '120 watches' }).waitFor();
  await page.getByRole('heading', { name: '150 leases' }).waitFor();
  const leases = page.getByRole('region', { name: 'Leases', exact: true });
  await leases.getByRole('button', { name: 'Show more' }).click();
  await leases.locator('tbody tr').nth(149).waitFor();

  await show('');
  const storage = page.getByRole('region', { name: 'Storage' });
  await storage.getByText(/^quota \d+%.*; never compacted/).waitFor();
  await page.getByRole('button', { name: 'Take a checkpoint' }).click();
  await storage.getByText(/^Checkpoint c1 at revision/).waitFor();
  await assert.rejects(async () => {
    for (let count = 0; count < 100; count++) await client.put('large', 'x'.repeat(300_000));
  }, /database space exceeded/);
  await waitForHeadline('unavailable', /^Writes are rejected: the NOSPACE alarm is active/);
  await page.getByText('Release checkpoint c1, then run kvorum reclaim to free space.').waitFor();
});

test('the console causes an incident, and shows its silent connections until the heal', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  await using own = await startCluster({ members: 1 });
  const ownLab = await openLab(own);
  t.after(() => ownLab.close());
  using client = connect({ endpoints: own.endpoints });
  await client.get('k');
  const { page } = await openPage(browser, ownLab.url);
  await page.getByLabel('Incident', { exact: true }).selectOption('silent-connections');
  await page.getByRole('button', { name: 'Cause an incident' }).click();
  await page.getByRole('button', { name: 'Cause', exact: true }).click();
  await page.getByText('silenced 1 connection with 0 watches').waitFor();
  const fault = page.getByText(/1 connection is silent/).first();
  await fault.waitFor();
  await page.getByRole('button', { name: 'Undo all faults' }).first().click();
  await fault.waitFor({ state: 'detached' });
});
