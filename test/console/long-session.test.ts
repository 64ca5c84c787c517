/** The console with authentication enabled: every view follows the one session of the page. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { signingKeys } from '../auth/signing-keys.js';
import { startTestCluster } from '../support/cluster.js';
import { openConsole } from '../support/console.js';
import { temporaryDirectory } from '../support/directory.js';
import { reservePortOf } from '../support/ports.js';
import { enableAuthWithReader } from '../support/users.js';
import { eventually } from '../support/wait.js';

const OPTIONS = { members: 1, lab: true, bcryptCost: 4 };

async function openWithUsers(t: TestContext, options: ClusterOptions = {}) {
  const cluster = await startTestCluster(t, { ...OPTIONS, ...options });
  const client = cluster.client();
  for (const folder of ['public', 'private']) {
    await client.put(`${folder}/a`, `${folder} value`, { lease: await client.leaseGrant({ ttlSeconds: 600 }) });
  }
  await enableAuthWithReader(client);
  const opened = await openConsole(t, cluster.consoleUrl as string);
  if (opened === undefined) return undefined;
  const { page } = opened;
  return {
    ...opened,
    cluster,
    client,
    waitForForm: (what = 'keys') => page.getByRole('heading', { name: `Log in to see ${what}` }).waitFor(),
    /** Whether the page has a text, even in a hidden element. */
    contains: async (text: string) => (await page.content()).includes(text),
  };
}

test('the views with keys require a login, which ends with a reload or a logout', async t => {
  const opened = await openWithUsers(t);
  if (opened === undefined) return;
  const { page, show, logIn, waitForForm, contains } = opened;
  const views = { requests: 'requests', watches: 'watches and leases', log: 'the log', keys: 'keys' };
  for (const [route, what] of Object.entries(views)) {
    await show(route);
    await waitForForm(what);
  }
  await logIn('root', 'wrong');
  await page.getByText('authentication failed').waitFor();
  await logIn('root', 'secret');
  await page.getByRole('link', { name: 'private/ 1 key' }).waitFor();
  await show('log');
  await page.getByText('private/a = private value').waitFor();
  await page.reload();
  await waitForForm('the log');
  await logIn('root', 'secret');
  await page.getByRole('searchbox', { name: 'Filter' }).fill('PUT private/');
  await page.getByText(/ 1 of \d+ entries match\.$/).waitFor();
  assert.equal(await contains('public/a'), false);
  await page.getByRole('button', { name: 'Log out root' }).click();
  await waitForForm('the log');
  assert.equal(await contains('private'), false);
});

