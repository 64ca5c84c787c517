/** `kvorum stop`, `kvorum console`, and the .gitignore of a data directory. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { consoleCommand } from '../../src/cli/console/command.js';
import { stopCommand } from '../../src/cli/stop/command.js';
import { runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { startKvorumServer } from '../support/server.js';
import { runSubcommand } from '../support/subcommand.js';

const readPatterns = (dataDir: string) => readFileSync(join(dataDir, '.gitignore'), 'utf8').match(/^[^#\n].*/gm);

test("console prints the URL of the folder's cluster, and stop returns when that cluster has ended", async t => {
  const cwd = temporaryDirectory(t);
  const dataDir = join(cwd, 'kvorum.data');
  const { command } = await startKvorumServer(t, ['--members=1', '--port=0', '--lab'], { cwd });
  assert.deepEqual(readPatterns(dataDir), ['*']);
  const url = await command.waitForLine('/#', 'stdout');
  assert.equal((await runSubcommand(consoleCommand, '--data-dir', dataDir)).out, `${url}\n`);

  const { code, stderr } = await runKvorum(['stop'], { cwd });
  assert.deepEqual([code, stderr, existsSync(join(dataDir, 'lock')) && process.platform !== 'win32'], [0, '', false]);
  await command.waitForExit();
  assert.equal((await runSubcommand(stopCommand, '--data-dir', dataDir)).code, 0);
  await assert.rejects(runSubcommand(consoleCommand, '--data-dir', dataDir), { code: 'KVORUM_CLUSTER_NOT_RUNNING' });
});

test(
  "stop ends a suspended cluster, whose .gitignore leaves the user's files",
  needsPosix('sends SIGSTOP'),
  async t => {
    const dataDir = join(temporaryDirectory(t), 'project');
    mkdirSync(dataDir);
    writeFileSync(join(dataDir, 'notes.txt'), '');
    const { command } = await startKvorumServer(t, ['--members=1', '--port=0', '--data-dir', dataDir]);
    assert.deepEqual(readPatterns(dataDir), ['/kvorum-*.json', '/kubeconfig', '/tls/']);
    await assert.rejects(runSubcommand(consoleCommand, '--data-dir', dataDir), { code: 'KVORUM_COMMAND_FAILED' });

    command.child.kill('SIGSTOP');
    assert.equal((await runSubcommand(stopCommand, '--data-dir', dataDir)).code, 0);
    assert.equal((await command.waitForExit()).code, 0);
  },
);
