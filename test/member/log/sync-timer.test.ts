import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SyncTimer } from '../../../src/member/log/sync-timer.js';

const CASES: [name: string, syncsMs: number[], bytes: number, slowMs: number, stepScale: number][] = [
  ['three slow fsyncs do not make a disk slow', [20, 20, 20], 0, 0, 1],
  ['the estimate is the shortest of the last four fsyncs', [3, 9, 5, 500, 7], 0, 5, 2],
  ['a disk is fast below 2 ms', [2, 2, 1.9, 2], 0, 0, 1],
  ['a disk is slow from 2 ms', [2, 2, 2, 2], 0, 2, 1],
  ['one fast fsync makes a disk fast again', [20, 20, 20, 20, 1], 0, 0, 1],
  ['large records do not make a disk slow', [6, 6, 6, 6], 1_000_000, 0, 1],
  ['large records do not hide a slow disk', [25, 25, 25, 25], 1_000_000, 20, 8],
  ['a delay of a minute counts as 30 ms', [60_000, 60_000, 60_000, 60_000], 0, 30, 8],
];

for (const [name, syncsMs, bytes, slowMs, stepScale] of CASES) {
  test(`SyncTimer: ${name}`, () => {
    const timer = new SyncTimer();
    for (const syncMs of syncsMs) timer.record(bytes, syncMs);
    assert.deepEqual([timer.slowMs, timer.isSlow, timer.stepScale], [slowMs, slowMs > 0, stepScale]);
  });
}
