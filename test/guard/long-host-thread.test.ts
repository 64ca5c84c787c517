/** Clusters whose host is a worker thread. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { readOutput } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { withDeadline } from '../support/wait.js';

test('terminating the host thread of a writing cluster completes, and loses no acknowledged write', async () => {
  await readOutput(process.execPath, [
    join(import.meta.dirname, '../../bench/terminate.js'),
    '--rounds=10',
    '--members=1',
  ]);
});

test('a cluster in a worker thread restarts a killed member, reports its busy time and restores a snapshot', async t => {
  const host = new Worker(new URL('./features.worker.js', import.meta.url), { workerData: temporaryDirectory(t) });
  assert.deepEqual(await withDeadline(once(host, 'exit'), 'the exit of the host'), [0]);
});
