/** An open console while the process of `kvorum start` is frozen, killed and restarted. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { findRunningCluster } from '../../src/cli/running-cluster.js';
import { openConsole } from '../support/console.js';
import { packageRoot } from '../support/package-root.js';
import { createTempDirectory, type ServerProcess, startServer } from '../support/server-process.js';

const MAIN = join(packageRoot, 'dist', 'lib', 'src', 'cli', 'main.js');

test('the console reports a frozen and an ended process, and recovers without a reload', async t => {
  const { path: dataDir, remove } = await createTempDirectory('kvorum-console-');
  const flags = [MAIN, 'start', '--lab', '--members', '1', '--port', '0', '--data-dir', dataDir];
  const start = async (): Promise<ServerProcess> => {
    const isReady = (line: string) => (/"members".*ready to serve/.test(line) ? true : undefined);
    return (await startServer('kvorum', process.execPath, flags, isReady)).server;
  };
  let server = await start();
  t.after(async () => {
    await server.end();
    await remove();
  });
  const opened = await openConsole(t, (await findRunningCluster(dataDir))?.labUrl ?? assert.fail('no lab'));
  if (opened === undefined) return;
  const { page, waitForHeadline, show } = opened;
  await waitForHeadline('healthy');

  process.kill(server.pid, 'SIGSTOP');
  await waitForHeadline('unavailable', /^The server is not responding/);
  assert.equal(await page.getByText('leads term').isVisible(), false, 'the last state is hidden');
  process.kill(server.pid, 'SIGCONT');
  await waitForHeadline('healthy');

  await show('keys?new=');
  await page.getByRole('textbox', { name: 'Key', exact: true }).fill('typed');
  await server.end();
  await waitForHeadline('unavailable', /^The server has stopped/);
  server = await start();
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('link', { name: 'typed' }).waitFor();
  await show('');
  await waitForHeadline('healthy', /leads term 3/);
});
