import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { temporaryDirectory } from '../support/directory.js';
import { withDeadline } from '../support/wait.js';

test('a host in a worker locks its directory but loads no addon, where a termination would abort', async t => {
  const host = new Worker(new URL('./first-start.worker.js', import.meta.url), { workerData: temporaryDirectory(t) });
  const messages: unknown[] = [];
  host.on('message', message => messages.push(message));
  await withDeadline(once(host, 'exit'), 'the exit of the host');
  assert.deepEqual(messages, ['starting', []]);
});
