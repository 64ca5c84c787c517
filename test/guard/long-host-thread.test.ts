/** Clusters whose host is a worker thread. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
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

test('terminating a host thread at any time of its first start completes', async t => {
  const base = temporaryDirectory(t);
  // Growing steps bound the number of rounds on a slow machine.
  for (let delayMs = 0, hasFinished = false; !hasFinished; delayMs = delayMs * 1.05 + 2) {
    const workerData = join(base, delayMs.toFixed(0));
    const host = new Worker(new URL('./first-start.worker.js', import.meta.url), { workerData });
    host.on('message', message => {
      hasFinished = message !== 'starting';
    });
    await withDeadline(once(host, 'message'), 'the start');
    await delay(delayMs);
    await withDeadline(host.terminate(), `the termination after ${delayMs} ms`);
  }
});

test('a cluster in a worker thread restarts a killed member, reports its busy time and restores a snapshot', async t => {
  const host = new Worker(new URL('./features.worker.js', import.meta.url), { workerData: temporaryDirectory(t) });
  assert.deepEqual(await withDeadline(once(host, 'exit'), 'the exit of the host'), [0]);
});
