/** Every long-running command under a package manager: one Ctrl-C that arrives twice, and the exit of that parent. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, type RunningCommand, startCommand, startKvorum } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { needsLinux, temporaryDirectoryVariables } from '../support/platform.js';
import { READY_MESSAGE, startKvorumServer } from '../support/server.js';
import { eventually, withDeadline } from '../support/wait.js';
import { Machine } from './dashboards/support.js';
import { archive, setUp as setUpInstall } from './kubernetes/install-support.js';

/** Repeats the first SIGINT as soon as the command has handled it. Two signals from outside could merge into one. */
const DUPLICATE_CTRL_C = `
  const { emit } = process;
  let count = 0;
  process.emit = function (name, ...args) {
    const result = emit.call(this, name, ...args);
    if (name === 'SIGINT' && count++ === 0) process.kill(process.pid, name);
    return result;
  };`;

/** Runs its arguments as a package manager runs a script, and forwards no signal. */
const PACKAGE_MANAGER = `
  const env = { ...process.env, npm_lifecycle_event: 'interruption', npm_lifecycle_script: 'kvorum' };
  child_process.spawn(process.execPath, process.argv.slice(1), { env, stdio: 'inherit' });`;

interface Context {
  readonly t: TestContext;
  readonly cwd: string;
  /** Starts the command under test. */
  start(line: string, env?: NodeJS.ProcessEnv): RunningCommand;
}

/** Resolves when the command is at work, optionally with a function that lists what it must remove. */
type Begin = (context: Context) => Promise<(() => Promise<unknown[]> | unknown[]) | string>;

async function startCluster({ t }: Context, token = 'source') {
  const cluster = await startTestCluster(t, { members: 1, token });
  const client = cluster.client();
  const listKeys = async () => [...(await client.getAll({ prefix: '' })).kvs];
  const untilKeys = (count: number) => eventually(listKeys, keys => keys.length >= count);
  return { client, listKeys, untilKeys, url: cluster.endpoints[0] };
}

/** Starts `exec` or `drill` with a program that runs until it gets a signal. */
const runProgram =
  (command: string): Begin =>
  async ({ cwd, start }) => {
    writeFileSync(join(cwd, 'program'), ': >started; exec sleep 600');
    start(`${command} --members 1 -- sh program`);
    await eventually(() => existsSync(join(cwd, 'started')));
    return 'started';
  };

const COMMANDS: readonly (readonly [name: string, afterCtrlC: number | 'SIGINT', begin: Begin])[] = [
  ['start', 0, ({ start }) => start('start --ephemeral --members 1 --port 0').waitForLine(READY_MESSAGE)],
  [
    'kvorum-etcd',
    'SIGINT',
    ({ start }) => {
      const url = 'http://127.0.0.1:0';
      return start(
        `--name a --listen-client-urls ${url} --advertise-client-urls ${url} --listen-peer-urls ${url}`,
      ).waitForLine(READY_MESSAGE);
    },
  ],
  ['exec', 130, runProgram('exec')],
  ['drill', 130, runProgram('drill --timeout 10m')],
  ['pool', 0, ({ start }) => start('pool').waitForLine('http', 'stdout')],
  [
    'lock',
    0,
    async context => {
      const { url, listKeys } = await startCluster(context);
      await context.start(`lock name --ttl 600 --endpoints ${url}`).waitForLine('name/', 'stdout');
      return listKeys;
    },
  ],
  [
    'lock that waits',
    1,
    async context => {
      const { url, client, listKeys, untilKeys } = await startCluster(context);
      const { key: held } = await client.lock('name', { ttlSeconds: 600 });
      context.start(`lock name --ttl 600 --endpoints ${url}`);
      await untilKeys(2);
      return async () => (await listKeys()).filter(({ key }) => key !== held);
    },
  ],
  [
    'migrate --live',
    0,
    async context => {
      const source = await startCluster(context);
      const target = await startCluster(context, 'target');
      await context.start(`migrate --live --endpoints ${source.url} --to ${target.url}`).waitForLine('up to date');
      await target.untilKeys(1);
      return target.listKeys;
    },
  ],
  [
    'bench',
    130,
    async context => {
      const { url, listKeys, untilKeys } = await startCluster(context);
      context.start(`bench put --rate 100 --seconds 600 --endpoints ${url}`);
      await untilKeys(1);
      return listKeys;
    },
  ],
  [
    'dashboards --up',
    0,
    async context => {
      const { url } = await startCluster(context);
      const machine = new Machine(context.t);
      machine.write('unready', '#!/bin/sh\nexec /bin/sleep 600\n');
      machine.installPrometheus(machine.at('unready'));
      machine.installGrafana();
      context.start(`dashboards --up --endpoints ${url}`, machine.env);
      await machine.logged('grafana');
      return () => machine.leftovers();
    },
  ],
  [
    'kubernetes install',
    130,
    async ({ t, start }) => {
      const { home, store, server, stall } = await setUpInstall(t);
      server.add('1.34.1', archive);
      start(`kubernetes install --index ${server.indexUrl}`, { XDG_DATA_HOME: home });
      await withDeadline(stall(), 'the download');
      return () => readdirSync(store);
    },
  ],
  [
    'watch',
    'SIGINT',
    async context => {
      const { url, client } = await startCluster(context);
      await client.put('key', 'value');
      return await context.start(`watch key --rev 1 --endpoints ${url}`).waitForLine('PUT', 'stdout');
    },
  ],
  [
    'lease keep-alive',
    'SIGINT',
    async context => {
      const { url, client } = await startCluster(context);
      await client.leaseGrant({ id: 1n, ttlSeconds: 600 });
      return await context.start(`lease keep-alive 1 --endpoints ${url}`).waitForLine('TTL', 'stdout');
    },
  ],
  [
    'trace',
    'SIGINT',
    async ({ t, cwd, start }) => {
      await startKvorumServer(t, ['--members', '1', '--port', '0', '--lab'], { cwd });
      return await start('trace').waitForLine(/./);
    },
  ],
];

