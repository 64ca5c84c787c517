import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';

test('Prng produces a stable stream for a given seed', () => {
  const prng = new Prng(42);
  const first = Array.from({ length: 4 }, () => prng.nextUint32());
  const again = new Prng(42);
  assert.deepEqual(
    first,
    Array.from({ length: 4 }, () => again.nextUint32()),
  );
  // A changed generator would silently change what every recorded seed replays.
  assert.deepEqual(first, [2724025248, 291939781, 3952452788, 2872481941]);
});

test('Prng produces unrelated streams for adjacent seeds and seeds beyond 32 bits', () => {
  const seen = new Set<number>();
  for (const seed of [0, 1, 2, 3, -1, 2 ** 32, 2 ** 32 + 1, Number.MAX_SAFE_INTEGER])
    seen.add(new Prng(seed).nextUint32());
  assert.equal(seen.size, 8);
});

test('Prng.nextBelow and nextFloat are in range and uniform', () => {
  const prng = new Prng(7);
  const counts = new Array<number>(10).fill(0);
  for (let i = 0; i < 100_000; i++) counts[prng.nextBelow(10)]! += 1;
  // Each bucket: mean 10,000, standard deviation 95; six deviations, and the seed is fixed.
  for (const count of counts) assert.ok(Math.abs(count - 10_000) < 570, `bucket of ${count}`);
  assert.equal(prng.nextBelow(1), 0);
  assert.ok(prng.nextBelow(2 ** 32) < 2 ** 32);
  assert.throws(() => prng.nextBelow(0), /bound/);
  for (let i = 0; i < 1000; i++) {
    const value = prng.nextFloat();
    assert.ok(value >= 0 && value < 1);
  }
});
