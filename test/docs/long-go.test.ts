/** Compiles and runs the Go example in examples/lab. */
import { test } from 'node:test';
import { requirePeer } from '../support/peers.js';
import { runExample } from './lab-examples.js';

test('the Go example in examples/lab passes', async t => {
  if (requirePeer(t, 'go') === undefined) return;
  await runExample(t, 'lock_test.go');
});
