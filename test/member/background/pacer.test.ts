import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Pacer } from '../../../src/member/background/pacer.js';

/** Runs a turn in each millisecond of a second. Returns the pacer, and the records of the slices that were due. */
function runSecond(recordsPerSecond: number, recordsPerKey = 2) {
  const pacer = new Pacer();
  const slices: number[] = [];
  for (let nowMs = 1; nowMs <= 1_000; nowMs++) {
    pacer.advance(nowMs, Math.floor((nowMs * recordsPerSecond) / 1_000));
    slices.push(pacer.takeSlice(1_000, recordsPerKey));
  }
  return { pacer, slices };
}

test('a member is under load from 1,000 records per second on, until a window without them has passed', () => {
  assert.equal(runSecond(900).pacer.isUnderLoad, false);
  const { pacer } = runSecond(1_000);
  assert.equal(pacer.isUnderLoad, true);
  pacer.advance(1_100, 1_000);
  assert.equal(pacer.isUnderLoad, false);
});

test('a paced compaction reads 20,000 records per second, or twice the new records, in short slices', () => {
  const describe = (rate: number) => {
    const { slices } = runSecond(rate);
    return [slices.reduce((sum, records) => sum + records), Math.max(...slices)];
  };
  assert.deepEqual([1_000, 10_000, 50_000].map(describe), [
    [20_000, 200],
    [20_000, 200],
    [100_000, 200],
  ]);
});

test('a paced compaction of a store with few old revisions reads 4,000 records per second at any write rate', () => {
  const count = (recordsPerKey: number) => runSecond(50_000, recordsPerKey).slices.reduce((sum, each) => sum + each);
  assert.deepEqual([1, 1.25, 1.26].map(count), [4_000, 4_000, 100_000]);
});

test('after a stall or a rollback, the pacer allows one slice and does not make up for the rest', () => {
  const { pacer } = runSecond(10_000);
  pacer.advance(5_000, 0);
  assert.deepEqual([pacer.takeSlice(1_000, 2), pacer.takeSlice(1_000, 2), pacer.isUnderLoad], [1_000, 0, false]);
});
