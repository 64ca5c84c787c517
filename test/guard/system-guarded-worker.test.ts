/** Without the termination lock, these terminations deadlock or abort the process. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { GuardedWorker } from '../../src/host/guarded-worker.js';
import { temporaryDirectory } from '../support/directory.js';
import { withDeadline } from '../support/wait.js';

function startJob(t: TestContext, name: keyof typeof import('./store-jobs.js')): GuardedWorker {
  const job = { name, task: join(temporaryDirectory(t), 'store') };
  return new GuardedWorker({ name, entry: join(import.meta.dirname, 'store-jobs.js'), job });
}

for (const [job, activity] of [
  ['write', 'a write transaction'],
  ['readStatistics', 'a native call'],
  ['declareFunctions', 'the declaration of a system call'],
] as const) {
  test(`a guarded worker can be terminated during ${activity}`, async t => {
    const worker = startJob(t, job);
    await withDeadline(once(worker, 'message'), activity);
    assert.equal(await withDeadline(worker.terminate(), 'the termination'), 1);
  });
}

test('a guarded worker reports the error that has aborted a transaction', async t => {
  const [error] = await withDeadline(once(startJob(t, 'failInTransaction'), 'error'), 'the error');
  assert.equal(error.code, 'JOB_FAILED');
});
