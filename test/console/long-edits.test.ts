/** The Keys view: the exact bytes of a save, its outcome, drafts, and the comparison of revisions. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { samplePod } from '../kubernetes/values/samples.js';
import { startTestLab } from '../lab/lab-fixture.js';
import { followersOf } from '../support/cluster.js';
import { openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

/** Starts a cluster and opens its console. Returns undefined if the test was skipped. */
async function openKeys(t: TestContext, options: ClusterOptions = {}) {
  const { cluster, lab } = await startTestLab(t, { members: 1, bcryptCost: 4, ...options });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return undefined;
  const { page, show } = opened;
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  const client = cluster.client();
  const field = page.getByRole('textbox', { name: /^Value/ });
  const click = (name: string | RegExp) => page.getByRole('button', { name, exact: true }).click();
  const openKey = async (key: string): Promise<void> => {
    await show(`keys?key=${key}`);
    await page.getByRole('region', { name: `Key ${key}`, exact: true }).waitFor();
  };
  return {
    ...opened,
    cluster,
    client,
    field,
    click,
    openKey,
    keyField: page.getByRole('textbox', { name: 'Key', exact: true }),
    read: async (key: string | Uint8Array) => (await client.get(key))?.value,
    outcome: (kind: string) => page.locator(`.outcome[data-kind=${kind}]`),
    async edit(key: string, value: string): Promise<void> {
      await client.put(key, value);
      await openKey(key);
      await click('Edit');
    },
    async press(...keys: string[]): Promise<void> {
      for (const key of keys) await field.press(key);
    },
    async paste(text: string): Promise<void> {
      await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
      await field.press('Control+V');
    },
    async save(button = 'Save'): Promise<void> {
      await click(button);
      await field.waitFor({ state: 'detached' });
    },
  };
}

test('Save changes only the bytes that the user has changed', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, field, edit, press, paste, save, read, complaints } = keys;
  const type = (text: string) => field.pressSequentially(text);
  const cases: readonly (readonly [stored: string, expected: string, change?: () => Promise<unknown>])[] = [
    ['host=a\r\nport=1\r\n', 'host=a\r\nport=1\r\n'],
    ['\ufeffa\r\nb\nc\rd\u00a0', '\ufeffa\r\nb\nc\rd\u00a0'],
    ['a\r\nb\r\n', 'ax\r\ny\r\nb\r\n', () => press('Control+Home', 'End', 'x', 'Enter', 'y')],
    ['a\r\nb\nc\r', 'xa\r\nb\nc\r', () => press('Control+Home', 'x')],
    [
      'a\r\nb\r\n',
      'c\rdxa\r\nb\r\n',
      () =>
        press('Control+Home')
          .then(() => paste('c\rd'))
          .then(() => press('x')),
    ],
    [
      'a\r\nb\r\n',
      'a\r\nb\r\n',
      () =>
        press('Control+A')
          .then(() => paste('c\nd'))
          .then(() => press('Control+Z')),
    ],
    ['a\r\nb\r\n', 'a\r\nb\r\n', () => press('Control+A', 'Control+X', 'Control+V')],
    // Windows adds carriage returns to the copied text.
    ['a\nb', 'a\nba\nb', () => press('Control+A', 'Control+C', 'Control+End').then(() => paste('a\r\nb'))],
    ['{}', '{\n  "a": 1\n}', () => field.fill('{\n  "a": 1\n}')],
    ['[1]', '[\n  2\n]', () => press('Control+A').then(() => type('[\n  2\n]'))],
    [
      '[1.0,12345678901234567890]',
      '[0,1.0,12345678901234567890]',
      () => press('Control+Home', 'End').then(() => type('\n  0,')),
    ],
    ['[1]', '[\n  1\n]', () => page.getByLabel('Save as compact JSON').uncheck()],
  ];
  for (const [at, [stored, expected, change]] of cases.entries()) {
    await edit(`k${at}`, stored);
    await change?.();
    await save();
    assert.equal(await read(`k${at}`), expected, `case ${at}`);
  }
  assert.deepEqual(complaints, []);
});

