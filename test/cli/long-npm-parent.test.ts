/**
 * A server that npm has started stops when a signal is sent only to npm.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { KVORUM, type RunningCommand, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { READY_MESSAGE } from '../support/server.js';
import { eventually } from '../support/wait.js';

const flags = '--ephemeral --members 1 --listen-client-urls http://127.0.0.1:0 --log-format json';

const base = temporaryDirectory();
mkdirSync(join(base, 'node_modules', '.bin'), { recursive: true });
const shim = `#!/bin/sh\nexec node '${KVORUM}' "$@"\n`;
writeFileSync(join(base, 'node_modules', '.bin', 'kvorum'), shim, { mode: 0o755 });
const scripts = {
  dev: "npm run etcd # it's nested",
  etcd: `kvorum ${flags} # keys & leases`,
  background: `nohup kvorum ${flags} > log 2>&1 &`,
};
writeFileSync(join(base, 'package.json'), JSON.stringify({ name: 'user', version: '1.0.0', scripts }));

/** Starts npm in a process group of its own, and kills the group when the test ends. */
function npm(t: TestContext, words: readonly string[], cwd = base): RunningCommand {
  const command = startCommand(undefined, 'npm', words, {
    cwd,
    env: { npm_config_update_notifier: 'false' },
    detached: true,
  });
  t.after(() => {
    try {
      // A server in the background outlives npm and its output, so `stop` would not reach it.
      process.kill(-command.pid, 'SIGKILL');
    } catch {
      // All processes of the group have exited.
    }
  });
  return command;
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
  ['a nested script', ['run', 'dev'], undefined],
] as const) {
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    test(`${name}: ${signal} to npm also stops the server`, async t => {
      const command = npm(t, words, cwd);
      const endpoint = endpointIn(await command.waitForLine(READY_MESSAGE));
      assert.ok(await serves(endpoint));
      command.child.kill(signal);
      // Some shells keep waiting after SIGINT, and npm with them. A user would then kill npm.
      if (signal === 'SIGINT' && name !== 'npm start') command.child.kill('SIGKILL');
      await eventually(
        () => serves(endpoint),
        isServing => !isServing,
      );
    });
  }
}

test('SIGTERM to the process group stops the server gracefully', async t => {
  const command = npm(t, ['exec', '--', 'kvorum', ...flags.split(' ')]);
  await command.waitForLine(READY_MESSAGE);
  command.kill('SIGTERM');
  await command.waitForLine('"closed"');
});

test('a server that was put into the background outlives its npm', async t => {
  await npm(t, ['run', 'background']).waitForExit();
  const log = (): string => readFileSync(join(base, 'log'), 'utf8');
  await eventually(log, text => text.includes(READY_MESSAGE));
  // Wait longer than the server needs to detect that its shell has exited.
  for (let round = 0; round < 6; round += 1) {
    await delay(200);
    assert.ok(await serves(endpointIn(log())));
  }
});
