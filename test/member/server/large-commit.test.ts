/** Tests for how many ticks the commit of a large buffer waits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LargeCommit } from '../../../src/member/server/large-commit.js';

/** Returns the ticks until a large buffer is committed, if a peer is busy for the first `busyTicks`. */
function countTicks(position: number, busyTicks: number): number {
  const commit = new LargeCommit(position);
  for (let tick = 0; tick < 200; tick += 1) {
    commit.tick(false);
    commit.update(99_999);
    assert.equal(commit.isWaiting, false);
  }
  let ticks = 0;
  for (commit.update(100_000); commit.isWaiting; commit.update(100_000)) commit.tick(ticks++ < busyTicks);
  return ticks;
}

test('a large commit waits longer at a later position, and until no peer is busy, but not for ever', () => {
  assert.deepEqual([countTicks(0, 0), countTicks(1, 0), countTicks(2, 0), countTicks(3, 0)], [3, 6, 9, 3]);
  assert.equal(countTicks(1, 20), 26);
  assert.equal(countTicks(0, Number.POSITIVE_INFINITY), 100);
});
