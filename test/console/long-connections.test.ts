/** The console's connections to the lab. */
import { test } from 'node:test';
import { openPage } from '../support/browser.js';
import { startTestCluster } from '../support/cluster.js';
import { openConsole } from '../support/console.js';
import { temporaryDirectory } from '../support/directory.js';
import { reservePortOf } from '../support/ports.js';

const OPTIONS = { members: 1, lab: true };

test('the buttons work with eight windows of one browser, each of which has two streams', async t => {
  const cluster = await startTestCluster(t, OPTIONS);
  const url = cluster.consoleUrl as string;
  const opened = await openConsole(t, url);
  if (opened === undefined) return;
  const pages = [];
  for (let at = 0; at < 8; at += 1) {
    const { page } = await openPage(opened.page.context(), url);
    await page.getByRole('link', { name: 'Requests' }).click();
    await page.getByText('Waiting for requests').waitFor();
    pages.push(page);
  }
  await opened.page.getByRole('button', { name: /^Take a checkpoint/ }).click();
  await opened.page.getByRole('button', { name: /^Restore the checkpoint/ }).waitFor();
  await cluster.client().put('seen-by-all', '1');
  for (const page of pages) await page.getByText('seen-by-all').waitFor();
});

test('the error of an action disappears when the connection is back', async t => {
  const options = { ...OPTIONS, dataDir: temporaryDirectory(t) };
  const cluster = await startTestCluster(t, options);
  const url = cluster.consoleUrl as string;
  await reservePortOf(t, url);
  const opened = await openConsole(t, url);
  if (opened === undefined) return;
  const { page, waitForHeadline } = opened;
  await waitForHeadline('healthy');
  // The request fails after the page has noticed that the server is gone.
  await page.route('**/lab/load', async route => {
    await cluster.close();
    await page.getByRole('button', { name: 'Generate load' }).waitFor({ state: 'detached' });
    await route.abort();
  });
  await page.getByRole('button', { name: 'Generate load' }).click();
  const error = page.getByRole('alert').getByText('cannot connect');
  await error.waitFor();
  await startTestCluster(t, options);
  await error.waitFor({ state: 'detached' });
});
