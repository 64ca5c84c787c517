/** KeyRanges, compared with a key-by-key check. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { utf8Encode as bytes, compareBytes } from '../../src/base/bytes.js';
import { KeyRanges } from '../../src/base/key-ranges.js';

const ENDS = ['', '\0', 'b', 'c', 'd', 'e'];
/** Between neighbors in this list no range begins or ends. */
const KEYS = ['a', 'a\0', 'b', 'b\0', 'c', 'c\0', 'd', 'd\0', 'e', 'e\0', 'f', 'zz'];
const GRANTS = ['a', 'b', 'c', 'd'].flatMap(key => ENDS.map(end => ({ key, end })));

const isWithin = (key: string, from: string, end: string): boolean =>
  end === '' ? key === from : key >= from && (end === '\0' || key < end);

/** Every pair of grants, with the keys that it includes. */
const CASES = GRANTS.flatMap(one =>
  GRANTS.map(other => ({
    name: JSON.stringify([one, other]),
    ranges: new KeyRanges([one, other].map(({ key, end }) => ({ key: bytes(key), rangeEnd: bytes(end) }))),
    granted: KEYS.filter(key => [one, other].some(({ key: from, end }) => isWithin(key, from, end))),
  })),
);

test('KeyRanges.covers agrees with a key-by-key check for every pair of grants, also after a copy by spans', () => {
  for (const { name, ranges, granted } of CASES) {
    const copy = new KeyRanges(ranges.spans);
    for (const key of KEYS) {
      for (const end of ENDS) {
        const inside = KEYS.filter(each => isWithin(each, key, end));
        const expected = (inside.length === 0 ? [key] : inside).every(each => granted.includes(each));
        const results = [ranges, copy].map(each => each.covers(bytes(key), bytes(end)));
        assert.deepEqual(results, [expected, expected], `${name} ${JSON.stringify([key, end])}`);
      }
    }
  }
});

test('KeyRanges.within yields each granted key of a range once and in order', () => {
  let splitRanges = 0;
  for (const { name, ranges, granted } of CASES) {
    for (const start of ['', ...KEYS]) {
      for (const end of ENDS.slice(1)) {
        const parts = [...ranges.within(bytes(start), end === '\0' ? undefined : bytes(end))];
        const found = parts.flatMap(({ from, to }) =>
          KEYS.filter(key => compareBytes(bytes(key), from) >= 0 && (!to || compareBytes(bytes(key), to) < 0)),
        );
        const expected = granted.filter(key => isWithin(key, start, end));
        assert.deepEqual(found, expected, `${name} ${JSON.stringify([start, end])}`);
        assert.equal(parts.length === 0, expected.length === 0);
        if (parts.length > 1) splitRanges += 1;
      }
    }
  }
  assert.ok(splitRanges > 100);
});
