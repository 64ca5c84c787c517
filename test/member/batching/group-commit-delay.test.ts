import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BurstDetector } from '../../../src/member/batching/burst-detector.js';
import { GroupCommitDelay } from '../../../src/member/batching/group-commit-delay.js';

test('a leader waits up to 2 ms for the commit of its last write, unless it has entries to apply', () => {
  const delay = new GroupCommitDelay();
  const waitMs = (committedIndex: number, appliedIndex: number, nowMs: number) =>
    delay.waitMs({ committedIndex, appliedIndex }, nowMs);
  assert.equal(waitMs(0, 0, 0), 0);
  delay.wrote(9, 100);
  assert.deepEqual([waitMs(5, 5, 100.5), waitMs(5, 5, 102), waitMs(7, 5, 101), waitMs(9, 9, 101)], [1.5, 0, 0, 0]);
});

test('a burst is a number of writes without a gap of 10 ms', () => {
  const burst = new BurstDetector(3);
  const isInBurstAfter = (nowMs: number): boolean => {
    burst.appended(nowMs);
    return burst.isInBurst;
  };
  assert.deepEqual([0, 9, 18, 19, 29].map(isInBurstAfter), [false, false, true, true, false]);
});
