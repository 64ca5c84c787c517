/** The causes that `kvorum bench` names for a missed goal, on given measurements. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findCauses } from '../../src/cli/bench/causes.js';
import type { Outcome } from '../../src/cli/bench/measure.js';
import { toResources, type Usage } from '../../src/cli/bench/resources.js';
import { parseMetrics } from '../../src/cli/connect/server-metrics.js';

const HEALTHY = {
  ownLoad: 0.7,
  otherLoad: 0.02,
  meanFsyncMs: 1,
  longestSyncMs: 32,
  mainThread: 0.4,
  memberThread: 0.4,
};
const OFFERED = {
  errors: [],
  isCutShort: false,
  latencyMs: { p99: 200 },
  generator: { utilization: 0.3, lagMs: 1 },
  resources: HEALTHY,
};
const WARM = [
  { requests: 100_000, seconds: 5 },
  { requests: 100_000, seconds: 10, isWarm: true },
];

function listKinds(change: object, warmUps: readonly object[] = WARM): string {
  const offered = { ...OFFERED, ...change } as unknown as Outcome;
  const causes = findCauses({ goal: { rate: 10_000, maxP99Ms: 100 }, offered, warmUps: warmUps as Outcome[] });
  return causes.map(({ kind }) => kind).join(' ');
}

for (const [resources, kinds] of [
  [{}, 'unknown'],
  [{ longestSyncMs: 64 }, 'fsync'],
  [{ meanFsyncMs: 24 }, 'unknown'],
  [{ meanFsyncMs: 26 }, 'fsync'],
  [{ ownLoad: 0.3, otherLoad: 0.24 }, 'unknown'],
  [{ ownLoad: 0.3, otherLoad: 0.25 }, 'other-programs'],
  [{ ownLoad: 0.82, otherLoad: 0.1 }, 'other-programs'],
  [{ ownLoad: 0.95, mainThread: 0.95 }, 'cpus'],
  [{ cpuQuota: 0.5, throttled: 0.9, mainThread: 0.95, longestSyncMs: 256 }, 'cpus'],
  [{ cpuQuota: 4, throttled: 0.04, longestSyncMs: 256 }, 'fsync'],
  [{ mainThread: 0.9 }, 'thread'],
  [{ memberThread: 0.9 }, 'thread'],
  [{ ownLoad: 0.4, otherLoad: 0.6, memberThread: 0.95 }, 'other-programs'],
  [{ otherLoad: 0.3, longestSyncMs: 256 }, 'other-programs fsync'],
] as const) {
  test(`the cause of a miss with ${JSON.stringify(resources)} is ${kinds}`, () => {
    assert.equal(listKinds({ resources: { ...HEALTHY, ...resources } }), kinds);
  });
}

test('failed writes, the quota and a saturated generator are causes, also without metrics', () => {
  const changes = [{}, { errors: [{ count: 1 }] }, { isCutShort: true }, { generator: { utilization: 1, lagMs: 1 } }];
  assert.deepEqual(
    changes.map(change => listKinds({ resources: {}, ...change })),
    ['unknown', 'errors', 'quota', 'thread'],
  );
});

test('a warm-up is a cause if it is missing, has served too few requests, or has reached its time limit', () => {
  const warmUps = [[], [{ requests: 199_999, seconds: 15 }], [WARM[0]!, { ...WARM[1], isWarm: false }]];
  for (const each of warmUps) assert.equal(listKinds({}, each), 'warm-up');
  assert.equal(listKinds({}, [{ requests: 200_000, seconds: 15 }]), 'unknown');
});

/** Returns the metrics of a member whose fsyncs took 1 ms each, except for `slow` ones of 100 ms. */
function createMetrics(fast: number, slow: number, busySeconds: number) {
  const name = 'etcd_disk_wal_fsync_duration_seconds';
  const commit = 'etcd_disk_backend_commit_duration_seconds';
  const samples = {
    [`${name}_bucket{le="0.001"}`]: fast,
    [`${name}_bucket{le="0.064"}`]: fast,
    [`${name}_bucket{le="0.128"}`]: fast + slow,
    [`${name}_bucket{le="+Inf"}`]: fast + slow,
    [`${name}_sum`]: (fast + 100 * slow) / 1_000,
    [`${name}_count`]: fast + slow,
    [`${commit}_sum`]: 0,
    [`${commit}_count`]: 0,
    'kvorum_thread_busy_seconds_total{thread="main"}': busySeconds / 2,
    'kvorum_thread_busy_seconds_total{thread="member"}': busySeconds,
  };
  const lines = Object.entries(samples).map(([sample, value]) => `${sample} ${value}\n`);
  return parseMetrics(lines.join(''));
}

function measureResources(before: Partial<Usage>, after: Partial<Usage>) {
  const usage = { cpus: 2, cpuTimes: undefined, members: [] };
  const resources = toResources({ ...usage, atMs: 0, ...before }, { ...usage, atMs: 10_000, ...after });
  const known = Object.entries(resources).filter(([, value]) => value !== undefined);
  return Object.fromEntries(known.map(([name, value]) => [name, Number(value.toFixed(2))]));
}

test('the throttling of a phase leaves out the periods before the phase', () => {
  const before = { quota: { cpus: 0.5, periods: 900, throttledPeriods: 10 } };
  const after = { quota: { cpus: 0.5, periods: 1_000, throttledPeriods: 90 } };
  assert.deepEqual(measureResources(before, after), { cpuQuota: 0.5, throttled: 0.8 });
});

test('the resources of a phase are those of the worst member, without what happened before the phase', () => {
  const before = [createMetrics(500, 7, 3), createMetrics(0, 0, 0)];
  assert.deepEqual(measureResources({ members: before }, { members: [createMetrics(1_500, 7, 9), before[1]!] }), {
    meanFsyncMs: 1,
    longestSyncMs: 0,
    mainThread: 0.3,
    memberThread: 0.5,
  });
  const { meanFsyncMs, longestSyncMs } = measureResources(
    { members: before },
    { members: [createMetrics(1_500, 7, 9), createMetrics(98, 1, 1)] },
  );
  assert.deepEqual([meanFsyncMs, longestSyncMs], [2, 64]);
});

test('a member that has restarted or has served no metrics adds nothing to the resources', () => {
  const before = [createMetrics(500, 7, 3), new Map(), createMetrics(1, 1, 1)];
  const after = [createMetrics(10, 0, 1), createMetrics(5, 5, 5), new Map()];
  assert.deepEqual(measureResources({ members: before }, { members: after }), {});
});

test("the load of other programs excludes the run's own CPU time", () => {
  const before = { busyMs: 0, idleMs: 0, selfMicros: 1e6, clusterMicros: 1e6 };
  const after = { busyMs: 18_000, idleMs: 2_000, selfMicros: 3e6, clusterMicros: 11e6 };
  assert.deepEqual(measureResources({ cpuTimes: before }, { cpuTimes: after }), { ownLoad: 0.6, otherLoad: 0.3 });
});
