import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatGoDuration } from '../../src/base/go-format.js';

test('formatGoDuration prints every unit below the largest, as Go does', () => {
  const texts = [0, 12.4, 999.6, 1_500, 60_000, 3_600_000, 90_061_001].map(formatGoDuration);
  assert.deepEqual(texts, ['0s', '12ms', '1s', '1.5s', '1m0s', '1h0m0s', '25h1m1.001s']);
});
