/** The order of a sorted range: its ties and its limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_BYTES } from '../../src/base/bytes.js';
import { Prng } from '../../src/base/prng.js';
import { decodeRangeRequest, type RangeRequest, SortOrder, SortTarget } from '../../src/wire/kv.js';
import { RangeOrder, type SortFields } from '../../src/wire/range-order.js';

/** Orders keys with these versions, and returns their positions in the key order. */
function arrange(versions: readonly number[], fields: Partial<RangeRequest>): { keys: number[]; more: boolean } {
  const order = new RangeOrder<SortFields>({ ...decodeRangeRequest(EMPTY_BYTES), ...fields });
  for (const [at, version] of versions.entries()) {
    order.add({ createRevision: at + 1, modRevision: at + 1, version, value: Uint8Array.of(version) });
  }
  const { candidates, more } = order.finish();
  return { keys: candidates.map(({ modRevision }) => modRevision - 1), more };
}

/** Sorts the keys a, b, c and so on by version, and returns their order. Each digit is the version of one key. */
function sortByVersion(versions: string, sortOrder: number, minModRevision = 0): string {
  const { keys } = arrange([...versions].map(Number), { sortTarget: SortTarget.Version, sortOrder, minModRevision });
  return String.fromCharCode(...keys.map(at => 0x61 + at));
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

test('a limit returns the first keys of the order without a limit, also among ties', () => {
  const prng = new Prng(1);
  const versions = Array.from({ length: 500 }, () => prng.nextBelow(20));
  for (const sortTarget of Object.values(SortTarget)) {
    for (const sortOrder of [SortOrder.Ascend, SortOrder.Descend]) {
      const request = { sortTarget, sortOrder, minModRevision: 101 };
      const { keys } = arrange(versions, request);
      assert.equal(keys.length, 400);
      for (const limit of [1, 2, 19, 63, 64, 150, 399, 400, 401]) {
        assert.deepEqual(arrange(versions, { ...request, limit }), { keys: keys.slice(0, limit), more: limit < 400 });
      }
    }
  }
});
