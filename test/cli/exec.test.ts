/**
 * `kvorum exec` as a child process: the command finds the cluster, receives signals and determines the exit code. No
 * process or file is left over after a kill.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, watch } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { COMPILE_CACHE, listTemporaryFiles } from '../support/directory.js';
import { requirePeer } from '../support/peers.js';
import { needsPosix } from '../support/platform.js';
import { createTempDirectory } from '../support/server-process.js';

const command = fileURLToPath(new URL('../../lib/src/cli/main.js', import.meta.url));

interface ProcessResult {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

function start(
  args: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): { readonly child: ChildProcess; readonly ended: Promise<ProcessResult> } {
  const env = { ...process.env, ...variables };
  const child = spawn(process.execPath, [command, 'exec', ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let [out, error] = ['', ''];
  child.stdout.on('data', chunk => {
    out += String(chunk);
  });
  child.stderr.on('data', chunk => {
    error += String(chunk);
  });
  return { child, ended: once(child, 'close').then(([code]) => ({ code, out, error })) };
}

/** A script that prints the endpoints and then waits for SIGTERM. */
const waiting = `
  process.on('SIGTERM', () => { console.log('ended by a signal'); process.exit(7); });
  console.log(JSON.stringify({ endpoints: process.env.KVORUM_ENDPOINTS }));
  setInterval(() => {}, 1000);`;

async function firstLine(child: ChildProcess): Promise<{ readonly endpoints: string }> {
  for (let text = ''; ; text += String((await once(child.stdout as NodeJS.EventEmitter, 'data'))[0])) {
    const line = /^\{.*\}$/m.exec(text);
    if (line !== null) return JSON.parse(line[0]);
  }
}

test('exec passes the endpoints to the command and exits with its exit code', async t => {
  if (requirePeer(t, 'etcdctl') === undefined) return;
  const script = 'etcdctl put greeting hello && etcdctl get greeting --print-value-only && exit 3';
  const { code, out, error } = await start(['--members', '1', '--', 'sh', '-c', script]).ended;
  assert.deepEqual([code, out, error], [3, 'OK\nhello\n', '']);
});

test('exec --tls passes the certificates to the command', async t => {
  if (requirePeer(t, 'etcdctl') === undefined) return;
  const { code, out, error } = await start(['--members=1', '--tls', '--', 'etcdctl', 'endpoint', 'health']).ended;
  assert.equal(code, 0, error);
  assert.match(out + error, /https:.*is healthy/);
});

test(
  'exec forwards a signal to the command and stops the cluster when the command exits',
  needsPosix('sends signals'),
  async () => {
    const { child, ended } = start(['--members', '1', '--', process.execPath, '-e', waiting]);
    const { endpoints } = await firstLine(child);
    child.kill('SIGTERM');
    const { code, out } = await ended;
    assert.equal(code, 7);
    assert.match(out, /ended by a signal/);
    await assert.rejects(fetch(`${endpoints}/health`));
  },
);

test('exec terminates the command and removes the data after kill -9', needsPosix('uses the guard shell'), async () => {
  const { path: TMPDIR } = await createTempDirectory('kvorum-exec-');
  const { child, ended } = start(['--members', '1', '--', process.execPath, '-e', waiting], { TMPDIR });
  await firstLine(child);
  assert.equal(listTemporaryFiles(TMPDIR).length, 1);
  child.kill('SIGKILL');
  // The output closes only when its last writer, the command, has exited.
  assert.match((await ended).out, /ended by a signal/);
  while (listTemporaryFiles(TMPDIR).length > 0) await delay(50);
});

for (const signal of ['SIGKILL', 'SIGINT'] as const) {
  test(`exec removes only its own data after ${signal} during startup`, {
    ...needsPosix('uses the guard shell'),
    timeout: 120_000,
  }, async t => {
    const { path: TMPDIR } = await createTempDirectory('kvorum exec *\n');
    const { child, ended } = start(['--tls', '--', 'true'], { TMPDIR });
    // A process in another container may have the same PID.
    const other = `kvorum-${child.pid}-0`;
    const watcher = watch(TMPDIR, (_, name) => name === other || name === COMPILE_CACHE || child.kill(signal));
    mkdirSync(join(TMPDIR, other));
    await ended;
    watcher.close();
    while (listTemporaryFiles(TMPDIR).length > 1) await delay(50, undefined, { signal: t.signal });
    assert.deepEqual(listTemporaryFiles(TMPDIR), [other]);
  });
}

test('exec reports an unknown or missing command in one line', async () => {
  const missing = await start(['--members', '1', '--', 'no-such-command']).ended;
  assert.deepEqual([missing.code, missing.error], [127, 'kvorum: cannot run no-such-command: command not found\n']);
  const none = await start(['--members', '1']).ended;
  assert.deepEqual(
    [none.code, none.error],
    [1, 'kvorum: no command to run; add it after --: kvorum exec -- COMMAND\n'],
  );
});
