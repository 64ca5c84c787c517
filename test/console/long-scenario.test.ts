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
  /** Resolves with whether the isolated leader has divergent entries, according to the cluster and not the page. */
  const isolateLeader = async (): Promise<boolean> => {
    await click('Start the guided scenario');
    await click(/^Isolate m/);
    await panel.getByRole('button', { name: 'Heal the partition' }).waitFor();
    const { links, members, leader } = await readState();
    const cutFrom = links.filter(({ cut }) => cut).map(({ from }) => from);
    assert.equal(cutFrom.length, 4);
    const isolated = members.find(({ name }) => cutFrom.filter(from => from === name).length === 2) ?? assert.fail();
    const [firstOfNewTerm] = members.find(({ name }) => name === leader)?.terms.at(-1) ?? assert.fail();
    return isolated.lastIndex >= firstOfNewTerm;
  };
  const waitUntilClean = () =>
    eventually(readState, ({ links, load }) => load === null && links.every(({ cut }) => !cut));

  // On a slow machine, the isolated leader may step down before a write reaches it.
  await eventually(async () => {
    if (await isolateLeader()) return true;
    await click('Abandon');
    await waitUntilClean();
    return false;
  });
  await show('log');
  await panel.getByText('The logs have diverged').waitFor();
  await page.getByRole('button', { name: 'Show the divergence' }).click();
  await page
    .getByRole('img', { name: /has this entry, uncommitted$/ })
    .first()
    .waitFor();
  await click('Heal the partition');
  const { name, discardedCount } = await eventually(async () =>
    (await readState()).members.find(member => member.discardedCount > 0),
  );
  await panel.getByText(`The logs agree again: ${name} has discarded ${discardedCount} uncommitted`).waitFor();
  await waitUntilClean();
  await click('Close');
  await show('');
  await waitForHeadline('healthy');

  await isolateLeader();
  await click('Abandon');
  await waitUntilClean();
  assert.deepEqual(complaints, []);

  await isolateLeader();
  await page.goto('about:blank');
  await waitUntilClean();
  assert.equal(new Set((await cluster.host.requests.hashes()).values()).size, 1);
});

test('with one member the scenario explains what it needs, and the load button starts and stops writes', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints, show } = opened;
  await page.getByText('Add 2 members first').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Start the guided scenario' }).isDisabled(), true);
  await show('metrics');
  await page.getByText('kvorum bench --running').waitFor();
  await page.getByRole('button', { name: 'Generate load' }).click();
  await page.getByRole('heading', { name: /^[1-9][\d,]* writes per second$/ }).waitFor();
  await page.getByText(/p50 .*, p99 /).waitFor();
  await page.getByRole('button', { name: 'Stop the load' }).click();
  await page.getByRole('button', { name: 'Generate load' }).waitFor();
  assert.equal((await cluster.client().getAll({ prefix: '' })).count, 0);
  assert.deepEqual(complaints, []);
});
