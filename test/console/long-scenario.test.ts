/** The guided scenario and the load button, in a real browser against a real cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STABLE_ELECTIONS, startTestLab } from '../lab/lab-fixture.js';
import { clickWhenEnabled, openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

test('the guided scenario runs to its end, and leaves no fault when it is abandoned or its page is left', async t => {
  const { cluster, lab, readState } = await startTestLab(t, STABLE_ELECTIONS);
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints, waitForHeadline, show } = opened;
  const panel = page.getByRole('region', { name: 'Guided scenario' });
  const click = (name: string | RegExp): Promise<void> => clickWhenEnabled(panel.getByRole('button', { name }));
  const diverge = async (): Promise<void> => {
    await click('Start the guided scenario');
    await click(/^Isolate m/);
    await panel.getByRole('button', { name: 'Heal the partition' }).waitFor();
    assert.equal((await readState()).links.filter(({ cut }) => cut).length, 4);
  };
  const waitUntilClean = () =>
    eventually(readState, ({ links, load }) => load === null && links.every(({ cut }) => !cut));

  await diverge();
  await show('log');
  // On a slow machine, no write may have reached the isolated leader in time.
  if (await panel.getByText('The logs have diverged').isVisible()) {
    await page.getByRole('button', { name: 'Show the divergence' }).click();
    await page
      .getByRole('img', { name: /has this entry, uncommitted$/ })
      .first()
      .waitFor();
  }
  await click('Heal the partition');
  await panel.getByText(/logs agree again/).waitFor();
  await waitUntilClean();
  await click('Close');
  await show('');
  await waitForHeadline('healthy');

  await diverge();
  await click('Abandon');
  await waitUntilClean();
  assert.deepEqual(complaints, []);

  await diverge();
  await page.goto('about:blank');
  await waitUntilClean();
  assert.equal(new Set((await cluster.internals.hashes()).values()).size, 1);
});

test('with one member the scenario explains what it needs, and the load button starts and stops writes', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints, show } = opened;
  await page.getByText('Add 2 members first').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Start the guided scenario' }).isDisabled(), true);
  await show('writes');
  await page.getByText('kvorum bench --running').waitFor();
  await page.getByRole('button', { name: 'Generate load' }).click();
  await page.getByRole('heading', { name: /^[1-9][\d,]* writes per second$/ }).waitFor();
  await page.getByText(/p50 .*, p99 /).waitFor();
  await page.getByRole('button', { name: 'Stop the load' }).click();
  await page.getByRole('button', { name: 'Generate load' }).waitFor();
  assert.equal((await cluster.client().getAll({ prefix: '' })).count, 0);
  assert.deepEqual(complaints, []);
});
