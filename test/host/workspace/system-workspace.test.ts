import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { isAlive } from '../../../src/host/data/process-identity.js';
import { Workspace } from '../../../src/host/workspace/workspace.js';
import { keepAliveUntil } from '../../../src/runtime/hold-process.js';
import { listTemporaryFiles, temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { startOwner, WAITING_SCRIPT } from './owner.js';

const node = (script: string, ...args: string[]) => [process.execPath, '-e', script, ...args] as const;
const haveExited = (pids: readonly number[]) => eventually(() => !pids.some(pid => isAlive({ pid, startTime: '' })));
/** Starts a process like {@link WAITING_SCRIPT}, and does not stop it. */
const PARENT_SCRIPT = `require('node:child_process')
  .spawn(process.execPath, ['-e', '${WAITING_SCRIPT}'], { stdio: 'inherit' });`;

test('a program gets its arguments and input unchanged, and its exit has the last lines of its output', async () => {
  await using workspace = new Workspace('test');
  const script = `process.stdin.pipe(process.stdout); console.log(process.argv[1]); process.exitCode = 3;`;
  const [argument, input] = [`a b'"; $(exit) *`, 'first\n\n\\last'];
  assert.deepEqual(await workspace.run(node(script, argument), { input }).exited, {
    code: 3,
    description: 'exited with code 3',
    lastLines: [argument, 'first', '\\last'],
  });
});

test('waitForLine rejects with the last line if the program exits, or cannot be started', async () => {
  await using workspace = new Workspace('test');
  await assert.rejects(workspace.run(node('console.error("no disk")')).waitForLine(/ready/), { message: 'no disk' });
  const missing = workspace.run([join(workspace.directory, 'missing')]);
  await assert.rejects(missing.waitForLine(/ready/), /missing/);
  assert.notEqual((await missing.exited).code, 0);
});

test('a log file loses the lines of an earlier run, and keeps those that another writer appends', async () => {
  await using workspace = new Workspace('test');
  const logFile = workspace.write('log', 'earlier run\n');
  const script = `console.log('first'); fs.appendFileSync(process.argv[1], 'other\\n'); console.log('last');`;
  await keepAliveUntil(workspace.run(node(script, logFile), { logFile }).exited);
  assert.equal(readFileSync(logFile, 'utf8'), 'first\nother\nlast\n');
});

test('a program is stopped at its timeout', async () => {
  await using workspace = new Workspace('test');
  assert.notEqual((await workspace.run(node(WAITING_SCRIPT), { timeoutMs: 1 }).exited).code, 0);
});

test('close stops the programs and their descendants, runs the final command, and removes the directory', async t => {
  const mark = join(temporaryDirectory(t), 'mark');
  const workspace = new Workspace('test');
  const file = workspace.write('folder/file', 'kept until the end');
  workspace.runOnClose(node('require("node:fs").copyFileSync(...process.argv.slice(1))', file, mark), 'copy');
  const parent = workspace.run(node(PARENT_SCRIPT));
  const descendant = Number(await parent.waitForLine(/^\d+$/));
  await Promise.all([workspace.close(), workspace.close()]);
  await haveExited([parent.pid as number, descendant]);
  assert.deepEqual([readFileSync(mark, 'utf8'), existsSync(workspace.directory)], ['kept until the end', false]);
  assert.throws(() => workspace.run(node('')), { code: 'KVORUM_CLUSTER_CLOSED' });
});

for (const ending of ['stop', 'its own exit']) {
  test(
    `after ${ending}, the child of a wrapper gets one SIGTERM and can finish its shutdown`,
    needsPosix('sends signals'),
    async () => {
      await using workspace = new Workspace('test');
      const file = workspace.write('state', '');
      // Without the pipes, only its process group shows that the child runs.
      const child = `const [, file] = process.argv;
      process.on('SIGTERM', () => fs.appendFileSync(file, ' stopping'));
      fs.writeFileSync(file, 'ready');
      setInterval(() => {
        if (fs.existsSync(file + '.finish')) process.exit(fs.appendFileSync(file, ' stopped'));
      }, 20);`;
      const wrapper = workspace.run(['sh', '-c', '"$@" >/dev/null 2>&1; exit', 'sh', ...node(child, file)]);
      const read = () => readFileSync(file, 'utf8');
      await eventually(read);
      if (ending === 'stop') void wrapper.stop();
      else process.kill(wrapper.pid as number, 'SIGKILL');
      await wrapper.exited;
      await eventually(read, state => state === 'ready stopping');
      workspace.write('state.finish', '');
      await workspace.stopPrograms();
      assert.equal(read(), 'ready stopping stopped');
    },
  );
}

test("a program's exit is reported while a detached descendant holds its pipes", async () => {
  await using workspace = new Workspace('test');
  const program = workspace.run(
    node(`const options = { stdio: 'inherit', detached: true };
      console.log(String(child_process.spawn(process.execPath, ['-e', 'setInterval(() => {}, 1000)'], options).pid));
      process.exit(3);`),
  );
  const pid = await program.waitForLine(/^\d+$/);
  const { code, lastLines } = await withDeadline(program.exited, 'the exit').finally(() => process.kill(Number(pid)));
  assert.deepEqual([code, lastLines], [3, [pid]]);
});

test('close rejects if the final command fails, and still removes the directory', async () => {
  const workspace = new Workspace('test');
  const { directory } = workspace;
  workspace.runOnClose(node('process.exit(1)'), 'remove the containers');
  await assert.rejects(workspace.close(), { code: 'KVORUM_COMMAND_FAILED', message: /containers; run .*exit\(1\)/ });
  assert.equal(existsSync(directory), false);
});

test('after kill -9, the watchdog stops each program with its signal', needsPosix('sends signals'), async t => {
  const temporary = temporaryDirectory(t);
  const leaveMark = (name: string) =>
    JSON.stringify(`process.on('SIGTERM', () => {
      require('node:fs').writeFileSync(${JSON.stringify(join(temporary, name))}, '');
      process.exit();
    }); ${WAITING_SCRIPT}`);
  const body = `
    await start(${leaveMark('terminated')}, { hasOwnSession: false });
    await start(${leaveMark('killed')}, { stopSignal: 'SIGKILL' });
    await start(${JSON.stringify(PARENT_SCRIPT)});`;
  const { owner, pids } = await startOwner(t, temporary, body);
  await owner.stop('SIGKILL');
  await haveExited(pids);
  assert.deepEqual(listTemporaryFiles(temporary), ['terminated']);
});

/** On Windows, Node.js terminates its children when it exits, except for detached ones. Other programs do not. */
const ORPHANING_SCRIPT = `const options = { stdio: 'ignore', detached: process.platform === 'win32' };
  const child = child_process.spawn(process.execPath, ['-e', '${WAITING_SCRIPT}'], options);
  console.log(String(child.pid));`;

test('close stops the child of a program that has exited', async () => {
  await using workspace = new Workspace('test');
  const { lastLines } = await workspace.run(node(`${ORPHANING_SCRIPT} child.unref();`)).exited;
  assert.match(lastLines.join(), /^\d+$/);
  await workspace.close();
  await haveExited(lastLines.map(Number));
});

test("after kill -9, a program's child is stopped, and the directory is removed", async t => {
  const temporary = temporaryDirectory(t);
  const body = `await start(${JSON.stringify(ORPHANING_SCRIPT)}, { cwd: workspace.directory });`;
  const { owner, pids } = await startOwner(t, temporary, body);
  await owner.stop('SIGKILL');
  await haveExited(pids);
  assert.deepEqual(listTemporaryFiles(temporary), []);
});

for (const [watchdog, capabilities] of [
  ['the watchdog', {}],
  ['the watchdog of Windows', { hasPosixShell: false }],
] as const) {
  test(`after kill -9, ${watchdog} runs the final command and removes only its process's directories`, async t => {
    const temporary = join(temporaryDirectory(t), process.platform === 'win32' ? "it's $a [b]" : "it's $a [b] *\n\\");
    mkdirSync(join(temporary, 'kvorum-1-of-another-process'), { recursive: true });
    const command = node('require("node:fs").mkdirSync(process.argv[1])', join(temporary, 'mark'));
    const body = `
      workspace.write('folder/file', '');
      mkdirSync(temporaryPath());
      workspace.runOnClose(${JSON.stringify(command)}, 'leave a mark');`;
    const { owner } = await startOwner(t, temporary, body, capabilities);
    assert.equal(listTemporaryFiles(temporary).length, 3);
    // The output ends with the watchdog.
    await owner.stop('SIGKILL');
    assert.deepEqual(listTemporaryFiles(temporary).sort(), ['kvorum-1-of-another-process', 'mark']);
  });
}
