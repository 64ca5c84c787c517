/** `kvorum stop`, `kvorum console`, and the .gitignore of a data directory. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { consoleCommand } from '../../src/cli/console/command.js';
import { stopCommand } from '../../src/cli/stop/command.js';
import { DataDirectory } from '../../src/host/data/directory.js';
import { RECORD_FILE } from '../../src/host/data/running-record.js';
import { startTestCluster } from '../support/cluster.js';
import { runKvorum, startCommand, startKvorum } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { needsPosix, temporaryDirectoryVariables } from '../support/platform.js';
import { READY_MESSAGE, startKvorumServer, startServer } from '../support/server.js';
import { runSubcommand } from '../support/subcommand.js';

const ONE_MEMBER = ['--members=1', '--port=0'];

/** Returns the options of commands that share a folder and a temporary directory. */
function newProject(t: TestContext) {
  const temporary = temporaryDirectory(t);
  return { temporary, options: { cwd: temporaryDirectory(t), env: temporaryDirectoryVariables(temporary) } };
}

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

test('in a subfolder, console, lab and stop name the data directory of a server or of a program', async t => {
  const [ofServer, ofProgram] = [newProject(t).options, newProject(t).options];
  const { command } = await startKvorumServer(t, [...ONE_MEMBER, '--lab', '--data-dir=my.data'], ofServer);
  await startTestCluster(t, { members: 1, lab: true, dataDir: join(ofProgram.cwd, 'kvorum.data') });
  for (const [options, pid] of [
    [ofServer, command.pid],
    [ofProgram, process.pid],
  ] as const) {
    const cwd = join(options.cwd, 'src', 'routes');
    mkdirSync(cwd, { recursive: true });
    const run = (...args: string[]) => runKvorum(args, { ...options, cwd });
    const missed = await Promise.all([run('console'), run('lab', 'state'), run('stop')]);
    assert.deepEqual(
      missed.map(({ code }) => code),
      [1, 1, 0],
    );
    const named = missed.map(({ stderr }) => stderr.includes(`process ${pid}`) && /--data-dir (\S+)/.exec(stderr)?.[1]);
    assert.equal(new Set(named).size, 1);
    assert.match((await run('console', '--data-dir', String(named[0]))).stdout, /^http:/);
  }
});

test(
  "stop ends a suspended cluster, whose .gitignore leaves the user's files",
  needsPosix('sends SIGSTOP'),
  async t => {
    const dataDir = join(temporaryDirectory(t), 'project');
    mkdirSync(dataDir);
    writeFileSync(join(dataDir, 'notes.txt'), '');
    const { command } = await startKvorumServer(t, ['--members=1', '--port=0', '--data-dir', dataDir]);
    assert.deepEqual(readPatterns(dataDir), ['/.kvorum-*', '/kvorum-*.json', '/kubeconfig', '/tls/']);
    await assert.rejects(runSubcommand(consoleCommand, '--data-dir', dataDir), { code: 'KVORUM_COMMAND_FAILED' });

    command.child.kill('SIGSTOP');
    assert.equal((await runSubcommand(stopCommand, '--data-dir', dataDir)).code, 0);
    assert.equal((await command.waitForExit()).code, 0);
  },
);

test('stop names an ephemeral cluster of the folder, and ends it only with --ephemeral in that folder', async t => {
  const { temporary, options } = newProject(t);
  const { command } = await startKvorumServer(t, [...ONE_MEMBER, '--ephemeral'], options);
  const inSubfolder = { ...options, cwd: join(options.cwd, 'src') };
  mkdirSync(inSubfolder.cwd);
  const missed = await Promise.all([runKvorum(['stop'], options), runKvorum(['stop', '--ephemeral'], inSubfolder)]);
  for (const { code, stderr } of missed) {
    assert.equal(code, 0);
    assert.match(stderr, new RegExp(`process ${command.pid} .*kvorum stop --ephemeral\n$`));
  }
  assert.match((await runKvorum(['console'], inSubfolder)).stderr, new RegExp(`process ${command.pid} .* ephemeral`));
  assert.equal(command.isRunning, true);

  assert.equal((await runKvorum(['stop', '--ephemeral'], options)).stdout, 'stopped 1 ephemeral cluster\n');
  await command.waitForExit();
  assert.deepEqual(listTemporaryFiles(temporary), []);
});

