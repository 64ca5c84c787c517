/** `kvorum start` as a child process: its output, signal handling and startup errors. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from '../../src/client/index.js';
import { KVORUM, readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { IMPOSSIBLE_PATH, needsPosix } from '../support/platform.js';
import { startKvorumServer } from '../support/server.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { FREE_PORT_URLS, SINGLE, startupError } from './start-support.js';

test('kvorum start serves requests and shuts down gracefully on SIGTERM', needsPosix('sends signals'), async t => {
  const cwd = temporaryDirectory(t);
  const args = ['--data-dir', 'data', '--listen-client-urls', FREE_PORT_URLS, ...NO_ELECTIONS_FLAGS];
  const { command, ready } = await startKvorumServer(t, args, { cwd });
  const { members, leader, 'data-dir': dataDir } = ready;
  assert.equal(members.length, 3);
  assert.equal(dataDir, 'data');
  assert.ok(members.some(member => member.name === leader));
  for (const { endpoint } of members) {
    const health = await fetch(`${endpoint}/health`);
    assert.deepEqual(await health.json(), { health: 'true', reason: '' });
    const version = (await (await fetch(`${endpoint}/version`)).json()) as Record<string, string>;
    assert.match(version.etcdserver ?? '', /^3\.7\./);
    assert.equal((await fetch(`${endpoint}/nothing`)).status, 404);
  }
  assert.equal((await command.stop('SIGTERM')).code, 0);
  assert.equal(existsSync(join(cwd, 'data', 'lock')), false);
});

test(
  'kvorum start --ephemeral removes its data when one Ctrl-C arrives twice, as under npm',
  needsPosix('sends signals'),
  async t => {
    const { command, ready } = await startKvorumServer(t, ['start', '--ephemeral', ...SINGLE]);
    const dataDir = ready['data-dir'] as string;
    assert.ok(existsSync(dataDir));
    command.kill('SIGINT');
    assert.equal((await command.stop('SIGINT')).code, 0);
    assert.equal(existsSync(dataDir), false);
  },
);

test('kvorum start reports an invalid command line in one line and exits with code 1', async t => {
  const cwd = temporaryDirectory(t);
  assert.match(await startupError(cwd, ['halt']), /unknown command halt/);
  assert.match(await startupError(cwd, ['--election-timeout=300']), /should be at least as 5 times/);

  assert.match(await startupError(cwd, [`--data-dir=${IMPOSSIBLE_PATH}`, ...SINGLE]), /--data-dir/);
});

test('kvorum prints its help and version', async () => {
  for (const [flag, expected] of [
    ['--help', /--listen-client-urls/],
    ['-h', /usage: kvorum/],
    ['--help-all', /--quota-backend-bytes/],
    ['--version', /^kvorum \d+\.\d+\.\d+\netcd API 3\.7\./],
  ] as const) {
    assert.match(await readOutput(process.execPath, [KVORUM, flag]), expected);
  }
});

test("kvorum start raises V8's heap growth while it serves large values", async t => {
  const cwd = temporaryDirectory(t);
  writeFileSync(
    join(cwd, 'spy.cjs'),
    "require('v8').setFlagsFromString = flag => require('fs').writeFileSync(flag, '');",
  );
  const env = { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --require ./spy.cjs` };
  const { endpoints } = await startKvorumServer(t, ['start', '--ephemeral', ...SINGLE], { cwd, env });
  const client = connect({ endpoints });
  t.after(() => client.close());
  await client.put('large', new Uint8Array(1 << 20));
  const readFlags = async (): Promise<string[]> => {
    await Promise.all([client.get('large'), client.get('large')]);
    return readdirSync(cwd);
  };
  await eventually(readFlags, names => names.some(name => name.startsWith('--heap-growing-percent=')));
});
