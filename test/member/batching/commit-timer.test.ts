import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CommitTimer } from '../../../src/member/batching/commit-timer.js';

/** Returns, for batches with these commit times, how long after its arrival each one is overdue by 10 ms. */
function listDeadlinesMs(commitTimesMs: readonly number[]): number[] {
  const timer = new CommitTimer();
  return commitTimesMs.map((commitMs, committed) => {
    const arrivedMs = 1_000 * committed;
    timer.update(committed + 1, committed, arrivedMs);
    const deadlineMs = timer.overdueMs(10) - arrivedMs;
    timer.update(committed + 1, committed + 1, arrivedMs + commitMs);
    assert.equal(timer.overdueMs(10), Number.POSITIVE_INFINITY);
    return deadlineMs;
  });
}

test('the usual commit time rises by at most 10 ms and falls by at most 2 ms with each batch', () => {
  assert.deepEqual(listDeadlinesMs([20, 20, 20, 5, 20, 90, 20, 20]), [10, 20, 30, 30, 28, 30, 40, 38]);
});

test('every 32nd batch is due at once', () => {
  const deadlinesMs = listDeadlinesMs(Array.from({ length: 70 }, () => 20));
  assert.deepEqual(
    deadlinesMs.flatMap((ms, at) => (ms === 0 ? [at + 1] : [])),
    [32, 64],
  );
});

test('further entries do not extend the deadline of an uncommitted batch', () => {
  const timer = new CommitTimer();
  timer.update(5, 2, 100);
  timer.update(9, 4, 105);
  assert.equal(timer.overdueMs(10), 110);
  timer.update(9, 5, 120);
  assert.equal(timer.overdueMs(10), 140);
});