test(
  'stop ends a cluster whose directory was deleted, but not through a copy of it',
  needsPosix('deletes open files'),
  async t => {
    const { options } = newProject(t);
    const { command } = await startKvorumServer(t, ONE_MEMBER, options);
    const dataDir = join(options.cwd, 'kvorum.data');
    const copy = temporaryDirectory(t);
    for (const name of ['lock', RECORD_FILE]) cpSync(join(dataDir, name), join(copy, name));
    assert.match((await runSubcommand(stopCommand, '--data-dir', copy, '--timeout=0')).out, /^no cluster/);

    // A server that runs would exit by itself within a second.
    command.kill('SIGSTOP');
    rmSync(dataDir, { recursive: true });
    assert.equal((await runKvorum(['stop'], options)).stdout, 'stopped the cluster in kvorum.data\n');
    assert.equal((await command.waitForExit()).code, 0);
  },
);

test(
  'stop ends a cluster that loads its initial keys, also with another temporary directory',
  needsPosix('sends SIGSTOP'),
  async t => {
    const { options } = newProject(t);
    const keys = Object.fromEntries(Array.from({ length: 30_000 }, (_, at) => [`k${at}`, 'v']));
    writeFileSync(join(options.cwd, 'keys.json'), JSON.stringify(keys));
    const command = startKvorum(t, ['start', ...ONE_MEMBER, '--initial-keys=keys.json'], options);
    await command.waitForLine('loading the initial keys');
    // The load cannot finish before the signal of `stop`.
    command.kill('SIGSTOP');
    const { out } = await runSubcommand(stopCommand, '--data-dir', join(options.cwd, 'kvorum.data'));
    assert.match(out, /^stopped the cluster/);
    assert.equal((await command.waitForExit()).stderr.includes(READY_MESSAGE), false);
  },
);

test(
  'stop waits for a server that is stopping, and sends it no second signal',
  needsPosix('handles signals'),
  async t => {
    const { options } = newProject(t);
    const module = new URL('../../src/cli/connect/announcement.js', import.meta.url).href;
    const script = `const { announceServer, announceStopping } = await import(${JSON.stringify(module)});
    announceServer('kvorum.data');
    announceStopping();
    process.stdin.resume().on('end', () => process.exit(0));
    console.error('stopping');`;
    const server = await startServer(t, process.execPath, ['--input-type=module', '-e', script], 'stopping', options);
    assert.equal((await runKvorum(['stop', '--timeout=0'], options)).code, 1);
    server.child.stdin.end();
    assert.equal((await server.waitForExit()).code, 0);
  },
);

test('stop waits for a process that holds the directory without a cluster, and sends it no signal', async t => {
  const dataDir = temporaryDirectory(t);
  const held = DataDirectory.open(dataDir, { ephemeral: false });
  const stopping = runSubcommand(stopCommand, '--data-dir', dataDir);
  try {
    const impatient = runSubcommand(stopCommand, '--data-dir', dataDir, '--timeout=0');
    await assert.rejects(impatient, { code: 'KVORUM_COMMAND_FAILED' });
  } finally {
    held.close();
  }
  assert.match((await stopping).out, /^no cluster/);
});

test('stop spares a process that has the id of a killed cluster, on a system without start times', async t => {
  const dataDir = temporaryDirectory(t);
  const { pid } = startCommand(t, process.execPath, ['-e', 'process.stdin.resume()']);
  const record = { pid, startTime: '', dataDir, clusterId: '1', members: [] };
  writeFileSync(join(dataDir, RECORD_FILE), JSON.stringify(record));
  writeFileSync(join(dataDir, 'lock'), `${pid}  ${hostname()}\n`);
  assert.match((await runSubcommand(stopCommand, '--data-dir', dataDir)).out, /^no cluster/);
});
