/** Tests what large ranges cost: the records that are read, and the notice of a large deletion. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.js';
import { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { executeRange } from '../../../src/member/mvcc/range.js';
import { decodeKeyValue, decodeRangeRequest, type RangeRequest, SortOrder, SortTarget } from '../../../src/wire/kv.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';

test('a range reads only the records whose values it needs, and those of keys that were deleted since', t => {
  const store = new MemoryStateStore();
  const mvcc = new Mvcc(store);
  // The writes have the revisions 2 to 9.
  for (const write of ['a', 'b', 'c', 'a', 'b', 'a', '-b', 'b']) {
    mvcc.begin();
    if (write.startsWith('-')) mvcc.deleteRange(Buffer.from(write.slice(1)), undefined);
    else mvcc.put(Buffer.from(write), Buffer.from(write.toUpperCase()), 0n);
    mvcc.end();
  }
  const { mock } = t.mock.method(store, 'getRecord');
  const range = (fields: Partial<RangeRequest>): string => {
    mock.resetCalls();
    const request = {
      ...decodeRangeRequest(EMPTY_BYTES),
      key: Buffer.from('a'),
      rangeEnd: Buffer.from('z'),
      ...fields,
    };
    const kvs = executeRange(mvcc, request).kvs.map(record => {
      const { key, value, createRevision, modRevision, version } = decodeKeyValue(record);
      return `${Buffer.from(key)}${Buffer.from(value)} ${createRevision}-${modRevision} v${version}`;
    });
    return `${kvs.join(', ')}; ${mock.callCount()} read`;
  };
  const newest = { sortTarget: SortTarget.Create, sortOrder: SortOrder.Descend, limit: 1 };
  assert.equal(range({ keysOnly: true }), 'a 2-7 v3, b 9-9 v1, c 4-4 v1; 0 read');
  assert.equal(range({ keysOnly: true, revision: 6 }), 'a 2-5 v2, b 3-6 v2, c 4-4 v1; 1 read');
  assert.equal(range(newest), 'bB 9-9 v1; 1 read');
  assert.equal(range({ ...newest, maxCreateRevision: 8, keysOnly: true }), 'c 4-4 v1; 0 read');
  assert.equal(range({ minModRevision: 7 }), 'aA 2-7 v3, bB 9-9 v1; 2 read');
});

test('a write reports once that it is large, while it deletes its keys', () => {
  const mvcc = new Mvcc(new MemoryStateStore());
  const keysLeft: number[] = [];
  mvcc.onLargeWrite = () => keysLeft.push(25_000 - mvcc.changes);
  mvcc.begin();
  for (let at = 0; at < 25_000; at += 1) mvcc.put(Buffer.from(`${at}`), EMPTY_BYTES, 0n);
  mvcc.end();
  mvcc.begin();
  assert.equal(mvcc.deleteRange(Buffer.from('0'), null), 25_000);
  assert.deepEqual(keysLeft, [14_999]);
});
