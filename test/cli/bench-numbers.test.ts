import assert from 'node:assert/strict';
import { test } from 'node:test';
import { median } from '../../src/cli/bench/numbers.js';

test('median returns the mean of the middle two values for an even count', () => {
  assert.deepEqual([[], [3], [1.5, 0.5], [10, 1, 2], [4, 1, 20, 2]].map(median), [Number.NaN, 3, 1, 2, 3]);
});
