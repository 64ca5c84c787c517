/**
 * A server that npm has started stops when a signal is sent only to npm.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { isAwaitedByNpm } from '../../src/cli/npm-parent.js';
import { packageRoot } from '../support/package-root.js';

const flags = '--ephemeral --members 1 --listen-client-urls http://127.0.0.1:0 --log-format json';

let base = '';
/** The process groups to kill after each test, in case a failed test has left processes in them. */
let groups: number[] = [];
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'kvorum-test-'));
  mkdirSync(join(base, 'node_modules', '.bin'), { recursive: true });
  const { bin } = JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')) as { bin: { kvorum: string } };
  const shim = `#!/bin/sh\nexec node '${join(packageRoot, bin.kvorum)}' "$@"\n`;
  writeFileSync(join(base, 'node_modules', '.bin', 'kvorum'), shim, { mode: 0o755 });
  const scripts = { etcd: `kvorum ${flags}`, background: `nohup kvorum ${flags} > log 2>&1 &` };
  writeFileSync(join(base, 'package.json'), JSON.stringify({ name: 'user', version: '1.0.0', scripts }));
});
afterEach(() => {
  for (const group of groups) {
    try {
      process.kill(-group, 'SIGKILL');
    } catch {
      // All processes of the group have exited.
    }
  }
  groups = [];
  rmSync(base, { recursive: true, force: true });
});

function npm(words: readonly string[], cwd = base): ChildProcess {
  const env = { ...process.env, npm_config_update_notifier: 'false' };
  const child = spawn('npm', words, { cwd, env, detached: true, stdio: ['ignore', 'ignore', 'pipe'] });
  groups.push(child.pid as number);
  return child;
}

/** Resolves with the server's endpoint once it is ready. */
async function ready(child: ChildProcess): Promise<string> {
  let text = '';
  while (!text.includes('ready to serve client requests')) {
    const [chunk] = (await once(child.stderr as NodeJS.ReadableStream, 'data')) as [Buffer];
    text += String(chunk);
  }
  return endpointIn(text);
}

function endpointIn(log: string): string {
  const [, endpoint] = /"endpoint":"([^"]+)"/.exec(log) as RegExpExecArray;
  return endpoint as string;
}

async function serves(endpoint: string): Promise<boolean> {
  return await fetch(`${endpoint}/health`, { headers: { connection: 'close' } }).then(
    ({ ok }) => ok,
    () => false,
  );
}

for (const [name, words, cwd] of [
  ['npm start', ['start', '--', ...flags.split(' ')], packageRoot],
  ['npx kvorum', ['exec', '--', 'kvorum', ...flags.split(' ')], undefined],
  ['a custom script', ['run', 'etcd'], undefined],
] as const) {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    test(`${name}: ${signal} to npm also stops the server`, async () => {
      const child = npm(words, cwd);
      const endpoint = await ready(child);
      assert.ok(await serves(endpoint));
      child.kill(signal);
      // Some shells keep waiting after SIGINT, and npm with them. A user would then kill npm.
      if (signal === 'SIGINT' && name !== 'npm start') child.kill('SIGKILL');
      while (await serves(endpoint)) await delay(50);
    });
  }
}

test('SIGTERM to the process group stops the server gracefully', async () => {
  const child = npm(['exec', '--', 'kvorum', ...flags.split(' ')]);
  await ready(child);
  let text = '';
  child.stderr?.on('data', chunk => {
    text += String(chunk);
  });
  process.kill(-(child.pid as number), 'SIGTERM');
  while (!text.includes('"closed"')) await delay(50);
});

test('a server that was put into the background outlives its npm', async () => {
  const child = npm(['run', 'background']);
  await once(child, 'close');
  const log = (): string => readFileSync(join(base, 'log'), 'utf8');
  while (!log().includes('ready to serve client requests')) await delay(50);
  // Wait longer than the server needs to detect that its shell has exited.
  for (let round = 0; round < 6; round += 1) {
    await delay(200);
    assert.ok(await serves(endpointIn(log())));
  }
});

test('isAwaitedByNpm is true only for a script that runs kvorum in the foreground', () => {
  const isAwaited = (script: string | undefined, event: string | undefined = 'dev') =>
    isAwaitedByNpm({ npm_lifecycle_event: event, npm_lifecycle_script: script });
  assert.ok(isAwaited("'kvorum'", 'npx'));
  assert.ok(isAwaited('build && kvorum --data-dir "a & b" 2>&1 | tee log'));
  assert.ok(isAwaited('exec node dist/lib/src/cli/main.js'));
  assert.ok(!isAwaited('kvorum & vite'));
  assert.ok(!isAwaited('nohup kvorum'));
  assert.ok(!isAwaited('setsid kvorum'));
  assert.ok(!isAwaited('sh services.sh'), 'a server started by another script may be meant to keep running');
  assert.ok(!isAwaited('node start-kvorum.js && jest'));
  assert.ok(!isAwaitedByNpm({}));
});
