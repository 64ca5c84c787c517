/** The console loses no change that its user has not seen, and hides no failure. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import type { Locator } from 'playwright-core';
import { createDeferred } from '../../src/runtime/deferred.js';
import { startTestLab } from '../lab/lab-fixture.js';
import { requestLab } from '../lab/lab-request.js';
import { followerOf } from '../support/cluster.js';
import { openConsole } from '../support/console.js';
import { enableAuthWithReader } from '../support/users.js';
import { eventually } from '../support/wait.js';

async function open(t: TestContext, options: ClusterOptions = {}) {
  const started = await startTestLab(t, { members: 1, bcryptCost: 4, ...options });
  const opened = await openConsole(t, started.lab.url);
  if (opened === undefined) return undefined;
  const { page, show } = opened;
  const client = started.cluster.client();
  const button = (name: string | RegExp) => page.getByRole('button', { name, exact: true });
  return {
    ...started,
    ...opened,
    client,
    button,
    dialog: page.getByRole('dialog'),
    read: async (key: string) => (await client.get(key))?.value,
    async edit(key: string, text: string): Promise<void> {
      await show(`keys?key=${key}`);
      await page
        .getByRole('region', { name: `Key ${key}`, exact: true })
        .getByRole('button', { name: 'Edit' })
        .click();
      await page.getByRole('textbox', { name: /^Value/ }).fill(text);
    },
    chooseFile: (contents: string) =>
      page
        .locator('[type=file]')
        .setInputFiles({ name: 'dev.yaml', mimeType: 'text/plain', buffer: Buffer.from(contents) }),
  };
}

/** Clicks a button at once, without Playwright's wait until it is enabled. */
const clickAtOnce = (button: Locator): Promise<void> => button.dispatchEvent('click');

test('a confirming button ignores the second click of a double click', async t => {
  const opened = await open(t);
  if (opened === undefined) return;
  const { page, show, cluster, client, button, dialog, edit, read, chooseFile } = opened;
  const posts: string[] = [];
  page.on('request', request => request.method() === 'POST' && posts.push(new URL(request.url()).pathname));
  // While the timers are held, the second click comes within the time of a double click on any machine.
  await page.addInitScript(`{
    const original = setTimeout;
    window.setTimeout = (callback, ms) => original(function run() {
      if (window.holdsTimers && ms > 0) original(run, 10);
      else callback();
    }, ms);
  }`);
  await page.reload();
  const whileTimersAreHeld = async (first: Locator, second: Locator): Promise<void> => {
    await first.click({ trial: true });
    await page.evaluate('window.holdsTimers = true');
    await first.click();
    await clickAtOnce(second);
    await page.evaluate('window.holdsTimers = false');
    await second.click({ trial: true });
  };

  await whileTimersAreHeld(button(/^Kill kvorum/), dialog.getByRole('button', { name: 'Kill' }));
  await button('Cancel').click();
  assert.deepEqual([posts, cluster.members[0]?.running], [[], true]);

  await client.put('a', 'old');
  await edit('a', 'mine');
  const seen = await client.put('a', 'seen');
  await button('Save').click();
  await button(`Save over revision ${seen.revision}`).waitFor();
  const unseen = await client.put('a', 'unseen');
  await whileTimersAreHeld(
    button(`Save over revision ${seen.revision}`),
    button(`Save over revision ${unseen.revision}`),
  );
  assert.equal(await read('a'), 'unseen');

  await show('keys?import=');
  await chooseFile('a: file');
  await button('Apply 1 change').waitFor();
  await client.put('a', 'newer');
  await button('Apply 1 change').click();
  await whileTimersAreHeld(button('Compare again'), button('Apply 1 change'));
  assert.equal(await read('a'), 'newer');
});

test('a save and a deletion notice another value at the same revision after a restore', async t => {
  const opened = await open(t);
  if (opened === undefined) return;
  const { page, show, cluster, client, button, dialog, edit, read } = opened;
  const putTwice = async (key: string, seen: string, between: () => Promise<unknown>): Promise<void> => {
    const checkpoint = await cluster.checkpoint();
    const { revision } = await client.put(key, seen);
    await between();
    await checkpoint.restore();
    assert.equal((await client.put(key, 'unseen')).revision, revision);
  };
  // The second value does not fit into one request together with its replacement.
  for (const [key, seen] of [
    ['small', 'seen'],
    ['large', `${'x'.repeat(99)}\n`.repeat(12_000)],
  ] as const) {
    await putTwice(key, seen, () => edit(key, 'mine'));
    await button('Save').click();
    await page.getByRole('region', { name: 'Stored value' }).getByText('unseen').waitFor();
    assert.equal(await read(key), 'unseen');
    await button(/^Save over/).click();
    await eventually(
      () => read(key),
      value => value === 'mine',
    );
  }
  for (const [route, name, shown] of [
    ['keys?key=folder/a', 'Delete', page.locator('pre')],
    ['keys?prefix=folder/', 'Delete folder', page.locator('.preview')],
  ] as const) {
    await putTwice('folder/a', 'seen', async () => {
      await show(route);
      await shown.getByText('seen', { exact: true }).waitFor();
      await button(name).click();
      await dialog.waitFor();
    });
    await shown.getByText('unseen').waitFor();
    await dialog.getByRole('button', { name: 'Delete' }).click();
    await page.getByRole('alert').getByText('Not deleted').waitFor();
    assert.equal(await read('folder/a'), 'unseen');
  }
});

