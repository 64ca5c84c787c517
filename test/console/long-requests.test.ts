/** The Requests view, and the proxies and rules of the Cluster view. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { startTestLab } from '../lab/lab-fixture.js';
import { openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

test('the Cluster view opens and cuts a proxy, adds a rule, releases its request and heals both', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints, waitForHeadline } = opened;
  const click = (name: string | RegExp) => page.getByRole('button', { name }).click();

  await page.getByLabel('Name of the proxy').fill('worker-1');
  await page.keyboard.press('Enter');
  await click('Cut proxy worker-1');
  await waitForHeadline('degraded', /but proxy worker-1 is cut/);
  await click('Heal proxy worker-1');
  await waitForHeadline('healthy');

  await click('New rule');
  const form = page.getByRole('group', { name: 'New rule' });
  await form.getByLabel('Key prefix').fill('jobs/');
  await form.getByLabel('Proxy').selectOption('worker-1');
  await form.getByLabel('Effect').selectOption('hold');
  await form.getByLabel('How often').selectOption('always');
  await click('Add the rule kvorum lab inject --method Put --prefix jobs/ --proxy worker-1 --hold --always');
  await waitForHeadline('degraded', /but rule 1 holds Put on selected keys through worker-1/);
  await page.getByText('Rule 1 holds Put on jobs/* through worker-1', { exact: true }).waitFor();
  const put = (await cluster.proxy('worker-1')).client().put('jobs/<b>\n', '');
  await page.getByText('Put jobs/<b>\\n through worker-1').waitFor();
  await click('Release request 1 of rule 1');
  await put;

  await click('Delay proxy worker-1');
  await click(/^Heal all links and proxies, end all rules/);
  await waitForHeadline('healthy');
  await click('Close proxy worker-1');
  await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
  await eventually(
    () => cluster.proxies.length,
    count => count === 0,
  );
  assert.deepEqual(complaints, []);
});

test('the Requests view shows, filters and pauses the trace, and needs a login with auth enabled', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1, bcryptCost: 4 });
  const traces = t.mock.method(cluster, 'trace');
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints, show } = opened;
  const [client, worker] = [cluster.client(), (await cluster.proxy('worker-1')).client()];
  const row = (text: string | RegExp) => page.getByRole('row').filter({ hasText: text });
  const waitForTrace = async (isWanted: (options: object) => boolean): Promise<void> => {
    await eventually(
      () => traces.mock.calls.map(({ arguments: [options = {}] }) => options),
      all => all.some(isWanted),
    );
    await page.getByText('Waiting for requests').waitFor();
  };
  await opened.readHeadline();
  assert.equal(traces.mock.callCount(), 0, 'other views start no trace');

  await show('requests');
  await waitForTrace(() => true);
  cluster.inject({ error: 'timeout', when: 'after' });
  await assert.rejects(worker.put('jobs/<img src=x>\x1b', 'value'));
  await row(
    /Putjobs\/<img src=x>\\x1betcdserver: request timed outrule 1: timeout afterthis process, worker-1m12/,
  ).waitFor();
  const remote = connect({ endpoints: cluster.endpoints });
  t.after(() => remote.close());
  await remote.put('remote', '');
  await row(/^[\d:.]+PutremoteOK127\.0\.0\.1:\d+m13/).waitFor();

  await page.getByLabel('Key prefix').fill('locks/');
  await page.getByLabel('Watch events').check();
  await waitForTrace(options => 'watchEvents' in options);
  await client.watch({ prefix: 'locks/' }).created;
  for (const key of ['jobs/2', 'locks/1']) await client.put(key, '');
  await row('Watch eventput locks/1').waitFor();
  assert.equal(await row('jobs/').count(), 0);

  const stop = t.mock.method(traces.mock.calls.at(-1)?.result as { stop(): unknown }, 'stop');
  await page.getByRole('button', { name: 'Pause' }).click();
  await eventually(
    () => stop.mock.callCount(),
    count => count > 0,
  );
  assert.equal(await row('locks/1').count(), 2, 'the rows stay');
  await page.getByRole('button', { name: 'Follow' }).click();
  await page.getByText('Newest first').waitFor();
  const gap = page.getByText(/records? dropped/);
  await eventually(async () => {
    await Promise.all(Array.from({ length: 2_000 }, () => client.get('locks/1')));
    return await gap.isVisible();
  });
  assert.deepEqual(complaints, []);

  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  await page.getByRole('heading', { name: 'Log in to see requests' }).waitFor();
  await page.getByLabel('User').fill('root');
  await page.getByLabel('Password').fill('secret');
  await page.keyboard.press('Enter');
  await page.getByText('Waiting for requests').waitFor();
  await client.put('locks/2', '');
  await row('Putlocks/2').waitFor();
});
