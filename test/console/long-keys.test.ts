/** The Keys view: pagination, history, conflicting edits and HTML escaping. Kubernetes objects in every view. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Page, Response } from 'playwright-core';
import { startCluster } from '../../src/index.js';
import type { KeyPage } from '../../src/lab/responses.js';
import { openLab } from '../../src/lab/server.js';
import { samplePod } from '../kubernetes/values/samples.js';
import { startTestLab } from '../lab/lab-fixture.js';
import { openBrowser, openPage } from '../support/browser.js';
import { openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

const cluster = await startCluster({ members: 1, bcryptCost: 4 });
const client = cluster.client();
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

const findValue = (page: Page, text: string) => page.locator('pre').getByText(text, { exact: true });

test('the Keys view edits a key, warns of invalid JSON, shows its history and keeps a concurrent change', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const { revision } = await client.put('config/flags', '{"shards":3,"banner":null}');
  const { page, complaints } = await openPage(browser, lab.url);
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('link', { name: 'config/ 1 key' }).click();
  await page.getByRole('link', { name: 'flags' }).click();

  await page.getByRole('button', { name: 'Edit' }).click();
  const field = page.getByRole('textbox', { name: 'Value of config/flags' });
  assert.equal(await field.inputValue(), '{\n  "shards": 3,\n  "banner": null\n}');
  await field.fill('{"shards": 4,}');
  await page.getByRole('button', { name: 'Save' }).click();
  const warning = page.getByRole('dialog', { name: 'Save invalid JSON?' });
  await warning.getByRole('button', { name: 'Cancel' }).click();
  assert.equal(await field.inputValue(), '{"shards": 4,}', 'the edit stays');
  await field.fill('{\n  "shards": 4,\n  "banner": null\n}');
  await page.getByLabel('Save as compact JSON').check();
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('button', { name: 'version 2', pressed: true }).waitFor();
  assert.equal(await page.locator('pre').textContent(), '{\n  "shards": 4,\n  "banner": null\n}', 'no diff by default');
  await page.getByLabel('Compare with').selectOption({ index: 1 });
  await page.getByText('+ "shards": 4,').waitFor();
  assert.equal((await client.get('config/flags'))?.value, '{"shards":4,"banner":null}');

  await page.getByRole('button', { name: `${revision} created` }).click();
  await page.getByText('"shards": 3,').waitFor();
  await page.getByLabel('Compare with').selectOption({ index: 1 });
  await page.getByText('- "shards": 4,').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Edit' }).count(), 0, 'an old revision cannot be edited');

  await page.getByRole('button', { name: 'version 2' }).click();
  await page.getByRole('button', { name: 'Edit' }).click();
  await client.put('config/flags', 'mine');
  await field.fill('yours');
  await page.getByRole('button', { name: 'Save' }).click();
  await warning.getByRole('button', { name: 'Save anyway' }).click();
  await page.getByText('Not saved: the key was modified').waitFor();
  assert.equal((await client.get('config/flags'))?.value, 'mine');
  assert.deepEqual(complaints, []);
});

test('the Keys view follows puts and deletes, and asks before it deletes a key', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const { page, complaints } = await openPage(browser, lab.url);
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('searchbox', { name: 'Prefix' }).fill('live/');
  await page.getByText('No key starts with').waitFor();
  await client.put('live/a', 'first');
  await page.getByRole('link', { name: 'a', exact: true }).click();
  await findValue(page, 'first').waitFor();
  await client.put('live/a', 'second');
  await findValue(page, 'second').waitFor();

  await page.getByRole('button', { name: 'created' }).click();
  await client.put('live/a', 'third');
  await page.getByRole('button', { name: 'Show the latest revision' }).click();
  await findValue(page, 'third').waitFor();

  await page.getByRole('button', { name: 'Delete', exact: true }).click();
  await page.getByRole('dialog', { name: 'Delete live/a?' }).getByRole('button', { name: 'Delete' }).click();
  await page.getByText('No key starts with').waitFor();
  assert.deepEqual(complaints, []);
});

test('older revisions of a key are loaded on request', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const { revision } = await client.put('counter', 'first');
  await Promise.all(Array.from({ length: 100 }, (_, at) => client.put('counter', String(at))));
  const { page, complaints } = await openPage(browser, lab.url);
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('link', { name: 'counter' }).click();
  await page.getByRole('button', { name: 'Older revisions' }).click();
  await page.getByRole('button', { name: `${revision} created` }).click();
  await findValue(page, 'first').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Older revisions' }).count(), 0);
  assert.deepEqual(complaints, []);
});

test('the Keys view loads a large folder in pages of 100 keys', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const puts = Array.from({ length: 3_000 }, (_, at) => ({ put: `many/${String(at).padStart(4, '0')}`, value: 'x' }));
  for (let from = 0; from < puts.length; from += 100) await client.txn({ success: puts.slice(from, from + 100) });
  const { page, complaints } = await openPage(browser, lab.url);
  // The view also reloads by itself, so a listener that read the bodies could outlive the page.
  const responses: Response[] = [];
  page.on('response', response => {
    if (response.url().includes('/lab/keys')) responses.push(response);
  });
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('link', { name: 'many/ 3,000 keys' }).click();
  await page.getByRole('link', { name: '0099' }).waitFor();
  assert.equal(await page.getByRole('link', { name: '0100' }).count(), 0);
  await page.getByRole('button', { name: 'Show the next 100' }).click();
  await page.getByRole('link', { name: '0199' }).waitFor();
  await page.getByRole('searchbox', { name: 'Prefix' }).fill('many/299');
  await page.getByText('10 keys').waitFor();
  assert.equal(await page.getByRole('link', { name: /^299\d$/ }).count(), 10);
  const pages: KeyPage[] = await Promise.all(responses.map(response => response.json()));
  const sizes = pages.map(({ items }) => items.length);
  assert.ok(sizes.length >= 4 && Math.max(...sizes) <= 100, `pages of ${sizes}`);
  assert.deepEqual(complaints, []);
});

test('HTML in keys, values, user names and log lines is shown as text', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const evil = '<img src=x onerror="document.title=1"><script>document.title=2</script>';
  const lease = await client.leaseGrant({ ttlSeconds: 600 });
  await client.put(evil, evil, { lease });
  await client.put(evil, `{"a":"${evil.replaceAll('"', '\\"')}"}`, { lease });
  await client.user.add(evil, 'secret');
  const watch = client.watch(evil);
  await watch.created;
  const { page, complaints } = await openPage(browser, lab.url);
  const query = new URLSearchParams({ key: evil });
  for (const [view, least] of [
    ['log', 3],
    [`keys?${query}`, 3],
    ['watches', 2],
  ] as const) {
    await page.evaluate(`location.hash = ${JSON.stringify(`#/${view}`)}`);
    await page
      .getByText('<img src=x')
      .nth(least - 1)
      .waitFor();
    assert.equal(await page.locator('img, script:not([src])').count(), 0, view);
    assert.match(await page.title(), / · kvorum$/);
  }
  assert.deepEqual(complaints, []);
  watch.cancel();
});

const KEY = '/registry/pods/default/web';

test('the console loads the decoder for the first Kubernetes object, and decodes it in every view', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  await client.put('plain', '{"kind":"other"}');
  await client.put(KEY, samplePod('nginx:1'));
  await client.put(KEY, samplePod('nginx:2'));
  await client.put('secret', 'k8s:enc:aescbc:v1:key1:\0\x01');
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show, complaints } = opened;
  const hasLoadedDecoder = () =>
    page.evaluate(`performance.getEntries().some(({ name }) => name.includes('/decoder-'))`);

  await show('keys?key=plain');
  await page.getByText('"kind": "other"').waitFor();
  assert.equal(await hasLoadedDecoder(), false);

  await show(`keys?key=${KEY}`);
  await page.getByLabel('Compare with').selectOption({ index: 1 });
  await page.getByText('+ - image: nginx:2').waitFor();
  assert.deepEqual(await page.locator('pre .old').allTextContents(), [
    '-   resourceVersion: "3"',
    '-   - image: nginx:1',
  ]);
  assert.equal(await hasLoadedDecoder(), true);
  assert.equal(await page.getByText('manager: kubectl-run').count(), 0);
  await page.getByLabel('Managed fields').check();
  await page.getByText('manager: kubectl-run').waitFor();

  await show('keys?key=secret');
  await page.getByText('provider: aescbc').waitFor();

  await show('watches');
  await eventually(
    async () => {
      await client.put(KEY, samplePod('nginx:3'));
      return await page.getByRole('link', { name: 'Pod' }).count();
    },
    count => count > 0,
  );

  await show('requests?values=true');
  await page.getByText('Waiting for requests').waitFor();
  await client.put(KEY, samplePod('nginx:4'));
  await page.getByText(`Value of ${KEY}`).click();
  await page.getByText('- image: nginx:4').waitFor();
  assert.deepEqual(complaints, []);
});
