/** Runs the test that examples/lab has in five languages. long-go.test.ts covers Go. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { requirePeer, requirePython } from '../support/peers.js';
import { LAB_EXAMPLES, runExample } from './lab-examples.js';

test('the Python example in examples/lab passes', async t => {
  const python3 = requirePython(t);
  if (python3 !== undefined) await runExample(t, 'test_lock.py', { programs: { python3 } });
});

test('the Java example in examples/lab passes', async t => {
  const java = requirePeer(t, 'java');
  if (java !== undefined) await runExample(t, 'LockTest.java', { programs: { java } });
});

test('the shell example in examples/lab passes', async t => {
  if (requirePeer(t, 'etcdctl') !== undefined && requirePeer(t, 'curl') !== undefined) await runExample(t, 'lock.sh');
});

test('the JavaScript example in examples/lab passes', async () => {
  const output = await readOutput(process.execPath, ['--test', 'lock.test.js'], { cwd: LAB_EXAMPLES });
  assert.match(output, /^(#|ℹ) pass 1$/m, output);
});
