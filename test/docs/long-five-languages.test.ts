/** Runs the example test that docs/lab.md shows in five languages. long-go.test.ts covers Go. */
import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { requirePeer, requirePython } from '../support/peers.js';
import { blocks, runExample } from './lab-examples.js';

test('the Python example in docs/lab.md passes', async t => {
  const python3 = requirePython(t);
  if (python3 !== undefined) await runExample(t, 'python', { programs: { python3 } });
});

test('the Java example in docs/lab.md passes', async t => {
  const java = requirePeer(t, 'java');
  if (java !== undefined) await runExample(t, 'java', { programs: { java } });
});

test('the shell example in docs/lab.md passes', async t => {
  if (requirePeer(t, 'etcdctl') !== undefined && requirePeer(t, 'curl') !== undefined) await runExample(t, 'sh');
});

test('the TypeScript example in docs/lab.md passes', async t => {
  const text = blocks.find(({ text: each }) => each.includes('kvorum/testing'))?.text ?? '';
  const directory = temporaryDirectory(t);
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(packageRoot, join(directory, 'node_modules', 'kvorum'));
  // The example uses no TypeScript syntax, so it runs as JavaScript.
  writeFileSync(join(directory, 'lock.test.mjs'), text);
  const output = await readOutput(process.execPath, ['--test', 'lock.test.mjs'], { cwd: directory });
  assert.match(output, /^(#|ℹ) pass 1$/m, output);
});
