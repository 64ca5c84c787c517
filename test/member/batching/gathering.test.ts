import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Gathering } from '../../../src/member/batching/gathering.js';
import { Streak } from '../../../src/member/batching/streak.js';

test('a leader waits for the commit of its last write, but not for long, and not with entries to apply', () => {
  const gathering = new Gathering();
  const waitMs = (committedIndex: number, appliedIndex: number, nowMs: number) =>
    gathering.waitMs({ committedIndex, appliedIndex }, nowMs);
  assert.equal(waitMs(0, 0, 0), 0);
  gathering.wrote(9, 100);
  assert.deepEqual([waitMs(5, 5, 100.5), waitMs(5, 5, 102), waitMs(7, 5, 101), waitMs(9, 9, 101)], [1.5, 0, 0, 0]);
});

test('a streak is many writes without a pause', () => {
  const streak = new Streak(3);
  const isLongAfter = (nowMs: number): boolean => {
    streak.appended(nowMs);
    return streak.isLong;
  };
  assert.deepEqual([0, 9, 18, 19, 29].map(isLongAfter), [false, false, true, true, false]);
});