test('a user with partial permissions sees its own keys, watches, leases and changes, and no others', async t => {
  const opened = await openWithUsers(t);
  if (opened === undefined) return;
  const { page, client, show, logIn, contains } = opened;
  for (const prefix of ['public/', 'private/']) await client.watch({ prefix }).created;
  await show('keys');
  await logIn('root', 'secret');
  await page.getByRole('link', { name: 'private/ 1 key' }).waitFor();
  await show('requests');
  await page.getByText('Waiting for requests').waitFor();
  await client.put('private/b', '1');
  await page.getByText('private/b').waitFor();
  await page.getByRole('button', { name: 'Log out root' }).click();
  await logIn('reader', 'secret');
  await page.getByText('reader may read only “public/…”').waitFor();
  assert.equal(await contains('private'), false);
  await show('keys');
  await page.getByRole('heading', { name: 'Keys' }).waitFor();
  assert.equal(await contains('private'), false);
  await page.getByRole('link', { name: 'public/ 1 key' }).waitFor();

  await show('watches');
  for (const name of ['1 watch', '1 lease']) await page.getByRole('heading', { name }).waitFor();
  const change = page.getByRole('region', { name: 'Changes' }).getByText('public/b').first();
  // The feed shows only what is written after its watch has started.
  await eventually(async () => {
    for (const key of ['private/b', 'public/b']) await client.put(key, '1');
    return await change.isVisible();
  });
  assert.equal(await contains('private'), false);
  await page.getByRole('button', { name: /^Revoke lease/ }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click();
  await page.getByRole('alert').getByText('permission denied').waitFor();
  assert.notEqual(await client.get('public/a'), undefined);

  await show('log');
  await page.getByRole('heading', { name: 'No permission to see the log' }).waitFor();
  assert.equal(await page.getByRole('alert').count(), 0, 'the error of Revoke stays in its view');
});

for (const kind of ['simple', 'signed']) {
  test(`with a ${kind} token, the page follows a new password, a revoked role and auth disable`, async t => {
    const keys = await signingKeys();
    t.after(keys.remove);
    const opened = await openWithUsers(t, kind === 'signed' ? { authToken: keys.authToken } : {});
    if (opened === undefined) return;
    const { page, client, show, logIn, waitForForm, contains } = opened;
    const value = page.locator('pre', { hasText: 'public value' });
    await show('keys?prefix=public/&key=public/a');
    await logIn('reader', 'secret');
    await value.waitFor();

    await client.user.changePassword('reader', 'new');
    await waitForForm();
    assert.equal(await contains('public value'), false);
    await logIn('reader', 'new');
    await value.waitFor();

    await client.user.revokeRole('reader', 'public');
    await value.waitFor({ state: 'detached' });
    assert.equal(await contains('public value'), false);
    if (kind === 'signed') await logIn('reader', 'new');
    await page.getByText('reader may not read any key').waitFor();

    await page.getByRole('button', { name: 'Log out reader' }).click();
    await show('watches');
    await waitForForm('watches and leases');
    await client.auth.disable();
    await page.getByText('No changes yet').waitFor();
    assert.equal(await contains('Log in'), false);
  });
}

test('a logout while the server is away hides the values, and the same user can log in after a restart', async t => {
  const options = { dataDir: temporaryDirectory(t) };
  const opened = await openWithUsers(t, options);
  if (opened === undefined) return;
  const { page, cluster, show, logIn, waitForForm, waitForHeadline, contains } = opened;
  await reservePortOf(t, cluster.consoleUrl as string);
  const value = page.locator('pre', { hasText: 'private value' });
  await show('keys?key=private/a');
  await logIn('root', 'secret');
  await value.waitFor();

  await cluster.close();
  const restarted = await startTestCluster(t, { ...OPTIONS, ...options });
  await waitForForm();
  await logIn('root', 'secret');
  await value.waitFor();

  await restarted.close();
  await waitForHeadline('degraded', /^Reconnecting/);
  await page.getByRole('button', { name: 'Log out root' }).click();
  await value.waitFor({ state: 'detached' });
  assert.equal(await contains('private value'), false);
});

test('a draft outlives an expired token and a restart, and the page asks before it discards one', async t => {
  const options = { dataDir: temporaryDirectory(t) };
  const opened = await openWithUsers(t, options);
  if (opened === undefined) return;
  const { page, cluster, show, logIn, waitForForm, contains } = opened;
  await reservePortOf(t, cluster.consoleUrl as string);
  const field = page.getByRole('textbox', { name: 'Value of public/a' });
  const answer = (name: string) => page.getByRole('dialog').getByRole('button', { name }).click();
  const edit = async (text: string): Promise<void> => {
    await page.getByRole('button', { name: 'Edit' }).click();
    await field.fill(text);
  };
  await show('keys?key=public/a');
  await logIn('root', 'secret');
  await edit('first draft');
  await page.getByRole('button', { name: 'Log out root' }).click();
  await answer('Cancel');
  await cluster.incident('expire-tokens');
  await waitForForm();
  await logIn('root', 'secret');
  assert.equal(await field.inputValue(), 'first draft');

  await cluster.close();
  const restarted = await startTestCluster(t, { ...OPTIONS, ...options });
  await waitForForm();
  await logIn('root', 'secret');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.locator('pre', { hasText: 'first draft' }).waitFor();

  await edit('second draft');
  await restarted.incident('expire-tokens');
  await waitForForm();
  await logIn('reader', 'secret');
  await answer('Log in');
  await page.locator('pre', { hasText: 'first draft' }).waitFor();
  assert.equal(await field.count(), 0);
  await show('');
  await page.getByRole('heading', { name: 'Recorded test' }).waitFor();
  assert.equal(await contains('first draft'), false, 'the recording has no write of the previous user');
});
