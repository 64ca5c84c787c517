/** Displays that must stay true and complete: past metrics, failed requests, used-up rules and the paused log. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MetricsPage } from '../../src/lab/responses.js';
import { STABLE_ELECTIONS, startTestLab } from '../lab/lab-fixture.js';
import { requestLab } from '../lab/lab-request.js';
import { leaderOf } from '../support/cluster.js';
import { openConsole, setHidden } from '../support/console.js';
import { eventually } from '../support/wait.js';

test('the Metrics view has the failures, keys and actions from before it was opened and while it was hidden', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const waitForSample = (isWanted: (sample: MetricsPage['metrics'][number]) => boolean) =>
    eventually(
      async () => ((await requestLab(lab.variable, '/lab/metrics')).body as MetricsPage).metrics,
      samples => samples.some(isWanted),
    );
  const failAndWait = async (action: string): Promise<void> => {
    await assert.rejects(client.leaseRevoke(1n));
    await requestLab(lab.variable, `/lab/${action}`, { post: {} });
    await waitForSample(({ marks }) => marks.some(({ text }) => text === action));
  };
  await waitForSample(() => true);
  await Promise.all(['a', 'b'].map(key => client.put(key, '')));
  await failAndWait('checkpoint');

  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show, complaints } = opened;
  const waitForChart = (name: string, text: RegExp) =>
    page.getByRole('figure', { name, exact: true }).filter({ hasText: text }).waitFor();
  await show('metrics');
  await waitForChart('Failures', /1 NotFound/);
  await waitForChart('Writes', /checkpoint/);
  await waitForChart('Keys', /keys 2$/);

  await setHidden(page, true);
  await failAndWait('release');
  await setHidden(page, false);
  await waitForChart('Writes', /checkpoint.*release/);
  await waitForChart('Failures', /2 NotFound/);
  assert.deepEqual(complaints, []);
});

test('the Requests view filters failures, shows a lost lease, and keeps its list in other views', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const traces = t.mock.method(cluster, 'trace');
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints } = opened;
  const client = cluster.client();
  const row = (text: string | RegExp) => page.getByRole('row').filter({ hasText: text });
  const open = async (name: string): Promise<void> => {
    await page.getByRole('link', { name, exact: true }).click();
    await page.locator('nav a[aria-current=page]', { hasText: name }).waitFor();
  };

  await open('Requests');
  await page.getByText('Waiting for requests').waitFor();
  await client.put('before', '');
  await fetch(`${cluster.endpoints[0]}/v3/lease/keepalive`, { method: 'POST', body: '{"ID":"31"}' });
  await row(/LeaseKeepAlivelease 0*1fetcdserver: requested lease not found/).waitFor();

  const stop = t.mock.method(traces.mock.calls.at(-1)?.result as { stop(): unknown }, 'stop');
  await open('Log');
  await eventually(() => stop.mock.callCount());
  await open('Requests');
  await row('The trace was interrupted here').waitFor();
  assert.equal(await row('Putbefore').count(), 1);

  await page.getByLabel('Failures only').check();
  await eventually(() => traces.mock.calls.at(-1)?.arguments[0]?.failuresOnly);
  await page.getByText('Failures are also recorded').waitFor();
  await open('Cluster');
  await assert.rejects(client.leaseRevoke(1n));
  await Promise.all(Array.from({ length: 2_000 }, () => client.get('succeeds')));
  await assert.rejects(client.compact(1_000));
  await open('Requests');
  await row('Compact').waitFor();
  assert.equal(await page.getByLabel('Failures only').isChecked(), true);
  assert.match(page.url(), /#\/requests\?failuresOnly=true$/);
  assert.deepEqual(await page.locator('tbody td:nth-child(2)').allTextContents(), [
    'Compact',
    'LeaseRevoke',
    'LeaseKeepAlive',
  ]);
  assert.equal(await page.getByText(/records? dropped/).count(), 0);
  assert.deepEqual(complaints, []);
});

test('a used-up rule stays in the list with its count and key until it is removed', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  await requestLab(lab.variable, '/lab/inject', { post: { prefix: 'jobs/', error: 'timeout', times: 2 } });
  for (const key of ['jobs/1', 'jobs/2']) await assert.rejects(cluster.client().put(key, ''));
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, waitForHeadline } = opened;
  await page
    .getByRole('row')
    .filter({ hasText: 'Rule 1 fails requests on jobs/* with timeout2 of 2used up' })
    .waitFor();
  await waitForHeadline('healthy');
  await page.getByRole('button', { name: 'Remove rule 1' }).click();
  await page.getByText('No rule is active').waitFor();
});

test('in the paused Log view, "Older entries" and "Show the divergence" show the rows of their caption', async t => {
  const { cluster, lab } = await startTestLab(t, STABLE_ELECTIONS);
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, show } = opened;
  const old = leaderOf(cluster);
  cluster.partition([old]);
  void cluster
    .client({ member: old })
    .put('divergent', '')
    .catch(() => undefined);
  await eventually(cluster.leader.bind(cluster), leader => leader !== undefined && leader !== old);
  const client = cluster.client({ member: leaderOf(cluster) });
  await Promise.all(Array.from({ length: 100 }, (_, at) => client.put(`key/${at}`, '')));
  await client.put('latest', '');
  await show('log');

  for (const name of ['Older entries', 'Show the divergence']) {
    await page.getByRole('row').filter({ hasText: 'latest' }).waitFor();
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByRole('button', { name }).click();
    const caption = await page.getByText(/^Entries before/).textContent();
    const first = await page.locator('tbody td').first().textContent();
    assert.equal(Number(first) + 1, Number(/\d+/.exec(caption ?? '')?.[0]), name);
    await page.getByRole('button', { name: 'Latest entries' }).click();
  }
});