test('the Keys view says that the editor cannot represent a value, and offers no edit', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, client, openKey } = keys;
  for (const [key, value] of Object.entries({ nul: 'a\0b', mark: '¶\r' })) {
    await client.put(key, value);
    await openKey(key);
    await page.getByText('The editor cannot represent this value').waitFor();
    assert.equal(await page.getByRole('button', { name: 'Edit' }).count(), 0);
  }
});

test('New key stores pasted text exactly, and keeps the bytes of a folder that is not UTF-8', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, show, client, keyField, field, paste, save, read } = keys;
  for (const [at, text] of ['a\r\nb\r\n', '\ufeffa\r\nb\nc\r\0'].entries()) {
    await show('keys?new=');
    await keyField.fill(`k${at}`);
    await paste(text);
    await save();
    assert.equal(await read(`k${at}`), text);
  }

  await client.put(Buffer.from('\xff/a', 'latin1'), '');
  await page.getByRole('link', { name: '"\\xff/" 1 key' }).click();
  await page.getByRole('button', { name: 'Delete folder' }).waitFor();
  await page.getByRole('link', { name: 'New key' }).click();
  await keyField.waitFor();
  const prefix = page.getByRole('searchbox', { name: 'Prefix' });
  await prefix.press('End');
  await prefix.press('b');
  await keyField.press('End');
  await keyField.press('c');
  await paste('¶\r');
  await page.getByRole('alert').getByText('Not pasted').waitFor();
  await field.fill('inside');
  await save();
  assert.equal(await read(Buffer.from('\xff/bc', 'latin1')), 'inside');
});

test('a save without a quorum is in progress, then has an unknown outcome, and ends when it is committed', async t => {
  const keys = await openKeys(t, { members: 3 });
  if (keys === undefined) return;
  const { page, cluster, field, edit, click, outcome, read } = keys;
  await edit('a', 'old');
  await field.fill('new');
  for (const follower of followersOf(cluster)) await follower.pause();
  // The test does not wait for etcd's timeout, which is long in a cluster without elections.
  await page.route('**/v3/kv/txn', async route => {
    route.fetch().catch(() => undefined);
    await outcome('pending').getByText('Saving …').waitFor();
    await route.fulfill({ status: 503, json: { code: 14, message: 'etcdserver: request timed out' } });
  });
  await click('Save');
  await outcome('unknown').getByText('may or may not have been saved').waitFor();
  assert.equal(await field.inputValue(), 'new');
  for (const follower of followersOf(cluster)) await follower.resume();
  await page.getByRole('button', { name: 'version 2', pressed: true }).waitFor();
  await field.waitFor({ state: 'detached' });
  assert.equal(await read('a'), 'new');
});

test('every write whose response is lost has an unknown outcome, until the keys reveal it', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, show, client, keyField, field, click, openKey, outcome, read } = keys;
  const confirm = () => page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  /** Loses the response to a write, and sends the write to the server only after the page has reported that. */
  const loseResponse = async (start: () => Promise<unknown>): Promise<void> => {
    const isWrite = ({ pathname, searchParams }: URL) => pathname === '/v3/kv/txn' || searchParams.has('plan');
    await page.route(isWrite, route => route.abort(), { times: 1 });
    const [request] = await Promise.all([page.waitForRequest(each => isWrite(new URL(each.url()))), start()]);
    await outcome('unknown').waitFor();
    assert.ok((await page.request.fetch(request)).ok());
  };

  await show('keys?new=');
  await keyField.fill('app/a');
  await field.fill('1');
  await loseResponse(() => click('Save'));
  await page.getByRole('button', { name: 'created' }).waitFor();

  await loseResponse(() => click('Delete').then(confirm));
  await outcome('unknown').waitFor({ state: 'detached' });
  await page.getByText('Deleted at revision').waitFor();

  await client.put('app/b', '');
  await show('keys?prefix=app/');
  await loseResponse(() => click('Delete folder').then(confirm));
  await outcome('done').getByText('The folder has no keys').waitFor();

  await show('keys?import=');
  await page
    .locator('[type=file]')
    .setInputFiles({ name: 'a.yaml', mimeType: 'text/yaml', buffer: Buffer.from('c: 1') });
  await loseResponse(() => click('Apply 1 change'));
  await click('Compare again');
  await page.getByText('0 new, 0 changed, 0 deleted, 1 unchanged').waitFor();

  await openKey('c');
  await click('Edit');
  await field.fill('2');
  await page.route('**/v3/kv/txn', async route => route.fulfill({ response: await route.fetch(), body: '{"hea' }));
  await page.route('**/v3/kv/range', route => route.abort());
  await click('Save');
  await outcome('unknown').waitFor();
  await page.unrouteAll();
  await field.waitFor({ state: 'detached' });
  assert.equal(await read('c'), '2');
});

