/** Actions that discard data or cause a fault run only when the user has asked for exactly that. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestLab } from '../lab/lab-fixture.js';
import { requestLab } from '../lab/lab-request.js';
import { openConsole } from '../support/console.js';
import { eventually } from '../support/wait.js';

test('the dialogs name the checkpoint, the writes and the history that an action discards', async t => {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1 });
  const client = cluster.client();
  const takeCheckpoint = () => requestLab(lab.variable, '/lab/checkpoint', { post: {} });
  const listCheckpoints = async () => (await readState()).checkpoints.map(({ name }) => name);
  for (let count = 0; count < 9; count += 1) await takeCheckpoint();
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints } = opened;
  const click = (name: RegExp) => page.getByRole('button', { name }).click();
  const answer = (title: string, text: RegExp, name: string) =>
    page.getByRole('dialog', { name: title }).filter({ hasText: text }).getByRole('button', { name }).click();
  const waitForCheckpoint = (name: string) => page.getByText(`Checkpoint ${name} at revision`).waitFor();

  await click(/^Take a checkpoint/);
  await waitForCheckpoint('c10');
  const oldest = /Checkpoint c1, taken .* ago at revision 1, is lost/;
  await click(/^Take a checkpoint/);
  await answer('Replace the oldest checkpoint, c1?', oldest, 'Cancel');
  await click(/^Take a checkpoint/);
  assert.equal((await listCheckpoints())[0], 'c1');
  await answer('Replace the oldest checkpoint, c1?', oldest, 'Replace');
  await waitForCheckpoint('c11');

  for (const key of ['a', 'b', 'c']) await client.put(key, '');
  await page.locator('.revision', { hasText: 'revision 4' }).waitFor();
  const writes = /checkpoint c11, taken .* ago at revision 1\. Every later write is lost \(3 revisions so far\)/;
  await click(/^Restore the checkpoint/);
  await answer('Restore checkpoint c11?', writes, 'Cancel');
  for (const [name, text] of [
    ['restore-backup', writes],
    ['compact-watches', /The history of every key is lost: revisions 1 to 4 /],
  ] as const) {
    await page.getByLabel('Incident').selectOption(name);
    await click(/^Cause an incident/);
    await answer(`Cause the incident ${name}?`, text, 'Cancel');
  }

  await click(/^Release the checkpoint/);
  await takeCheckpoint();
  await waitForCheckpoint('c12');
  await answer('Release checkpoint c11?', /Checkpoint c11, .* is lost/, 'Release');
  await page.getByRole('dialog', { name: 'Release checkpoint c12?' }).waitFor();
  assert.equal((await listCheckpoints()).at(-1), 'c12', 'a confirmation does not apply to another checkpoint');
  await answer('Release checkpoint c12?', /at revision 4/, 'Release');
  await eventually(listCheckpoints, names => names.at(-1) === 'c11');

  await cluster.checkpoint();
  await client.put('d', '');
  await page.locator('.revision', { hasText: 'revision 5' }).waitFor();
  await page.getByLabel('Incident').selectOption('restore-backup');
  await click(/^Cause an incident/);
  await answer('Cause the incident', /the program has taken at revision 4\. .* \(1 revision so far\)/, 'Cause');
  await eventually(readState, ({ revision }) => revision === 4);
  assert.deepEqual(complaints, []);
});

test('a link is delayed without being cut first', async t => {
  const { cluster, lab } = await startTestLab(t);
  const faults = t.mock.method(cluster, 'setLinkFaults');
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page } = opened;
  await page.getByRole('button', { name: /^Link between m1 and m2/ }).click();
  await page.getByRole('button', { name: 'Delay kvorum lab delay m1 m2' }).click();
  await page.getByRole('button', { name: 'Link between m1 and m2, +200 ms', pressed: true }).waitFor();
  const delay = { minDelayMs: 200, maxDelayMs: 200 };
  assert.deepEqual(
    faults.mock.calls.map(call => call.arguments[2]),
    [delay, delay],
  );
});
