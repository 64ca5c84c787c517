import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareByteString, fromByteString, toByteString } from '../../src/base/byte-string.js';

function withoutBuffer<Result>(run: () => Result): Result {
  const descriptor = Object.getOwnPropertyDescriptor(globalThis, 'Buffer')!;
  Reflect.deleteProperty(globalThis, 'Buffer');
  try {
    return run();
  } finally {
    Object.defineProperty(globalThis, 'Buffer', descriptor);
  }
}

test('a byte string has every byte as Latin-1, at any length, and also on a page without Buffer', () => {
  for (const length of [0, 1, 64, 65, 4_095, 4_096, 4_097, 200_000]) {
    const bytes = Uint8Array.from({ length: length + 1 }, (_, at) => at % 257).subarray(1);
    const expected = Buffer.from(bytes).toString('latin1');
    assert.deepEqual([toByteString(bytes), withoutBuffer(() => toByteString(bytes))], [expected, expected]);
    assert.deepEqual(fromByteString(expected), bytes);
  }
});

test('a byte string compares with bytes as Buffer.compare does', () => {
  const keys = [[], [0], [0, 0], [0, 255], [127], [128], [255], [255, 0]].map(bytes => Buffer.from(bytes));
  for (const left of keys) {
    for (const right of keys)
      assert.equal(Math.sign(compareByteString(toByteString(left), right)), left.compare(right));
  }
});
