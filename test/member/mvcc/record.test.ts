import assert from 'node:assert/strict';
import { test } from 'node:test';
import { recordKey, tombstoneRecord } from '../../../src/member/mvcc/record.js';
import { encodeKeyValue } from '../../../src/wire/kv.js';

test('recordKey returns the key of a put and of a tombstone, whatever the size of its length prefix', () => {
  for (const length of [0, 1, 127, 128, 255, 256, 16_383, 16_384]) {
    const key = Uint8Array.from({ length }, (_, at) => at + 200);
    const put = encodeKeyValue({ key, createRevision: 2, modRevision: 3, version: 2, value: key, lease: 0n });
    assert.deepEqual(recordKey(put), key);
    assert.deepEqual(recordKey(tombstoneRecord(key)), key);
  }
});
