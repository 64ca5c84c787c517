/** The summary at the top of the Metrics view. It has no details only for an idle cluster that can write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeFailures, rankMethods, summarizeWrites } from '../../../src/console/format/traffic.js';
import type { MethodSample, MetricsSample, WriteSample } from '../../../src/lab/responses.js';

const HEALTHY = { level: 'healthy', hasQuorum: true } as const;
const stages = { queue: 0, propose: 0, persist: 0, commit: 0, apply: 0, reply: 0, fsync: 0 };
const IDLE: WriteSample = { at: 0, rate: 0, puts: 0, deletes: 0, failed: 0, p50Ms: null, p99Ms: null, stages };

function sample(...calls: Partial<MethodSample>[]): MetricsSample {
  const methods = calls.map(call => ({
    method: 'Put',
    rate: 1,
    failureRate: 0,
    failures: {},
    pending: 0,
    p99Ms: null,
    ...call,
  }));
  return {
    at: 0,
    methods,
    members: [],
    failedComparisons: 0,
    elections: 0,
    watchers: 0,
    leases: 0,
    keys: 0,
    marks: [],
    cpuPercent: 0,
    residentBytes: 0,
  };
}

test('summarizeWrites has no details for an idle cluster, even if reads fail', () => {
  const summary = summarizeWrites(HEALTHY, [IDLE], [sample({ method: 'Range', failures: { OutOfRange: 1 } })]);
  assert.deepEqual(summary, { title: '0 writes per second', details: [] });
});

test('summarizeWrites reports writes that fail or wait although none is applied', () => {
  const describe = (writes: WriteSample[], ...metrics: MetricsSample[]) =>
    summarizeWrites(HEALTHY, writes, metrics).details;
  assert.deepEqual(describe([IDLE], sample({ failures: { Unavailable: 2 } }), sample()), [
    '2 writes failed in the last 10 seconds.',
  ]);
  assert.deepEqual(describe([{ ...IDLE, failed: 1 }, IDLE]), ['1 write failed in the last 10 seconds.']);
  assert.deepEqual(describe([IDLE], sample({ pending: 3 })), ['3 writes are waiting for a response.']);
});

test('summarizeWrites reports a cluster that cannot write, even if no client tries', () => {
  assert.equal(summarizeWrites({ level: 'unavailable', hasQuorum: false }, [], []).title, 'No write can commit');
  assert.deepEqual(summarizeWrites({ level: 'unavailable', hasQuorum: true }, [IDLE], []).details, [
    'Writes are being rejected.',
  ]);
});

test('a method with failures ranks before busier ones, and failures are counted by code', () => {
  const samples = [
    sample({ rate: 900 }, { method: 'Range', rate: 5 }, { method: 'Txn', failures: { Canceled: 1, Unavailable: 1 } }),
    sample({ method: 'Txn', failures: { Unavailable: 1 } }),
  ];
  assert.deepEqual(rankMethods(samples), ['Txn', 'Put', 'Range']);
  assert.equal(describeFailures(samples), '2 Unavailable, 1 Canceled');
});
