/** The order of ties in a sorted range. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_BYTES } from '../../src/base/bytes.js';
import { decodeKeyValue, decodeRangeRequest, encodeKeyValue, SortOrder, SortTarget } from '../../src/wire/kv.js';
import { arrange } from '../../src/wire/range-order.js';

/** Sorts the keys a, b, c and so on by version, and returns their order. Each digit is the version of one key. */
function sortByVersion(versions: string, sortOrder: number, minModRevision = 0): string {
  const records = [...versions].map((version, at) => {
    const revisions = { createRevision: at + 1, modRevision: at + 1, version: Number(version) };
    return encodeKeyValue({ key: Uint8Array.of(0x61 + at), value: EMPTY_BYTES, lease: 0n, ...revisions });
  });
  const request = { ...decodeRangeRequest(EMPTY_BYTES), sortTarget: SortTarget.Version, sortOrder, minModRevision };
  return Buffer.concat(arrange(request, records).map(record => decodeKeyValue(record).key)).toString();
}

test('ties among up to twelve keys stay in key order, counted after the filters', () => {
  assert.equal(sortByVersion('221111111113', SortOrder.Ascend), 'cdefghijkabl');
  assert.equal(sortByVersion('221111111113', SortOrder.Descend), 'labcdefghijk');
  assert.equal(sortByVersion('1111111111111', SortOrder.Ascend, 2), 'bcdefghijklm');
});

test('ties among more than twelve keys are not in key order', () => {
  assert.equal(sortByVersion('2211111111113', SortOrder.Ascend), 'defghijklcbam');
  assert.equal(sortByVersion('2211111111113', SortOrder.Descend), 'mbadefghijklc');
});
