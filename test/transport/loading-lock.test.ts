/** The lock depends on where V8 checks for termination, so this test matters on every new release of Node.js. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { eventually, withDeadline } from '../support/wait.js';
import type { Progress } from './loading-lock.worker.js';

test('a thread that holds a loading lock completes its load after its parent is terminated', async t => {
  const createCell = () => new Int32Array(new SharedArrayBuffer(4));
  const progress: Progress = { locked: createCell(), terminated: createCell(), loaded: createCell() };
  const parent = new Worker(new URL('./loading-lock.worker.js', import.meta.url), { workerData: { progress } });
  t.after(() => parent.terminate());
  await eventually(() => Atomics.load(progress.locked, 0) === 1);
  const termination = parent.terminate();
  Atomics.store(progress.terminated, 0, 1);
  Atomics.notify(progress.terminated, 0);
  await withDeadline(termination, 'the termination');
  assert.equal(Atomics.load(progress.loaded, 0), 1);
});
