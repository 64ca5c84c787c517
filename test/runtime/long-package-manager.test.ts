/** Which ancestors a command follows, in real process trees. test/cli/long-npm-parent.test.ts runs real servers. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import { startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsLinux } from '../support/platform.js';
import { eventually } from '../support/wait.js';

const source = (name: string): string => JSON.stringify(new URL(`../../src/runtime/${name}.js`, import.meta.url));

const FILES = {
  kvorum: `#!/bin/sh\nexec node probe.mjs "$@"`,
  // Polls once, on request, so that the test need not wait to see that nothing happens.
  'probe.mjs': `
    import { writeFileSync } from 'node:fs';
    import { watchPackageManager } from ${source('package-manager')};
    import { platform } from ${source('platform')};
    platform.hasProcFileSystem = !process.env.NO_PROC;
    const timer = setTimeout(() => {}, 600_000);
    let poll;
    let result = 'keeps running';
    globalThis.setInterval = callback => ((poll = callback), { unref() {} });
    watchPackageManager(() => (result = 'stops'));
    process.on('SIGUSR2', () => {
      poll?.();
      writeFileSync('result', result);
      timer.close();
    });
    writeFileSync('pid', String(process.pid));`,
  // Bun sets these variables for a file that it runs, and so does `pnpm exec` for a program.
  'up.cjs': `
    const env = { ...process.env, npm_config_user_agent: 'up/1', npm_command: 'other' };
    const [program, ...args] = (process.env.RUN ?? 'kvorum start').split(' ');
    require('node:child_process').spawn(program, args, { env, detached: !!process.env.DETACH, stdio: 'ignore' });`,
  'up.sh': 'kvorum start & wait',
  'nested.sh': 'npm run etcd & wait',
  'variables.sh': 'PORT=0',
  // bash replaces itself with its last command, which so becomes the parent of a background job.
  'late.sh': '(until [ -e replaced ]; do sleep 0.05; done; exec kvorum start) &',
  'npm.cjs': `require('node:fs').writeFileSync('replaced', ''); setTimeout(() => {}, 600_000);`,
  // Perl overwrites its environment with the title.
  'up.pl': `$0 = $ARGV[0]; exec qw(kvorum start) if !fork; wait`,
};

const CASES: readonly (readonly [script: string, result: 'stops' | 'keeps running'])[] = [
  ['kvorum start', 'stops'],
  ['exec kvorum start', 'stops'],
  ['true && (kvorum --data-dir "a & b" 2>&1; true) | cat', 'stops'],
  ['npm run etcd', 'stops'],
  ['exec npm run etcd', 'stops'],
  ['npm run nested', 'stops'],
  ['. ./variables.sh && kvorum start --port $PORT --name "a b" >log 2>&1', 'stops'],
  ['. ./variables.sh && npm -s --prefix . run etcd -- --name "a b" --port $PORT; true', 'stops'],
  ['npm exec -- kvorum start; true', 'stops'],
  ['node up.cjs kvorum', 'stops'],
  ['npm_config_user_agent=up/1 npm_command=other node up.cjs kvorum', 'stops'],
  ['kvorum start & wait', 'keeps running'],
  ['npm run etcd & wait', 'keeps running'],
  ['nohup kvorum start', 'keeps running'],
  ['exec nohup npm run etcd', 'keeps running'],
  ['setsid kvorum start', 'keeps running'],
  ['sh up.sh; : kvorum', 'keeps running'],
  ['. ./up.sh', 'keeps running'],
  ['. ./up.sh && kvorum status', 'keeps running'],
  ['. ./up.sh && kvorum start --data-dir other', 'keeps running'],
  ['. ./nested.sh && npm run seed', 'keeps running'],
  ['. ./nested.sh && npm run etcd -- status', 'keeps running'],
  ['. ./late.sh && exec node npm.cjs kvorum status', 'keeps running'],
  ['perl up.pl dev-up', 'keeps running'],
  ['exec perl up.pl "dev-up kvorum start"', 'keeps running'],
  ['node up.cjs', 'keeps running'],
  ['RUN="npm run etcd" node up.cjs', 'keeps running'],
  ['DETACH=1 node up.cjs kvorum', 'keeps running'],
  ['NO_PROC=1 exec kvorum start', 'stops'],
  ['NO_PROC=1 exec setsid kvorum start', 'keeps running'],
  ['NO_PROC=1 exec nohup kvorum start', 'keeps running'],
];

for (const [script, expected] of CASES) {
  test(`a command ${expected} after the exit of npm with the script: ${script}`, needsLinux('reads /proc'), async t => {
    const cwd = temporaryDirectory(t);
    const scripts = { dev: script, nested: 'npm run etcd', etcd: 'kvorum start' };
    mkdirSync(join(cwd, 'node_modules', '.bin'), { recursive: true });
    const project = { 'package.json': JSON.stringify({ scripts }), 'node_modules/.bin/kvorum': FILES.kvorum };
    for (const [name, text] of Object.entries({ ...FILES, ...project }))
      writeFileSync(join(cwd, name), text, { mode: 0o755 });
    const read = (name: string) =>
      eventually(() => existsSync(join(cwd, name)) && readFileSync(join(cwd, name), 'utf8'));
    const env = { PATH: cwd + delimiter + process.env.PATH, npm_config_update_notifier: 'false' };
    const npm = startCommand(t, 'npm', ['run', 'dev'], { cwd, env, detached: true });
    const pid = Number(await read('pid'));
    npm.child.kill('SIGKILL');
    await eventually(() => npm.child.signalCode);
    process.kill(pid, 'SIGUSR2');
    assert.equal(await read('result'), expected);
  });
}
