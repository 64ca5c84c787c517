import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LoopShare } from '../../src/http2/loop-share.js';

test('LoopShare sleeps in proportion to the work, once at least 1 ms is owed', () => {
  const share = new LoopShare(7);
  const intervals = [
    // [start, end, expected sleep]
    [100, 100.1, 0],
    [100.1, 100.2, 1.4],
    [101.6, 101.7, 0], // the sleep was taken in full
    [101.7, 102.7, 7.7],
    [110.4, 110.5, 0],
    [500, 501, 7],
    [501, 502, 14], // the sleep was skipped
  ] as const;
  const sleeps = intervals.map(([started, ended]) => Math.round(share.recordWork(started, ended) * 10) / 10);
  assert.deepEqual(
    sleeps,
    intervals.map(([, , sleep]) => sleep),
  );
});

test('LoopShare throws if time goes backward', () => {
  const share = new LoopShare(7);
  share.recordWork(100, 101);
  assert.throws(() => share.recordWork(100.5, 102), /time must not go backward/);
});
