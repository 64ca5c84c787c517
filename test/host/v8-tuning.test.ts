import assert from 'node:assert/strict';
import { test } from 'node:test';
import { growingPercent } from '../../src/host/v8-tuning.js';

test('growingPercent lets a small heap grow with the traffic, and limits a large heap', () => {
  const percent = (megabytesPerSecond: number, heapMegabytes: number) =>
    growingPercent(megabytesPerSecond * 1e6, heapMegabytes * 1e6);
  assert.deepEqual([percent(8, 10), percent(25, 10), percent(200, 10), percent(200, 500)], [200, 500, 900, 200]);
});
