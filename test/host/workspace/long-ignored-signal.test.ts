/** Programs that ignore SIGTERM. Each test waits for the timeout. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isAlive } from '../../../src/host/data/process-identity.js';
import { Workspace } from '../../../src/host/workspace/workspace.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';
import { startOwner, WAITING_SCRIPT } from './owner.js';

const SCRIPT = `process.on('SIGTERM', () => {}); ${WAITING_SCRIPT}`;

test('close kills a program that ignores SIGTERM, also behind a wrapper', needsPosix('sends signals'), async () => {
  const workspace = new Workspace('test');
  const subprocess = workspace.run([process.execPath, '-e', SCRIPT]);
  await subprocess.waitForLine(/^\d+$/);
  const wrapper = workspace.run(['sh', '-c', '"$@"; exit', 'sh', process.execPath, '-e', SCRIPT]);
  const pid = Number(await wrapper.waitForLine(/^\d+$/));
  await workspace.close();
  assert.equal(isAlive({ pid, startTime: '' }), false);
  assert.equal((await subprocess.exited).description, 'was ended by SIGKILL');
});

test('the watchdog kills a program that ignores SIGTERM', needsPosix('sends signals'), async t => {
  const { owner, pids } = await startOwner(t, temporaryDirectory(t), `await start(${JSON.stringify(SCRIPT)});`);
  await owner.stop('SIGKILL');
  await eventually(() => !isAlive({ pid: pids[0] as number, startTime: '' }));
});
