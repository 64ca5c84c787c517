/** The Keys view: previews, the search, copying, folders, and the import and export of key files. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { IMPORT_BYTES_MAX } from '../../src/lab/queries.js';
import { startTestLab } from '../lab/lab-fixture.js';
import { openConsole } from '../support/console.js';

test('the Keys view lists previews, sizes and leases, searches keys and values, and copies both', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const lease = await client.leaseGrant({ ttlSeconds: 3_600 });
  await client.put('owner', 'api\n  one', { lease });
  await client.put('binary', Uint8Array.of(0xff, 0));
  await client.put('app/Needle', '{"a":1}');
  await client.put('app/deep/text', `${'x'.repeat(2_042)}needle`);
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show, complaints } = opened;
  const row = (text: string | RegExp) => page.getByRole('listitem').filter({ hasText: text });
  const copy = async (name: string): Promise<unknown> => {
    const button = await page.getByRole('button', { name }).elementHandle();
    await button?.click();
    await page.waitForFunction(element => element?.textContent === 'Copied', button);
    return await page.evaluate('navigator.clipboard.readText()');
  };
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);

  await show('keys');
  await row(`ownerapi onelease ${BigInt.asUintN(64, lease.id).toString(16)}9 B`).waitFor();
  await row('binary\\xff\\x002 B').getByRole('link').click();
  assert.equal(await copy('Copy as base64'), '/wA=');

  await page.getByRole('searchbox', { name: 'Search' }).fill('NEEDLE');
  await page.getByText('2 matches in 4 keys').waitFor();
  await row(/^app\/deep\/text…x+needle2 KiB$/).waitFor();
  await page.getByRole('link', { name: 'app/Needle' }).click();
  assert.equal(await copy('Copy value'), '{"a":1}', 'the stored text, not the indented one');
  assert.equal(await copy('Copy key'), 'app/Needle');
  await page.getByRole('searchbox', { name: 'Search' }).fill('absent');
  await page.getByText('No key or value contains “absent”.').waitFor();
  assert.deepEqual(complaints, []);
});

test('the Keys view exports a prefix, and imports a file after it has shown the changes', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const readAll = async () => (await client.getAll({ prefix: '' })).kvs.map(({ key, value }) => `${key}=${value}`);
  await client.put('app/a', '007');
  await client.put('app/lock', 'held', { lease: await client.leaseGrant({ ttlSeconds: 3_600 }) });
  await client.put('other', '1');
  const original = await readAll();
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  const choose = (buffer: Buffer) =>
    page.locator('[type=file]').setInputFiles({ name: 'dev.yaml', mimeType: 'application/yaml', buffer });

  await show('keys?prefix=app/');
  await page.getByRole('link', { name: 'Export' }).click();
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Download' }).click(),
  ]);
  await page.getByText('Exported 1 key to app.yaml. Left out 1 leased key.').waitFor();
  const exported = await readFile(await download.path());

  await client.put('app/a', 'edited');
  await client.put('app/<b>', '');
  const edited = await readAll();
  await page.getByRole('link', { name: 'Import', exact: true }).click();
  await choose(Buffer.from('a: 1\na: 2\n'));
  await page
    .getByRole('alert')
    .getByText(/^Not imported: dev\.yaml:2: /)
    .waitFor();
  await choose(Buffer.alloc(IMPORT_BYTES_MAX + 1));
  await page.getByRole('alert').getByText('load it with kvorum import').waitFor();
  await choose(exported);
  await page.getByText('Not imported yet: 0 new, 1 changed, 0 deleted, 0 unchanged.').waitFor();
  await page.getByLabel('Delete the other keys').check();
  await page.getByRole('list', { name: 'Changes' }).getByText('delete app/<b>').waitFor();
  assert.deepEqual(await readAll(), edited);

  const apply = async (changes: string): Promise<void> => {
    await page.getByRole('button', { name: `Apply ${changes}` }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Import' }).click();
  };
  await client.put('app/unseen', '');
  await apply('2 changes');
  await page.getByRole('alert').getByText('nothing was imported').waitFor();
  await page.getByRole('button', { name: 'Compare again' }).click();
  await page.getByRole('button', { name: 'Apply 3 changes' }).waitFor();
  await client.put('app/a', 'edited again');
  await apply('3 changes');
  await page.getByRole('alert').getByText('nothing was imported').waitFor();
  assert.equal((await client.get('app/a'))?.value, 'edited again');
  await page.getByRole('button', { name: 'Compare again' }).click();
  await apply('3 changes');
  await page.getByText('Imported: 0 new, 1 changed, 2 deleted, 0 unchanged.').waitFor();
  assert.deepEqual(await readAll(), original);

  await client.put('app/a', '{"a":1}');
  await choose(Buffer.from(`app/a: '{"a":'`));
  await page.getByRole('list', { name: 'Changes' }).getByText('update app/a is no longer valid JSON').waitFor();
  await page.getByRole('button', { name: 'Apply 1 change' }).click();
  const dialog = page.getByRole('dialog', { name: 'Import and replace valid JSON with invalid JSON in 1 key?' });
  await dialog.getByRole('button', { name: 'Import' }).click();
  await page.getByText('Imported: 0 new, 1 changed').waitFor();
  assert.equal((await client.get('app/a'))?.value, '{"a":');
});

test('every folder has a visible name, and its deletion removes exactly the keys that were confirmed', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1, bcryptCost: 4 });
  const client = cluster.client();
  const toBytes = (key: string) => Buffer.from(key, 'latin1');
  const readKeys = async () =>
    (await client.getAll({ prefix: '' })).kvs.map(({ keyBytes }) => Buffer.from(keyBytes).toString('latin1'));
  const others = ['\n/a', ' /a', '//a', '/app', '/app.', '/app0', 'gr\xc3\xbcn/a', '\xef\xbb\xbf/a', '\xff0'];
  for (const key of [...others, '/app/', '/app/deep/a', '\xff/\xfe/a']) await client.put(toBytes(key), '');
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  const open = (name: string) => page.getByRole('link', { name, exact: true }).click();
  const askToDelete = async (title: string, answer: string, meanwhile?: () => Promise<unknown>): Promise<void> => {
    await page.getByRole('button', { name: 'Delete folder' }).click();
    const dialog = page.getByRole('dialog', { name: title, exact: true });
    await dialog.waitFor();
    await meanwhile?.();
    await dialog.getByRole('button', { name: answer }).click();
  };

  await show('keys');
  await page.getByRole('link', { name: '/ 6 keys' }).waitFor();
  assert.deepEqual(await page.locator('.folder b').allInnerTexts(), [
    '"\\n/"',
    '" /"',
    '/',
    'grün/',
    '"\\ufeff/"',
    '"\\xff/"',
  ]);
  assert.equal(await page.getByRole('button', { name: 'Delete folder' }).count(), 0, 'the root is no folder');
  await open('"\\xff/" 1 key');
  await open('"\\xfe/" 1 key');
  await page.getByRole('link', { name: 'a', exact: true }).waitFor();
  await open('"\\xff/"');
  await page.getByRole('link', { name: '"\\xfe/" 1 key' }).waitFor();
  await askToDelete('Delete 1 key in "\\xff/"?', 'Delete');
  await page.getByText('Deleted 1 key.').waitFor();

  await open('all');
  await open('/ 6 keys');
  await open('app/ 2 keys');
  await page.getByRole('link', { name: 'deep/ 1 key' }).waitFor();
  await askToDelete('Delete 2 keys in /app/?', 'Cancel');
  await askToDelete('Delete 2 keys in /app/?', 'Delete', () => client.put('/app/unseen', ''));
  await page.getByRole('alert').getByText('Not deleted: keys were added').waitFor();
  await askToDelete('Delete 3 keys in /app/?', 'Delete', () => client.put('/app/unseen', 'changed'));
  await page.getByRole('alert').getByText('Not deleted: keys were added or changed').waitFor();
  assert.equal((await client.get('/app/unseen'))?.value, 'changed');
  await askToDelete('Delete 3 keys in /app/?', 'Delete');
  await page.getByText('Deleted 3 keys.').waitFor();
  assert.deepEqual(await readKeys(), others);
  await client.put('/app/later', '');
  await page.getByText('Deleted 3 keys.').waitFor({ state: 'detached' });
  await client.delete('/app/later');
  await show('');
  await page.getByText('kvorum del --prefix /app/').waitFor();

  await client.role.add('reader');
  await client.role.grantPermission('reader', { prefix: '/' }, 'read');
  for (const name of ['root', 'ann']) await client.user.add(name, 'word');
  await client.user.grantRole('root', 'root');
  await client.user.grantRole('ann', 'reader');
  await client.auth.enable();
  await show('keys?prefix=//');
  await page.getByRole('textbox', { name: 'User' }).fill('ann');
  await page.getByLabel('Password').fill('word');
  await page.getByRole('button', { name: 'Log in' }).click();
  await askToDelete('Delete 1 key in //?', 'Delete');
  await page.getByRole('alert').getByText('Not deleted: etcdserver: permission denied').waitFor();
  assert.deepEqual(await readKeys(), others);
});
