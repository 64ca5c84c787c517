/** Kubernetes objects in the console: the value of a key, its diff, the live changes and the requests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { openLab } from '../../src/lab/server.js';
import { samplePod } from '../kubernetes/values/samples.js';
import { openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

const KEY = '/registry/pods/default/web';

test('the console loads the decoder for the first Kubernetes object, and decodes it in every view', async t => {
  await using cluster = await Cluster.start({ members: 1, logLevel: 'silent' });
  const lab = await openLab(cluster);
  t.after(() => lab.close());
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
  await eventually(async () => {
    await client.put(KEY, samplePod('nginx:3'));
    return (await page.getByRole('link', { name: 'Pod' }).count()) > 0;
  });

  await show('requests?values=true');
  await page.getByText('Waiting for requests').waitFor();
  await client.put(KEY, samplePod('nginx:4'));
  await page.getByText(`Value of ${KEY}`).click();
  await page.getByText('- image: nginx:4').waitFor();
  assert.deepEqual(complaints, []);
});
