/** Installs the packed package into a copy of the example with npm, and runs the example's scripts. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cp, rename } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { after, before, test } from 'node:test';
import { packageRoot } from '../support/package-root.js';
import { createTempDirectory } from '../support/server-process.js';

/** Left by a developer who ran the example in place. */
const GENERATED_FILES = ['node_modules', 'package-lock.json', 'kvorum.tgz'];

const { path: directory, remove } = await createTempDirectory('kvorum-example-');
after(remove);
// The variables of the npm that runs this test would point the inner npm to this checkout.
const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|INIT_CWD|NODE_TEST_CONTEXT)/i.test(name));
const env = { ...Object.fromEntries(inherited), NO_COLOR: '1', npm_config_update_notifier: 'false' };

/** Runs npm and returns its output. Rejects with the output if npm fails. */
function npm(cwd: string, ...args: readonly string[]): Promise<{ stdout: string; stderr: string }> {
  return new Promise((resolve, reject) => {
    execFile('npm', args, { cwd, env }, (error, stdout, stderr) => {
      if (error === null) resolve({ stdout, stderr });
      else reject(new Error(`${error.message}\n${stdout}`));
    });
  });
}

before(async () => {
  const filter = (path: string): boolean => !GENERATED_FILES.includes(basename(path));
  await cp(join(packageRoot, 'examples', 'job-queue'), directory, { recursive: true, filter });
  const { stdout } = await npm(packageRoot, 'pack', '--silent', '--ignore-scripts', '--pack-destination', directory);
  await rename(join(directory, stdout.trim()), join(directory, 'kvorum.tgz'));
  await npm(directory, 'install', '--include=dev', '--prefer-offline', '--no-audit', '--no-fund');
});

test('the job queue example compiles with TypeScript 5', async () => {
  await npm(directory, 'run', 'typecheck');
});

test('the job queue example passes in vitest with both clients', async () => {
  const { stdout } = await npm(directory, 'run', 'test:vitest');
  assert.match(stdout, /Tests +8 passed \(8\)/);
});

test('the job queue example passes in jest with ts-jest and both clients, and jest exits', async () => {
  const { stderr } = await npm(directory, 'run', 'test:jest', '--', '--cacheDirectory', join(directory, 'cache'));
  assert.match(stderr, /Tests: +8 passed, 8 total/);
  assert.doesNotMatch(stderr, /did not exit/);
});
