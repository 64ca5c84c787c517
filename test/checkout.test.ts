/** A clone on another machine: its line endings, and the script behind `npm test`. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { temporaryDirectory } from './support/directory.js';
import { packageRoot } from './support/package-root.js';
import { requirePeer } from './support/peers.js';

/** Returns a new directory with copies of these files of the checkout. */
async function copyFiles(t: TestContext, files: readonly string[]): Promise<string> {
  const path = temporaryDirectory(t);
  for (const file of files) cpSync(join(packageRoot, file), join(path, file));
  return path;
}

test('with core.autocrlf, as in Git for Windows, only batch files are checked out with CRLF', async t => {
  if (requirePeer(t, 'git') === undefined) return;
  const files = ['src/index.ts', 'image/etcd', 'README.md', 'exec.cmd'];
  const cwd = await copyFiles(t, ['.gitattributes', ...files]);
  // A Git hook that runs the tests sets variables that point to the real repository.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GIT_')));
  for (const args of ['init', 'add .', 'checkout-index --all --prefix=clone/']) {
    execFileSync('git', ['-c', 'core.autocrlf=true', ...args.split(' ')], { cwd, env, stdio: 'ignore' });
  }
  const withCrlf = files.filter(file => readFileSync(join(cwd, 'clone', file), 'utf8').includes('\r'));
  assert.deepEqual(withCrlf, ['exec.cmd']);
});

test('a test run fails if it finds no test files or no tests, and finds those in nested folders', async t => {
  const runner = ['dist/test/run.js', 'dist/test/support/package-root.js', 'dist/src/runtime/platform.js'];
  const cwd = await copyFiles(t, ['package.json', 'test/unit-folders.json', ...runner]);
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const runWith = (source?: string): number | null => {
    for (const file of source === undefined ? [] : ['test/base/a/b.test.ts', 'dist/test/base/a/b.test.js']) {
      mkdirSync(dirname(join(cwd, file)), { recursive: true });
      writeFileSync(join(cwd, file), source as string);
    }
    return spawnSync(process.execPath, ['dist/test/run.js', 'quick'], { cwd, env }).status;
  };
  const sources = [undefined, '', "(await import('node:test')).test('passes', () => {});"];
  assert.deepEqual(sources.map(runWith), [1, 1, 0]);
});
