/** The console of a server that is frozen, restarted or ended. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRunningCluster } from '../../src/cli/connect/running-cluster.js';
import { startTestCluster } from '../support/cluster.js';
import { openConsole } from '../support/console.js';
import { temporaryDirectory } from '../support/directory.js';
import { OWN_RESERVATIONS_ENV, reservePortOf } from '../support/ports.js';
import { startKvorumServer } from '../support/server.js';
import { eventually } from '../support/wait.js';

test('the console reports a frozen and an ended process, and recovers without a reload', async t => {
  const dataDir = temporaryDirectory(t);
  const flags = ['start', '--lab', '--members', '1', '--port', '0', '--data-dir', dataDir];
  const { command: server } = await startKvorumServer(t, flags);
  const url = (await findRunningCluster(dataDir))?.labUrl ?? assert.fail('no lab');
  const opened = await openConsole(t, url);
  if (opened === undefined) return;
  const { page, waitForHeadline, show } = opened;
  await waitForHeadline('healthy');

  server.kill('SIGSTOP');
  await waitForHeadline('unavailable', /^The server is not responding/);
  assert.equal(await page.getByText('leads term').isVisible(), false, 'the last state is hidden');
  server.kill('SIGCONT');
  await waitForHeadline('healthy');

  await show('keys?new=');
  await page.getByRole('textbox', { name: 'Key', exact: true }).fill('typed');
  await reservePortOf(t, url);
  await server.stop();
  await waitForHeadline('unavailable', /^The server has stopped Run kvorum start again/);
  await startKvorumServer(t, flags, { env: OWN_RESERVATIONS_ENV });
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('link', { name: 'typed' }).waitFor();
  await show('');
  await waitForHeadline('healthy', /leads term 3/);
});

test('the console keeps its view while an application restarts, and later advises to start it', async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1, lab: true };
  const first = await startTestCluster(t, options);
  const url = first.consoleUrl as string;
  await reservePortOf(t, url);
  const opened = await openConsole(t, url);
  if (opened === undefined) return;
  const { page, readHeadline, waitForHeadline } = opened;
  const countVisible = (selector: string) => page.locator(selector).filter({ visible: true }).count();
  // The test advances the page's timers, so the restart is short however long it takes.
  await page.clock.install({ time: 0 });
  await page.clock.pauseAt(3_600_000);
  await page.reload();
  await waitForHeadline('healthy');

  await first.close();
  await waitForHeadline('degraded', /^Reconnecting/);
  await page.clock.runFor(5_000);
  assert.equal((await readHeadline()).title, 'Reconnecting');
  assert.deepEqual([await countVisible('.ring'), await countVisible('.headline')], [1, 1]);
  const second = await startTestCluster(t, options);
  await eventually(
    () => page.clock.runFor(200).then(readHeadline),
    ({ level }) => level === 'healthy',
  );

  await second.close();
  await waitForHeadline('degraded', /^Reconnecting/);
  await page.clock.runFor(11_000);
  await waitForHeadline('unavailable', /^The server has stopped Start your application again/);
  assert.equal(await countVisible('.ring'), 0);
});

test('the console of a temporary cluster does not promise to reconnect', async t => {
  const cluster = await startTestCluster(t, { members: 1, lab: true });
  const opened = await openConsole(t, cluster.consoleUrl as string);
  if (opened === undefined) return;
  await opened.waitForHeadline('healthy');
  await cluster.close();
  await opened.waitForHeadline('unavailable', /^The server has stopped Its data were temporary/);
});
