/** The cleanup of temporary directories that killed processes have left. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { sweepTemporaryDirectories } from '../../../src/host/data/temporary.js';
import { type RunningCommand, startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { temporaryDirectoryVariables } from '../../support/platform.js';

const modules = new URL('../../../src/host/data/', import.meta.url).href;

/** Starts a process that creates, fills and locks a directory. Without `name`, the directory is temporary. */
async function startOwner(
  t: TestContext,
  name?: string,
): Promise<{ readonly child: RunningCommand; readonly path: string }> {
  const program = `
    import { tmpdir } from 'node:os';
    import { mkdirSync } from 'node:fs';
    const { DataDirectory } = await import(${JSON.stringify(`${modules}directory.js`)});
    const { temporaryPath } = await import(${JSON.stringify(`${modules}temporary.js`)});
    const name = ${JSON.stringify(name ?? null)};
    const path = name === null ? temporaryPath() : tmpdir() + '/' + name;
    mkdirSync(DataDirectory.open(path, { ephemeral: name === null }).path + '/m1/log', { recursive: true });
    console.log(path);
    setInterval(() => {}, 1000);`;
  const child = startCommand(t, process.execPath, ['--input-type=module', '-e', program]);
  return { child, path: await child.waitForLine(/./, 'stdout') };
}

test('sweepTemporaryDirectories removes only the temporary directories of killed processes', async t => {
  const previous = tmpdir();
  const base = temporaryDirectory(t);
  Object.assign(process.env, temporaryDirectoryVariables(base));
  t.after(() => Object.assign(process.env, temporaryDirectoryVariables(previous)));
  const running = await startOwner(t);
  const killed = [await startOwner(t), await startOwner(t)];
  const permanent = await startOwner(t, 'kvorum-data');
  for (const { child } of [...killed, permanent]) await child.stop();
  mkdirSync(join(base, 'kvorum-of-a-user'));
  writeFileSync(join(base, 'kvorum-notes.txt'), 'mine');
  assert.equal(readdirSync(base).length, 6);

  await sweepTemporaryDirectories();
  for (const { path } of killed) assert.equal(existsSync(path), false, path);
  for (const { path } of [running, permanent]) assert.ok(existsSync(join(path, 'm1/log')), path);
  assert.equal(readdirSync(base).length, 4);
});