test('a write that exceeds the quota or lacks a permission is reported as refused', async t => {
  const keys = await openKeys(t, { quotaBackendBytes: 1_000_000 });
  if (keys === undefined) return;
  const { page, show, client, field, edit, click, outcome, read } = keys;
  await edit('a', 'old');
  await assert.rejects(client.put('large', 'x'.repeat(1_100_000)), /space exceeded/);
  await page.getByText('NOSPACE').waitFor();
  await field.fill('new');
  await click('Save');
  await outcome('refused').getByText('Not saved: etcdserver: mvcc: database space exceeded').waitFor();
  await client.disarm();
  await outcome('refused').waitFor({ state: 'detached' });
  await click('Cancel');

  await client.role.add('reader');
  await client.role.grantPermission('reader', { prefix: '' }, 'read');
  for (const name of ['root', 'ann']) await client.user.add(name, 'word');
  await client.user.grantRole('root', 'root');
  await client.user.grantRole('ann', 'reader');
  await client.auth.enable();
  await page.reload();
  await page.getByRole('textbox', { name: 'User' }).fill('ann');
  await page.getByLabel('Password').fill('word');
  await click('Log in');
  await page.getByRole('button', { name: 'Edit' }).waitFor();
  await show('keys?import=');
  await page
    .locator('[type=file]')
    .setInputFiles({ name: 'a.yaml', mimeType: 'text/yaml', buffer: Buffer.from('a: 1') });
  await outcome('refused').getByText('Not imported: etcdserver: permission denied: ann may not write').waitFor();
  assert.equal(await page.getByRole('button', { name: /^Apply/ }).count(), 0);
  assert.equal(await read('a'), 'old');
});

test('drafts survive a search, a revision, another view and a login, and the browser asks before a reload', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, show, client, keyField, field, edit, click, save, read } = keys;
  const search = page.getByRole('searchbox', { name: 'Search' });
  const drafts = page.getByRole('navigation', { name: 'Unsaved drafts' });
  await client.put('a', 'first');
  await edit('a', 'second');
  await field.fill('edited');
  await search.fill('sec');
  await page.getByText('1 match').waitFor();
  await click(/created$/);
  await page.locator('pre').getByText('first').waitFor();
  assert.equal(await field.inputValue(), 'edited');

  await page.getByRole('link', { name: 'New key' }).click();
  await keyField.fill('b');
  await field.fill('created');
  await search.fill('absent');
  await page.getByText('0 matches').waitFor();
  assert.equal(await field.inputValue(), 'created');

  const asked = page.waitForEvent('dialog');
  const reloading = page.evaluate('location.reload()');
  assert.equal((await asked).type(), 'beforeunload');
  await (await asked).dismiss();
  await reloading;

  await show('log');
  await field.waitFor({ state: 'detached' });
  await client.user.add('root', 'word');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  await page.getByRole('link', { name: 'Keys', exact: true }).click();
  await page.getByRole('heading', { name: 'Log in to see keys' }).waitFor();
  await page.getByRole('textbox', { name: 'User' }).fill('root');
  await page.getByLabel('Password').fill('word');
  await click('Log in');
  await drafts.getByRole('link', { name: 'a', exact: true }).click();
  await save();
  await drafts.getByRole('link', { name: 'a key to create' }).click();
  await save();
  assert.deepEqual([await read('a'), await read('b')], ['edited', 'created']);
  page.on('dialog', () => assert.fail('the browser asks although there is no draft'));
  await page.reload();
});

