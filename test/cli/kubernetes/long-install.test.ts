/** `kvorum kubernetes install` when it is interrupted. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import { test } from 'node:test';
import { releaseDirectory } from '../../../src/kubernetes/binaries/store.js';
import { withDeadline } from '../../support/wait.js';
import { archive, SETS_STORE, setUp } from './install-support.js';

test('kubernetes install cleans up after Ctrl-C and after a killed run', SETS_STORE, async t => {
  const { store, server, spawnInstall, stall } = await setUp(t);
  server.add('1.34.1', archive);
  const interrupt = async (signal: NodeJS.Signals): Promise<unknown> => {
    const command = spawnInstall();
    await withDeadline(stall(), () => `the download of ${command}`);
    return (await command.stop(signal)).code;
  };
  assert.equal(await interrupt('SIGINT'), 130);
  assert.deepEqual(readdirSync(store), []);
  await interrupt('SIGKILL');
  assert.equal(readdirSync(store).length, 1);
  const { code, stderr } = await spawnInstall().waitForExit();
  assert.equal(code, 0, stderr);
  assert.deepEqual(readdirSync(store), [basename(releaseDirectory(store, '1.34.1'))]);
});
