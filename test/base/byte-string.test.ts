import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareByteString, fromByteString, toByteString } from '../../src/base/byte-string.js';

test('a byte string has every byte as Latin-1, also if it is longer than one call can convert', () => {
  for (const length of [0, 1, 4_095, 4_096, 4_097, 200_000]) {
    const bytes = Uint8Array.from({ length }, (_, at) => at % 257);
    assert.equal(toByteString(bytes), Buffer.from(bytes).toString('latin1'));
    assert.deepEqual(fromByteString(toByteString(bytes)), bytes);
  }
});

test('a byte string compares with bytes as Buffer.compare does', () => {
  const keys = [[], [0], [0, 0], [0, 255], [127], [128], [255], [255, 0]].map(bytes => Buffer.from(bytes));
  for (const left of keys) {
    for (const right of keys)
      assert.equal(Math.sign(compareByteString(toByteString(left), right)), left.compare(right));
  }
});
