/** The sums of `kvorum top`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TopGrouping } from '../../../src/base/top-sample.js';
import type { RequestKey, TraceRecord } from '../../../src/base/trace-record.js';
import { copyKey } from '../../../src/host/intercept/request.js';
import { RequestTable } from '../../../src/host/top/request-table.js';
import { GrpcCode } from '../../../src/wire/errors.js';

function toKey(operation: RequestKey['operation'], key: string, rangeEnd = ''): RequestKey {
  return copyKey(operation, Buffer.from(key), Buffer.from(rangeEnd));
}

function toRecord(keys: RequestKey[], fields: Partial<TraceRecord> = {}): TraceRecord {
  return { method: 'Put', keys, code: 0, durationMs: 1, ...fields } as TraceRecord;
}

function summarize(by: TopGrouping, records: readonly TraceRecord[], count = 100, depth?: number) {
  const table = new RequestTable(by, depth);
  for (const record of records) table.add(record);
  return table.summarize(2, count).rows;
}

const put = (key: string, fields?: Partial<TraceRecord>) => toRecord([toKey('put', key)], fields);

for (const [keys, group] of [
  [['jobs/1', 'jobs/2'], 'jobs/'],
  [['stats/done', 'stats/done'], 'stats/done'],
  [['jobs/1/2/state', 'jobs/33/4/state'], 'jobs/*/*/'],
  [['/api/0b9f3a52-77c1/a', '/api/deadbee5/b'], '/api/*/'],
  [['audit/2026-01-09T12:00:00Z/a', 'audit/01ARZ3NDEKTSV4RRFFQ69G5FAV/b'], 'audit/*/'],
  [['job1', 'job2\n'], 'job*'],
  [['\x1b[J/a', '\x1b[J/b'], '\\x1b[J/'],
] as const) {
  test(`by prefix, the keys ${JSON.stringify(keys)} share the row ${group}`, () => {
    const rows = summarize(
      'prefix',
      keys.map(key => put(key)),
    );
    assert.deepEqual(
      rows.map(row => [row.group, row.calls]),
      [[group, 2]],
    );
  });
}

for (const [key, rangeEnd, ...groups] of [
  ['audit/17/ann', '', 'audit/', 'audit/17/'],
  ['/registry/pods/default/db', '', '/registry/', '/registry/pods/'],
  ['jobs/17', '', 'jobs/', 'jobs/17'],
  ['job17', '', 'job17', 'job17'],
  ['/', '', '/', '/'],
  ['a//b', '', 'a/', 'a//'],
  ['jobs/', 'jobs0', 'jobs/', 'jobs/*'],
  ['a/1', 'z', 'a/', 'a/1..z'],
  ['\0', '\0', '*', '*'],
  ['\xff/\x1b/a', '', '\\xff/', '\\xff/\\x1b/'],
] as const) {
  test(`with a depth of 1 and 2, ${JSON.stringify([key, rangeEnd])} is in the rows ${groups.join(' and ')}`, () => {
    const record = toRecord([copyKey('get', Buffer.from(key, 'latin1'), Buffer.from(rangeEnd))]);
    assert.deepEqual(
      [1, 2].map(depth => summarize('prefix', [record], 1, depth)[0]?.group),
      groups,
    );
  });
}

test('a transaction counts once for each key, and its failed comparison only for the compared key', () => {
  const keys = [toKey('compare', 'hot'), toKey('compare', 'hot'), toKey('put', 'hot'), toKey('get', 'a/', 'a0')];
  const records = [true, false, false].map(succeeded => toRecord(keys, { method: 'Txn', succeeded }));
  const rows = summarize('key', [...records, toRecord(keys, { method: 'Txn', code: 14 })]);
  assert.deepEqual(
    rows.map(({ group, calls, errors, compares, comparesFailed }) => [group, calls, errors, compares, comparesFailed]),
    [
      ['hot', 4, 1, 3, 2],
      ['a/*', 4, 1, 0, 0],
    ],
  );
});

test('a row has rates per second, keys per call, and a p99 at most 3% above the exact one', () => {
  const fields = { client: 'a:1', user: 'alice', requestBytes: 1, responseBytes: 2, keysRead: 7 };
  const [row] = summarize(
    'client',
    Array.from({ length: 200 }, (_, at) => put('a', { ...fields, durationMs: at === 0 ? 9_000 : at })),
  );
  assert.ok(row !== undefined && row.p99Ms >= 198 && row.p99Ms <= 198 * 1.03, `p99 ${row?.p99Ms}`);
  assert.deepEqual(
    [row.group, row.callsPerSecond, row.bytesPerSecond, row.keysReadPerCall],
    ['a:1 alice', 100, 300, 7],
  );
});

test('by client, replicas with the same name have separate rows', () => {
  const records = ['a:1', 'a:2'].map(client => put('a', { client, clientName: 'api' }));
  assert.deepEqual(
    summarize('client', records).map(({ group }) => group),
    ['api a:1', 'api a:2'],
  );
});

test('a full table keeps a rare, slow request and a key that becomes hot late, and evicts other rows', () => {
  const records = [put('slow', { durationMs: 2_000 })];
  for (let at = 0; at < 30_000; at++) records.push(put(`warm/${at % 1_000}`));
  for (let at = 0; at < 20_000; at++) records.push(put(at % 200 === 0 ? 'hot' : `cold/${at}`));
  const rows = summarize('key', records, Number.MAX_SAFE_INTEGER);
  assert.ok(rows.length <= 4_000, `${rows.length} rows`);
  const busiest = summarize('key', records, 2);
  assert.deepEqual(
    busiest.map(({ group }) => group),
    ['hot', 'slow'],
  );
  // The key may lose the calls before one eviction, which follows at most 4,000 new rows.
  assert.ok((busiest[0]?.calls ?? 0) >= 80, `${busiest[0]?.calls} of 100 calls`);
});

for (const [method, code, errors] of [
  ['Watch', 'Canceled', 0],
  ['LeaseKeepAlive', 'Canceled', 0],
  ['Observe', 'Canceled', 0],
  ['Lock', 'Canceled', 0],
  ['Campaign', 'Canceled', 0],
  ['Range', 'Canceled', 1],
  ['Lock', 'DeadlineExceeded', 1],
  ['Watch', 'OutOfRange', 1],
  ['LeaseKeepAlive', 'NotFound', 1],
] as const) {
  test(`a ${method} that ends with ${code} counts as a call and as ${errors === 0 ? 'no' : 'an'} error`, () => {
    const [row] = summarize('key', [toRecord([], { method, code: GrpcCode[code] })]);
    assert.deepEqual([row?.calls, row?.errors], [1, errors]);
  });
}
