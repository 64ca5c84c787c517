/** The text of `kvorum top`. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TopRow, TopSample } from '../../src/base/top-sample.js';
import { createPaint } from '../../src/cli/terminal/style.js';
import { formatSample } from '../../src/cli/top/report.js';

const ROW: TopRow = {
  group: 'stats/done',
  method: 'Txn',
  calls: 830,
  callsPerSecond: 83,
  errors: 1,
  compares: 800,
  comparesFailed: 720,
  p99Ms: 12,
  totalMs: 900,
  keysReadPerCall: 0,
  bytesPerSecond: 9_000,
};
const SLOW: TopRow = {
  ...ROW,
  group: 'jobs/',
  method: 'Range',
  calls: 20,
  callsPerSecond: 2,
  errors: 0,
  compares: 0,
  p99Ms: 2_100,
  totalMs: 40_000,
  keysReadPerCall: 30_000,
};
const CLIENT = { client: 'a:1', watches: 1_200, watchesChange: 50, leases: 1, leasesChange: 0, mostWatched: 'jobs/' };
const SAMPLE: TopSample = {
  by: 'prefix',
  seconds: 10,
  calls: 850,
  dropped: 0,
  rows: [ROW, SLOW],
  hasMoreRows: false,
  clients: [CLIENT],
  clientCount: 1,
};
const paint = createPaint(false, {});

test('formatSample prints the rows, the clients and the store', () => {
  assert.deepEqual(formatSample(SAMPLE, ['quota 3%'], { rows: 24, columns: 120 }, paint), [
    '85 calls/s in 10.0 s',
    '',
    'KEY         METHOD  CALLS/S  ERRORS  COMPARE FAILED  P99      KEYS READ  BYTES/S',
    'stats/done  Txn     83       <1%     90%             12.0 ms  0          9 kB',
    'jobs/       Range   2        0%      -               2.1 s    30,000     9 kB',
    '',
    'CLIENT  WATCHES      LEASES  MOST WATCHED',
    'a:1     1,200 (+50)  1       jobs/',
    '',
    'quota 3%',
  ]);
});

test('formatSample fits a small terminal, and keeps the slow row and the store', () => {
  const rows = [...Array.from({ length: 50 }, () => ({ ...ROW, group: 'k'.repeat(120) })), SLOW];
  const lines = formatSample({ ...SAMPLE, rows }, ['quota 3%'], { rows: 16, columns: 80 }, paint);
  assert.ok(lines.length <= 16 && lines.every(line => line.length <= 80), lines.join('\n'));
  assert.ok(lines.some(line => line.includes('2.1 s')));
  assert.equal(lines.at(-1), 'quota 3%');
});

test('formatSample shortens wide keys to their column, between whole characters', () => {
  const rows = ['旗', '👩‍👩‍👧', 'e\u0301'].map(character => ({ ...ROW, group: character.repeat(30) }));
  assert.deepEqual(formatSample({ ...SAMPLE, rows }, [], { rows: 24, columns: 30 }, paint).slice(2, 6), [
    'KEY                     METHOD',
    `…${'旗'.repeat(10)}   Txn`,
    `…${'👩‍👩‍👧'.repeat(10)}   Txn`,
    `…${'e\u0301'.repeat(21)}  Txn`,
  ]);
});

test("formatSample shortens a client's long name, and keeps its address and figures", () => {
  const clients = [{ ...CLIENT, client: `${'n'.repeat(128)} 127.0.0.1:51234` }];
  const lines = formatSample({ ...SAMPLE, clients }, [], { rows: 24, columns: 80 }, paint);
  assert.equal(lines.at(-1), `…${'n'.repeat(23)} 127.0.0.1:51234  1,200 (+50)  1       jobs/`);
});