test('after a conflict, the draft is beside the stored value and replaces only that revision', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, show, client, keyField, field, edit, click, save, read, complaints } = keys;
  const stored = page.getByRole('region', { name: 'Stored value' });
  await edit('a', 'old');
  await field.fill('mine');
  const second = await client.put('a', 'second');
  await click('Save');
  await stored.getByText('second').waitFor();
  const third = await client.put('a', 'third');
  await click(`Save over revision ${second.revision}`);
  await stored.getByText('third').waitFor();
  assert.deepEqual([await field.inputValue(), await read('a')], ['mine', 'third']);
  await client.compact((await client.delete('a')).revision);
  await click(`Save over revision ${third.revision}`);
  await save('Create the key again');
  assert.equal(await read('a'), 'mine');

  const { revision } = await client.put('b', 'theirs');
  await show('keys?new=');
  await keyField.fill('a');
  await field.fill('new');
  await click('Save');
  await stored.getByText('mine').waitFor();
  await keyField.fill('b');
  await click('Save');
  await save(`Save over revision ${revision}`);
  assert.deepEqual([await read('a'), await read('b')], ['mine', 'new']);
  assert.deepEqual(complaints, []);
});

test('the errors of an outage end with it, also if no key changes', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, client, openKey } = keys;
  const errors = page.getByRole('alert').getByText('cannot connect');
  await client.put('a', 'value');
  let loads = 0;
  page.on('response', response => (loads += Number(response.url().includes('/lab/keys'))));
  await openKey('other');
  // After its first load, the view loads once more by itself, which would also end the errors.
  await eventually(() => loads >= 2);
  await page.route(/\/lab\/(keys|history)/, route => route.abort());
  await openKey('a');
  await page.getByRole('searchbox', { name: 'Search' }).fill('val');
  await errors.nth(1).waitFor();
  await page.unrouteAll();
  await page.getByText('1 match').waitFor();
  await page.locator('pre').getByText('value').waitFor();
  assert.equal(await errors.count(), 0);
});

test('"Compare with" shows the difference between any two different values', async t => {
  const keys = await openKeys(t);
  if (keys === undefined) return;
  const { page, client, openKey, click, complaints } = keys;
  const compare = async (key: string, ...values: (string | Uint8Array)[]): Promise<void> => {
    for (const value of values) await client.put(key, value);
    await openKey(key);
    await page.getByLabel('Compare with').selectOption({ index: 1 });
  };
  const zeros = '\0'.repeat(1_500_000);
  for (const [key, before, after, added] of [
    ['invalid', '{"port":80', '{"port":8080}', /^\+ {"port":8080}$/],
    ['space', '{"a":1}', '{"a": 1}', /^\+ {"a":·1}$/],
    ['crlf', 'a\n', 'a\r\n', /^\+ a\\r$/],
    ['binary', `${zeros}A`, `${zeros}B`, /^\+ 16e360 +42 +B$/],
  ] as const) {
    await compare(key, before, after);
    assert.match((await page.locator('pre .new').textContent()) ?? '', added);
  }
  await compare('same', samplePod('nginx:1'), samplePod('nginx:1'));
  await page.getByText('The two values are identical.').waitFor();
  await compare('long', 'a\n'.repeat(600), 'b\n'.repeat(600));
  await click('Show more');
  await page.locator('pre .new').nth(599).waitFor();
  assert.deepEqual(complaints, []);
});
