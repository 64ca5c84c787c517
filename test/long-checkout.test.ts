/** The line endings of a clone on another machine. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { inOwnRepository, readOutput } from './support/command.js';
import { temporaryDirectory } from './support/directory.js';
import { packageRoot } from './support/package-root.js';
import { requirePeer } from './support/peers.js';

test('with core.autocrlf, as in Git for Windows, only batch files are checked out with CRLF', async t => {
  if (requirePeer(t, 'git') === undefined) return;
  const files = ['src/index.ts', 'image/etcd', 'README.md', 'exec.cmd'];
  const cwd = temporaryDirectory(t);
  for (const file of ['.gitattributes', ...files]) cpSync(join(packageRoot, file), join(cwd, file));
  for (const args of ['init', 'add .', 'checkout-index --all --prefix=clone/']) {
    await readOutput('git', ['-c', 'core.autocrlf=true', ...args.split(' ')], inOwnRepository(cwd));
  }
  const withCrlf = files.filter(file => readFileSync(join(cwd, 'clone', file), 'utf8').includes('\r'));
  assert.deepEqual(withCrlf, ['exec.cmd']);
});
