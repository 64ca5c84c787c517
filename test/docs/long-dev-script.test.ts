/** Runs the `dev` script of docs/application.md on a terminal, in a project with the packed package. */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { DirectoryLock } from '../../src/host/data/lock.js';
import { NPM_VARIABLES } from '../package/example.js';
import { runCommand, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage } from '../support/installed-package.js';
import { requirePeer, requirePython } from '../support/peers.js';
import { needsLinux } from '../support/platform.js';
import { eventually } from '../support/wait.js';
import { pages } from './pages.js';

const blocks = pages.find(({ path }) => path === 'docs/application.md')?.blocks ?? [];
const readBlock = (language: string): string =>
  blocks.find(block => block.language === language)?.text ?? assert.fail(`the page has no block of ${language}`);

test('the dev script seeds once, keeps its data, and serves a second terminal', needsLinux('uses a pty'), async t => {
  const python = requirePython(t);
  if (python === undefined || requirePeer(t, 'etcdctl') === undefined) return;
  const cwd = temporaryDirectory(t);
  await installPackage(cwd, 'module');
  const program = join(cwd, 'node_modules', '.bin', 'kvorum');
  mkdirSync(join(program, '..'));
  symlinkSync('../kvorum/dist/lib/src/cli/main.js', program);
  chmodSync(program, 0o755);
  const manifest = JSON.parse(readBlock('json').replace('--port 2379', '--port 0'));
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ type: 'module', ...manifest }));
  writeFileSync(join(cwd, 'keys.yaml'), readBlock('yaml'));
  writeFileSync(join(cwd, 'app.js'), readBlock('js'));
  const env = { ...NPM_VARIABLES, NO_COLOR: '1' };

  for (const expectedMode of ['dev', 'test']) {
    // When Python exits, its terminal closes and the script gets SIGHUP.
    const args = ['-c', 'import pty, sys; pty.spawn(sys.argv[1:])', 'npm', 'run', 'dev'];
    const terminal = startCommand(t, python, args, { cwd, env });
    const read = async (label: string) => (await terminal.waitForLine(label, 'stdout')).split(label)[1]?.trim();
    const [endpoint] = (await read('kvorum: endpoints '))?.split(',') ?? [];
    assert.equal(await read('mode: '), expectedMode);
    // The first member does not have etcdctl's default port here.
    const commands = readBlock('sh').replace('etcdctl', `etcdctl --endpoints ${endpoint}`);
    // A busy machine can cause an election, and the application begins to watch after its first line.
    const { stdout } = await eventually(
      () => runCommand('/bin/sh', ['-ec', commands], { cwd, env }),
      ({ code }) => code === 0 && terminal.stdout.split('mode: ').length > 2,
    );
    assert.ok(stdout.includes(`\n${await read('kvorum: console ')}\n`), stdout);
    const line = blocks.find(({ text }) => text.includes('--running'))?.text ?? assert.fail('no second replica');
    const replica = startCommand(t, '/bin/sh', ['-c', line], { cwd, env, detached: true });
    await replica.waitForLine('mode: test', 'stdout');
    await replica.stop('SIGTERM');
    assert.doesNotMatch(terminal.stdout, /WARN.*initial-keys/);
    terminal.child.stdin.write('\x03');
    await terminal.waitForExit();
    await eventually(() => DirectoryLock.findHolder(join(cwd, 'kvorum.data')) === undefined);
  }
  const piped = await runCommand(program, ['exec', '--members', '1', '--lab', '--', 'true'], { cwd });
  assert.deepEqual([piped.code, piped.stdout, piped.stderr], [0, '', '']);
});
