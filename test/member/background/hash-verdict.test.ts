/** Tests the classification of members by hash: agreeing, different or unknown. Unknown never counts as agreeing. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareHashes, type HashResult, type Verdict } from '../../../src/member/background/hash-verdict.js';

const result = (hash: number, changes: Partial<HashResult> = {}): HashResult => ({
  hash,
  revision: 10,
  compactRevision: 4,
  currentRevision: 10,
  ...changes,
});

function compare(others: (HashResult | undefined)[], confirmed: HashResult | undefined = result(7)): Verdict {
  const entries = others.map((one, at) => [BigInt(at + 2), one] as const);
  return compareHashes({ self: 1n, own: result(7), others: new Map(entries), confirmed });
}

test('members with equal hashes all agree', () => {
  assert.deepEqual(compare([result(7), result(7)]), { different: [], unknown: [], agreeing: [2n, 3n] });
  assert.deepEqual(compare([]), { different: [], unknown: [], agreeing: [] });
});

test('members that did not respond, or have compacted to another revision, are unknown', () => {
  assert.deepEqual(compare([undefined, result(9, { compactRevision: 3 })]), {
    different: [],
    unknown: [2n, 3n],
    agreeing: [],
  });
});

test('the majority hash wins, even against the member that compares', () => {
  assert.deepEqual(compare([result(7), result(8)]).different, [3n]);
  assert.deepEqual(compare([result(8), result(8)]).different, [1n]);
  assert.deepEqual(compare([result(8), result(8), result(9), result(7)]).different, [2n, 3n, 4n]);
});

test('without a majority, members that differ from the one that compares are reported', () => {
  assert.deepEqual(compare([result(8)]).different, [2n]);
  assert.deepEqual(compare([result(8), undefined]).different, [2n]);
  assert.deepEqual(compare([result(8), result(9)]).different, [2n, 3n]);
});

test('no healthy member is ahead of a leader that has confirmed its leadership', () => {
  assert.deepEqual(compare([result(7, { currentRevision: 11 })]).different, [2n]);
  assert.deepEqual(compare([result(7, { compactRevision: 5 })]).different, [2n]);
  const later = result(3, { revision: 20, currentRevision: 20, compactRevision: 9 });
  assert.deepEqual(compare([result(7, { currentRevision: 20 }), result(1, { compactRevision: 9 })], later), {
    different: [],
    unknown: [3n],
    agreeing: [2n],
  });
});

test('a member whose own hash changes at the same revision is reported', () => {
  assert.deepEqual(compare([result(7)], result(8)).different, [1n]);
  assert.deepEqual(compare([result(7)], result(8, { compactRevision: 6 })).different, []);
});
