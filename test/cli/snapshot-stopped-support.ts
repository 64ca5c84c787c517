/** Saves the snapshot of a stopped cluster in a test. */
import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { runSubcommand } from '../support/subcommand.js';

/**
 * Runs `snapshot save`, and asserts that nothing in `dataDirs` has changed. `code` is that of its error. If the snapshot
 * may be incomplete, it asserts that no file was written, and that `--allow-stale` writes one with a warning.
 */
export async function saveStopped(t: TestContext, ...dataDirs: string[]) {
  const path = join(temporaryDirectory(t), 'rescue.db');
  const before = dataDirs.map(listChangeTimes);
  const save = (...flags: string[]) =>
    runSubcommand(snapshotCommand, 'save', path, ...dataDirs.map(each => `--data-dir=${each}`), ...flags);
  const result = await save().then(
    ({ error }) => ({ code: undefined, text: error }),
    ({ code, message }: NodeJS.ErrnoException) => ({ code: code ?? assert.fail(message), text: message }),
  );
  if (result.code !== undefined) assert.deepEqual(readdirSync(dirname(path)), []);
  if (result.code === 'KVORUM_SNAPSHOT_INCOMPLETE') {
    assert.match((await save('--allow-stale')).error, /^warning: the snapshot may lack/m);
  }
  assert.deepEqual(dataDirs.map(listChangeTimes), before);
  const restore = async () => (await startTestCluster(t, { members: 1, fromSnapshot: path })).client();
  const read = async (key: string) => (await (await restore()).get(key))?.value;
  return { ...result, path, restore, read };
}

function listChangeTimes(directory: string): [string, bigint][] {
  const names = ['', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })];
  return names.map(name => [name, statSync(join(directory, name), { bigint: true }).ctimeNs]);
}