test('the dialogs name the checkpoints and leased keys that are lost, and a rule keeps its closed proxy', async t => {
  const opened = await open(t, { members: 3 });
  if (opened === undefined) return;
  const { page, cluster, lab, client, button, dialog } = opened;
  const answer = (text: RegExp, name: string) => dialog.filter({ hasText: text }).getByRole('button', { name }).click();
  for (const [ttlSeconds, keys] of [
    [500, 'ab'],
    [5_000, 'c'],
  ] as const) {
    const lease = await client.leaseGrant({ ttlSeconds });
    for (const key of keys) await client.put(key, '', { lease });
  }
  await page.getByLabel('Time to advance').selectOption('600');
  await button(/^Advance the clock/).click();
  await answer(/may delete 2 keys of 1 lease: a and b\./, 'Cancel');
  await page.getByLabel('Incident').selectOption('lose-leases');
  await button(/^Cause an incident/).click();
  await answer(/deletes 3 keys of 2 leases/, 'Cancel');

  const proxy = await cluster.proxy('app');
  await button('New rule').click();
  await page.getByRole('group', { name: 'New rule' }).getByLabel('Proxy').selectOption('app');
  await proxy.close();
  await page.getByRole('option', { name: 'app (closed)', selected: true }).waitFor({ state: 'attached' });
  assert.equal(await button(/^Add the rule.* --proxy app/).isDisabled(), true);

  await requestLab(lab.variable, '/lab/checkpoint', { post: {} });
  const { name } = followerOf(cluster);
  await button(new RegExp(`^${name}\\b`)).click();
  await cluster.member(name).kill();
  await button(/^Remove kvorum/).click();
  await answer(/Checkpoint c1 can then no longer be restored\./, 'Remove');
  await page.getByText(`cannot be restored: member ${name} was removed`).waitFor();
  assert.equal(await button(/^Restore the checkpoint/).isDisabled(), true);
  assert.equal((await requestLab(lab.variable, '/lab/restore', { post: {} })).status, 409);
  await page.getByLabel('Incident').selectOption('restore-backup');
  await button(/^Cause an incident/).click();
  await answer(/It will fail, because its checkpoint cannot be restored/, 'Cancel');
});

test('an import reports its failure in any view, and the export and the preview say what it will refuse', async t => {
  const opened = await open(t);
  if (opened === undefined) return;
  const { page, show, client, button, chooseFile } = opened;
  await show('keys?import=');
  await chooseFile(`a: ${'x'.repeat(1_600_000)}`);
  await page
    .getByRole('alert')
    .getByText(/exceed the server's limit/)
    .waitFor();

  await chooseFile('a: file');
  await button('Apply 1 change').waitFor();
  const released = createDeferred();
  await page.route(/\/lab\/import.*plan=/, route => released.promise.then(() => route.continue()));
  await button('Apply 1 change').click();
  await show('metrics');
  await page.getByRole('figure').first().waitFor();
  await client.put('a', 'theirs');
  released.resolve();
  const notice = page.getByText('dev.yaml: nothing was imported');
  await notice.waitFor();
  await show('keys?export=');
  await button('Download').waitFor();
  await button('Dismiss').click();
  await notice.waitFor({ state: 'detached' });

  for (const key of 'bcdef') await client.put(key, 'x'.repeat(1_000_000));
  await button('Download').click();
  await page.getByText(/^Exported 6 keys.* The console cannot import it, because the file exceeds 4 MiB/).waitFor();
});

test('when authentication is enabled, the dialog closes and the recording loses its keys and values', async t => {
  const opened = await open(t);
  if (opened === undefined) return;
  const { page, show, lab, client, button, dialog, edit } = opened;
  await client.put('a', 'old');
  await edit('a', 'private value');
  await button('Save').click();
  await page.locator('pre').getByText('private value').waitFor();
  await requestLab(lab.variable, '/lab/inject', { post: { prefix: 'private/', delayMs: 1 } });
  await show('');
  const recorded = page.getByRole('list', { name: 'Recorded actions' });
  await recorded.filter({ hasText: /private value.*private\// }).waitFor();
  await show('keys?key=a');
  await button('Delete').click();
  await dialog.waitFor();

  await enableAuthWithReader(client);
  await page.getByRole('heading', { name: 'Log in to see keys' }).waitFor();
  assert.equal(await dialog.count(), 0);
  await show('');
  await recorded.getByText('--prefix HIDDEN').waitFor();
  assert.doesNotMatch(await page.content(), /private/);
});
