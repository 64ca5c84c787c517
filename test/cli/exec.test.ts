/**
 * `kvorum exec` as a user runs it: the command finds the cluster, gets the signals, and gives the exit code; nothing
 * stays behind, whatever is killed.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, watch } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { requirePeer } from '../support/peers.js';
import { ownDirectory } from '../support/server-process.js';

const command = fileURLToPath(new URL('../../lib/src/cli/main.js', import.meta.url));

interface Ended {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

function start(
  args: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): { readonly child: ChildProcess; readonly ended: Promise<Ended> } {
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

/** A command that tells where the cluster is, and then waits to be ended. */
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

test('the command finds the cluster, and its exit code is passed on', async t => {
  if (requirePeer(t, 'etcdctl') === undefined) return;
  const script = 'etcdctl put greeting hello && etcdctl get greeting --print-value-only && exit 3';
  const { code, out, error } = await start(['--members', '1', '--', 'sh', '-c', script]).ended;
  assert.deepEqual([code, out, error], [3, 'OK\nhello\n', '']);
});

test('with --tls the command gets the certificates', async t => {
  if (requirePeer(t, 'etcdctl') === undefined) return;
  const { code, out, error } = await start(['--members=1', '--tls', '--', 'etcdctl', 'endpoint', 'health']).ended;
  assert.equal(code, 0, error);
  assert.match(out + error, /https:.*is healthy/);
});

test('a signal reaches the command, and the cluster ends with it', async () => {
  const { child, ended } = start(['--members', '1', '--', process.execPath, '-e', waiting]);
  const { endpoints } = await firstLine(child);
  child.kill('SIGTERM');
  const { code, out } = await ended;
  assert.equal(code, 7);
  assert.match(out, /ended by a signal/);
  await assert.rejects(fetch(`${endpoints}/health`));
});

test('after kill -9 the command ends, and its data goes', async () => {
  const { path: TMPDIR } = await ownDirectory('kvorum-exec-');
  const { child, ended } = start(['--members', '1', '--', process.execPath, '-e', waiting], { TMPDIR });
  await firstLine(child);
  assert.equal(readdirSync(TMPDIR).length, 1);
  child.kill('SIGKILL');
  // Its output is closed by the last process that can write to it: the command.
  assert.match((await ended).out, /ended by a signal/);
  while (readdirSync(TMPDIR).length > 0) await delay(50);
});

for (const signal of ['SIGKILL', 'SIGINT'] as const) {
  test(`after ${signal} while the cluster starts, its data goes and no other`, { timeout: 120_000 }, async t => {
    const { path: TMPDIR } = await ownDirectory('kvorum exec *\n');
    const { child, ended } = start(['--tls', '--', 'true'], { TMPDIR });
    // A process of another container may have the same id.
    const other = `kvorum-${child.pid}-0`;
    const watcher = watch(TMPDIR, (_, name) => name === other || child.kill(signal));
    mkdirSync(join(TMPDIR, other));
    await ended;
    watcher.close();
    while (readdirSync(TMPDIR).length > 1) await delay(50, undefined, { signal: t.signal });
    assert.deepEqual(readdirSync(TMPDIR), [other]);
  });
}

test('what cannot be run is said in one line', async () => {
  const missing = await start(['--members', '1', '--', 'no-such-command']).ended;
  assert.deepEqual(
    [missing.code, missing.error],
    [127, 'kvorum: cannot run no-such-command: there is no such command\n'],
  );
  const none = await start(['--members', '1']).ended;
  assert.deepEqual(
    [none.code, none.error],
    [1, 'kvorum: no command to run; write it behind --: kvorum exec -- COMMAND\n'],
  );
});