/** Signals only the first process, waits for the end of all output, and checks that the command has left nothing. */
async function interrupt(t: TestContext, begin: Begin, nodeArgs: readonly string[], signal: NodeJS.Signals) {
  const cwd = temporaryDirectory(t);
  const temporary = temporaryDirectory(t);
  writeFileSync(join(cwd, 'duplicate.cjs'), DUPLICATE_CTRL_C);
  let command: RunningCommand | undefined;
  const start: Context['start'] = (line, env) => {
    const options = { cwd, env: { ...temporaryDirectoryVariables(temporary), ...env }, detached: true };
    command = startCommand(t, process.execPath, [...nodeArgs, KVORUM, ...line.split(' ')], options);
    return command;
  };
  const listLeftovers = await begin({ t, cwd, start });
  assert.ok(command?.child.kill(signal), `${command}`);
  const result = await (command as RunningCommand).waitForExit();
  assert.deepEqual(listTemporaryFiles(temporary), []);
  if (typeof listLeftovers === 'function') assert.deepEqual(await listLeftovers(), []);
  return result;
}

for (const [name, afterCtrlC, begin] of COMMANDS) {
  test(
    `${name} cleans up and ends with ${afterCtrlC} after a Ctrl-C that arrives twice`,
    needsLinux('reads /proc'),
    async t => {
      const { code, signal, stderr } = await interrupt(t, begin, ['--require', './duplicate.cjs'], 'SIGINT');
      assert.equal(code ?? signal, afterCtrlC, stderr);
    },
  );

  // A pool ends with its standard input.
  if (name === 'pool') continue;
  test(`${name} cleans up and ends after its package manager was killed`, needsLinux('reads /proc'), async t => {
    await interrupt(t, begin, ['-e', PACKAGE_MANAGER], 'SIGKILL');
  });
}

test(
  'a second Ctrl-C ends lock by that signal, although its command still runs',
  needsLinux('sends signals'),
  async t => {
    const cluster = await startTestCluster(t, { members: 1 });
    const script = 'echo $$; exec sleep 600';
    const command = startKvorum(t, ['lock', 'name', '--endpoints', cluster.endpoints.join(), '--', 'sh', '-c', script]);
    const pid = Number(await command.waitForLine(/^\d+$/, 'stdout'));
    await eventually(() => !command.child.kill('SIGINT')).finally(() => process.kill(pid));
    assert.equal((await command.waitForExit()).signal, 'SIGINT');
  },
);
