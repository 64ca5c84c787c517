/** `kvorum start` on a terminal, which Python's pty module provides, and the commands of a second terminal. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdirSync, statSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { findRunningCluster } from '../../src/cli/connect/running-cluster.js';
import { KVORUM, KVORUM_ETCD, runCommand, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requirePeer } from '../support/peers.js';
import { OWN_RESERVATIONS_ENV, reservePortOf } from '../support/ports.js';
import { READY_MESSAGE, startServer } from '../support/server.js';
import { suspendProcess } from '../support/suspend.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

const PYTHON = '/usr/bin/python3';
const TIMEOUTS = { ETCDCTL_DIAL_TIMEOUT: `${HANG_TIMEOUT_MS}ms`, ETCDCTL_COMMAND_TIMEOUT: `${HANG_TIMEOUT_MS}ms` };

/** Returns a folder, and an environment in which `kvorum` is installed on the PATH. */
function createFolder(t: TestContext) {
  const cwd = temporaryDirectory(t);
  mkdirSync(join(cwd, 'bin'));
  symlinkSync(KVORUM, join(cwd, 'bin', 'kvorum'));
  const env = { PATH: `${join(cwd, 'bin')}:${process.env.PATH}`, TERM: 'xterm' };

  const shell = async (line: string, variables: NodeJS.ProcessEnv = TIMEOUTS) => {
    const { code, stdout, stderr } = await runCommand('/bin/sh', ['-c', line], {
      cwd,
      env: { ...env, ...variables },
      inheritsEnv: false,
    });
    return { code, output: stdout + stderr };
  };

  const start = async (dataDir: string, ...flags: string[]) => {
    const args = ['start', '--port', '0', '--data-dir', dataDir, ...flags];
    const script = 'import pty, sys; pty.spawn(sys.argv[1:])';
    // When Python exits, its terminal closes and the cluster gets SIGHUP.
    const terminal = startCommand(t, PYTHON, ['-c', script, process.execPath, KVORUM, ...args], {
      cwd,
      env: { ...env, ...OWN_RESERVATIONS_ENV },
      inheritsEnv: false,
    });
    const text = (): string => stripVTControlCharacters(terminal.stdout).replaceAll('\r', '');
    const printed = (pattern: RegExp) => terminal.waitFor(String(pattern), () => pattern.test(text()));
    await printed(/^ {2}benchmark .*\n\n/ms);
    const { pid, labUrl } = (await findRunningCluster(join(cwd, dataDir))) ?? assert.fail('no record');
    const end = async (signal: NodeJS.Signals): Promise<void> => {
      process.kill(pid, signal);
      await terminal.waitForExit();
    };
    /** Returns the command of a row of the banner, with its continuation lines. */
    const command = (label: string): string =>
      new RegExp(`^ {2}${label} +((?:.*\\\\\\n)*.*)`, 'm').exec(text())?.[1] ?? assert.fail(text());
    return { pid, labUrl, raw: terminal.stdout, text, printed, command, end };
  };
  return { cwd, shell, start };
}

test("start prints a banner whose commands work, reports a failover, and keeps the lab's address", async t => {
  if (requirePeer(t, PYTHON) === undefined) return;
  const { cwd, shell, start } = createFolder(t);
  const dataDir = "the team's cluster with a name that is long";
  const first = await start(dataDir);
  const { port, hash } = new URL(first.labUrl ?? '');
  await reservePortOf(t, first.labUrl);
  assert.notEqual(first.raw, stripVTControlCharacters(first.raw));
  assert.deepEqual(
    first
      .text()
      .split('\n')
      .filter(line => line.length > 80),
    [],
  );
  assert.equal(first.command('console'), first.labUrl);
  assert.equal(statSync(join(cwd, dataDir, 'kvorum-lab.json')).mode & 0o777, 0o600);
  assert.match(first.command('Grafana'), /^kvorum dashboards --up/);
  assert.match(first.command('benchmark'), /^kvorum bench --running/);
  for (const label of ['status', 'write', 'failover']) {
    // A busy machine can cause an election.
    await eventually(
      () => shell(first.command(label)),
      ({ code }) => code === 0,
    );
  }
  await first.printed(/m\d(, the leader,)? is down/);
  await first.printed(/m\d was elected leader for term \d+/);

  await suspendProcess(first.pid);
  const stopped = await shell(first.command('status'));
  await first.end('SIGKILL');
  assert.equal(stopped.code, 1);
  assert.match(stopped.output, new RegExp(`is stopped; .* kill -CONT ${first.pid}`));
  for (const label of ['status', 'write', 'failover']) {
    const { code, output } = await shell(first.command(label), {});
    assert.equal(code, 1);
    assert.match(output, /^.* is not running; start it with kvorum start --data-dir .*\n$/);
  }

  cpSync(join(cwd, dataDir), join(cwd, 'copy'), { recursive: true });
  const copy = await start('copy');
  assert.notEqual(new URL(copy.labUrl ?? '').hash, hash);
  await copy.end('SIGTERM');
  const second = await start(dataDir);
  assert.equal(second.labUrl, first.labUrl);
  await second.end('SIGTERM');

  const occupant = createServer().listen(Number(port), '127.0.0.1');
  t.after(() => occupant.close());
  await once(occupant, 'listening');
  const third = await start(dataDir);
  assert.notEqual(new URL(third.labUrl ?? '').hash, hash);
  await third.end('SIGTERM');
});

test('start leaves the lab closed with --no-lab, TLS or users, unless --lab is given', async t => {
  if (requirePeer(t, PYTHON) === undefined || requirePeer(t, 'etcdctl') === undefined) return;
  const { shell, start } = createFolder(t);
  const hasLab = async (dataDir: string, ...flags: string[]): Promise<boolean> => {
    const session = await start(dataDir, '--members', '1', ...flags);
    for (const label of ['write', 'read']) assert.equal((await shell(session.command(label), { ...TIMEOUTS })).code, 0);
    if (flags.includes('--no-lab')) {
      assert.match((await shell('kvorum lab state')).output, /has no lab/);
      assert.equal((await shell(session.command('read').replace('get greeting', 'user add ann:secret'))).code, 0);
    }
    await session.end('SIGTERM');
    return session.labUrl !== undefined;
  };
  assert.equal(await hasLab('kvorum.data', '--no-lab'), false);
  assert.equal(await hasLab('kvorum.data'), false);
  assert.equal(await hasLab('kvorum.data', '--lab'), true);
  assert.equal(await hasLab('tls', '--auto-tls'), false);
  assert.match((await shell('kvorum start --lab --no-lab')).output, /mutually exclusive/);
});

test('kvorum-etcd opens the lab with --lab only, and rejects it for several processes', async t => {
  const { cwd, shell } = createFolder(t);
  const args = ['--port', '0', '--data-dir', 'data'];
  for (const flags of [[], ['--lab']]) {
    const server = await startServer(t, process.execPath, [KVORUM_ETCD, ...args, ...flags], READY_MESSAGE, {
      cwd,
      env: { ETCD_LAB: 'true' },
    });
    assert.equal((await shell('kvorum lab state --data-dir data')).code, flags.length === 0 ? 1 : 0);
    await server.stop('SIGTERM');
  }
  const cluster = ['--name', 'a', '--initial-cluster', 'a=http://localhost:2380,b=http://localhost:2381'];
  assert.match(
    (await runCommand(process.execPath, [KVORUM_ETCD, '--lab', '--port', '0', ...cluster], { cwd })).stderr,
    /--lab needs all members/,
  );
});
