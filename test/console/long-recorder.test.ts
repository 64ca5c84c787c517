/** "Copy the test" in a real browser: with a hidden tab, a restart of the server, and an action in progress. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Page } from 'playwright-core';
import { startTestLab } from '../lab/lab-fixture.js';
import { requestLab } from '../lab/lab-request.js';
import { followerOf, followersOf, startTestCluster } from '../support/cluster.js';
import { openConsole, setHidden } from '../support/console.js';
import { temporaryDirectory } from '../support/directory.js';
import { reservePortOf } from '../support/ports.js';
import { eventually } from '../support/wait.js';
import { assertPasses } from './run-generated.js';

const findRecorded = (page: Page, text: string | RegExp) =>
  page.getByRole('list', { name: 'Recorded actions' }).getByText(text);

async function copyTest(page: Page): Promise<string> {
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.getByRole('button', { name: 'Copy the test' }).click();
  return await eventually(() => page.evaluate<string>('navigator.clipboard.readText()'));
}

test('a hidden tab records for 15 minutes, and its test makes up for the later changes', async t => {
  const { cluster, lab } = await startTestLab(t);
  const { name: member } = followerOf(cluster);
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, waitForHeadline } = opened;
  const act = async (action: string, body: object) =>
    assert.equal((await requestLab(lab.variable, `/lab/${action}`, { post: body })).status, 200);
  await page.clock.install();
  await page.reload();
  await waitForHeadline('healthy');

  await setHidden(page, true);
  await page.clock.fastForward('10:00');
  await act('kill', { member });
  await findRecorded(page, `kvorum lab kill ${member}`).waitFor();
  // The action's result has arrived.
  await page.getByRole('button', { name: 'Copy the test', disabled: false }).waitFor();
  await page.clock.fastForward('05:00');
  await findRecorded(page, 'changes may be missing here: the tab was hidden for more than 15 minutes').waitFor();
  await act('start', { member });
  await setHidden(page, false);
  await waitForHeadline('healthy');
  assert.equal(await findRecorded(page, `kvorum lab start ${member}`).count(), 0, 'the stream was closed');

  await setHidden(page, true);
  await setHidden(page, false);
  await act('pause', { member });
  await findRecorded(page, `kvorum lab pause ${member}`).waitFor();
  assert.equal(await findRecorded(page, 'changes may be missing').count(), 1);
  const script = await copyTest(page);
  assert.match(script, new RegExp(`were not recorded\nkvorum lab start ${member}\n`));
  await assertPasses(t, 'Shell', script);
});

test('a restart of the server is one gap, and the copied test ends the faults that the restart has ended', async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1, lab: true };
  const first = await startTestCluster(t, options);
  const url = first.consoleUrl as string;
  await reservePortOf(t, url);
  const opened = await openConsole(t, url);
  if (opened === undefined) return;
  const { page, waitForHeadline } = opened;
  await waitForHeadline('healthy');
  await requestLab(url.replace(/\/\/(.*)\/#(.*)/, '//lab:$2@$1'), '/lab/kill', { post: { member: 'm1' } });
  await page.getByRole('button', { name: 'Copy the test', disabled: false }).waitFor();
  await first.close();
  await startTestCluster(t, options);
  await waitForHeadline('healthy');
  assert.equal(
    await findRecorded(page, 'changes may be missing here: the connection to the server was lost').count(),
    1,
  );
  assert.match(await copyTest(page), /^assert_no_quorum\n#.*were not recorded\nkvorum lab start m1\nassert_quorum$/m);
});

test('the page gives no test while an action waits, and lists the steps that the test leaves out', async t => {
  const { cluster, lab } = await startTestLab(t);
  const opened = await openConsole(t, lab.url);
  if (opened === undefined) return;
  const { page, complaints, waitForHeadline } = opened;
  await waitForHeadline('healthy');
  const followers = followersOf(cluster);
  for (const { name } of followers) await requestLab(lab.variable, '/lab/pause', { post: { member: name } });
  const member = followers[0].name;
  await requestLab(lab.variable, '/lab/disk', { post: { member, failNextSync: true } });
  await requestLab(lab.variable, '/lab/disk', { post: { member } });
  await page.getByRole('button', { name: /^Take a checkpoint/ }).click();
  await page.getByText('Cannot give a test: kvorum lab checkpoint has not completed yet.').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Copy the test' }).isDisabled(), true);
  await requestLab(lab.variable, '/lab/heal', { post: { all: true } });

  await page.getByText('The test leaves out 1 step').click();
  await page.getByText(`kvorum lab disk ${member} --fail-next-sync (no write through ${member} is certain`).waitFor();
  const script = await copyTest(page);
  assert.match(script, /^kvorum lab heal --all\n(#.*\n)*assert_quorum\nkvorum lab checkpoint$/m);
  assert.deepEqual(complaints, []);
  await cluster.close();
  await assertPasses(t, 'Shell', script);
});
