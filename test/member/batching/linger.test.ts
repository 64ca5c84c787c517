import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Linger } from '../../../src/member/batching/linger.js';

const ROUND_MS = 20;

/** Commits eight writes while one is queued, of which `returning` come back in time. Returns whether the leader lingers. */
function commit(linger: Linger, returning: number): boolean {
  linger.begin(8, 1, ROUND_MS, 0);
  const lingers = linger.waitMs(1, 0) > 0;
  assert.equal(linger.waitMs(1 + returning, 10), 0);
  return lingers;
}

/** Returns the number of commits before the next one after which the leader lingers. */
function countSkippedCommits(linger: Linger, returning: number): number {
  let skipped = 0;
  while (!commit(linger, returning)) skipped += 1;
  return skipped;
}

test('a linger ends when the answered writes are back, or after half a round', () => {
  const waitsMs = [
    [4, 101],
    [5, 101],
    [4, 110],
  ].map(([queued, nowMs]) => {
    const linger = new Linger();
    linger.begin(3, 2, ROUND_MS, 100);
    return linger.waitMs(queued!, nowMs!);
  });
  assert.deepEqual(waitsMs, [9, 0, 0]);
});

test('the backoff grows with each linger that misses more than a quarter of the writes, and decays with the others', () => {
  const linger = new Linger();
  const skipped = [5, 5, 5, 5, 5, 5, 5, 6, 8, 8, 5, 5].map(returning => countSkippedCommits(linger, returning));
  assert.deepEqual(skipped, [0, 0, 2, 8, 32, 64, 64, 64, 0, 0, 0, 8]);
});

test('a linger that has delayed no write causes no backoff', () => {
  const linger = new Linger();
  for (let number = 0; number < 5; number += 1) {
    linger.begin(8, 0, ROUND_MS, 0);
    assert.deepEqual([linger.waitMs(0, 0), linger.waitMs(1, 400)], [0, 0]);
  }
  assert.equal(countSkippedCommits(linger, 8), 0);
});
