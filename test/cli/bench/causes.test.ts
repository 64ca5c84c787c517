/** The causes that `kvorum bench` names for a missed goal, and the limit of a maximum, on given measurements. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findCauses, findLimit } from '../../../src/cli/bench/causes.js';
import type { Outcome } from '../../../src/cli/bench/measure.js';
import { toResources, type Usage } from '../../../src/cli/bench/resources.js';
import { toStages } from '../../../src/cli/bench/stages.js';
import { parseMetrics } from '../../../src/cli/connect/server-metrics.js';
import { OUTCOME } from './outputs.js';

const HEALTHY = {
  ownLoad: 0.7,
  otherLoad: 0.02,
  meanFsyncMs: 1,
  longestSyncMs: 32,
  mainThread: 0.4,
  memberThread: 0.4,
};
const STAGES = { queue: 0.4, propose: 1, persist: 0.5, commit: 1, apply: 0, reply: 0.5, rest: 2 };
const OFFERED: Outcome = {
  ...OUTCOME,
  clients: 4_000,
  latencyMs: { ...OUTCOME.latencyMs, mean: 100, p99: 200 },
  resources: HEALTHY,
  stagesMs: STAGES,
};
const WARM = [
  { requests: 100_000, seconds: 5 },
  { requests: 100_000, seconds: 10, isWarm: true },
];
const BUSY_GENERATOR = { generator: { utilization: 1, lagMs: 1 } };

function listKinds(change: object, warmUps: readonly object[] = WARM, wasMachineBusy = false): string {
  const goal = { rate: 10_000, maxP99Ms: 100 };
  const causes = findCauses({
    goal,
    offered: { ...OFFERED, ...change },
    warmUps: warmUps as Outcome[],
    wasMachineBusy,
  });
  return causes.map(({ kind }) => kind).join(' ');
}

for (const [resources, kinds] of [
  [{}, 'unknown'],
  [{ longestSyncMs: 64 }, 'fsync'],
  [{ meanFsyncMs: 10 }, 'unknown'],
  [{ meanFsyncMs: 11 }, 'fsync'],
  [{ meanFsyncMs: 20, longestSyncMs: 64 }, 'fsync'],
  [{ meanFsyncMs: 24, memberThread: 0.6, memberSyncs: 0.38 }, 'fsync thread'],
  [{ meanFsyncMs: 20, ownLoad: 0.2, otherLoad: 0.3 }, 'fsync other-programs'],
  [{ roundTripMs: 12.8 }, 'unknown'],
  [{ roundTripMs: 25.6 }, 'link'],
  [{ ownLoad: 0.3, otherLoad: 0.24 }, 'unknown'],
  [{ ownLoad: 0.3, otherLoad: 0.25 }, 'other-programs'],
  [{ ownLoad: 0.82, otherLoad: 0.1 }, 'other-programs'],
  [{ ownLoad: 0.95, mainThread: 0.95 }, 'cpus'],
  [{ cpuQuota: 0.5, throttled: 0.9, mainThread: 0.95, longestSyncMs: 256 }, 'cpus'],
  [{ cpuQuota: 4, throttled: 0.04, longestSyncMs: 256 }, 'fsync'],
  [{ mainThread: 0.9 }, 'thread'],
  [{ memberThread: 0.9 }, 'thread'],
  [{ ownLoad: 0.4, otherLoad: 0.6, memberThread: 0.95 }, 'other-programs'],
  // A thread that waits for a CPU makes its fsyncs look slow.
  [{ otherLoad: 0.3, longestSyncMs: 256 }, 'other-programs'],
  [{ ownLoad: 0.2, otherLoad: 0.8, meanFsyncMs: 30 }, 'other-programs'],
  [{ ownLoad: 0.66, otherLoad: 0.19, longestSyncMs: 64 }, 'other-programs'],
  [{ ownLoad: 0.85, memberThread: 0.5, memberSyncs: 0.44 }, 'cpus'],
  [{ ownLoad: 0.85, longestSyncMs: 64 }, 'fsync'],
  [{ ownLoad: 0.98, meanFsyncMs: 30 }, 'cpus'],
] as const) {
  test(`the cause of a miss with ${JSON.stringify(resources)} is ${kinds}`, () => {
    assert.equal(listKinds({ resources: { ...HEALTHY, ...resources } }), kinds);
  });
}

const HELD_BACK = { clients: 100, heldBack: 1_500, perSecond: 1_500 };
const SLOW_DISK = { resources: { ...HEALTHY, meanFsyncMs: 20 } };

for (const [condition, kinds, change, warmUps = WARM, wasMachineBusy = false] of [
  ['slow fsyncs and a cold cluster', 'fsync', SLOW_DISK, []],
  ['saturated CPUs and a cold cluster', 'cpus warm-up', { resources: { ownLoad: 1 } }, []],
  ['slow fsyncs and a low --clients', 'clients fsync', { ...SLOW_DISK, ...HELD_BACK }],
  ['slow fsyncs that fill the default limit in flight', 'fsync', { ...SLOW_DISK, ...HELD_BACK, clients: 4_000 }],
  ['a saturated thread and a low --clients', 'thread', { ...HELD_BACK, resources: { mainThread: 1 } }],
  ['a low rate and a member that mostly syncs', 'fsync', { perSecond: 5_000, resources: { memberSyncs: 0.7 } }],
  ['the full rate and a member that mostly syncs', 'unknown', { resources: { memberSyncs: 0.7 } }],
  [
    'long round trips to a busy member',
    'unknown',
    { resources: { roundTripMs: 51 }, stagesMs: { ...STAGES, reply: 30 } },
  ],
  ['a saturated generator on saturated CPUs', 'thread cpus', { ...BUSY_GENERATOR, resources: { ownLoad: 1 } }],
  ['busy CPUs and unknown processes', 'cpus', { resources: { machineLoad: 1, meanFsyncMs: 30 } }],
  [
    'a busy machine and unknown processes',
    'other-programs',
    { resources: { machineLoad: 1, meanFsyncMs: 30 } },
    WARM,
    true,
  ],
  ['only failed writes', 'errors', { ...SLOW_DISK, errors: [{ count: 1 }], latencyMs: OUTCOME.latencyMs }, []],
] as const) {
  test(`the cause of a miss with ${condition} is ${kinds}`, () => {
    assert.equal(listKinds(change, warmUps, wasMachineBusy), kinds);
  });
}

for (const [resources, kind] of [
  [{ ownLoad: 0.83, memberThread: 0.57, memberSyncs: 0.31, roundTripMs: 12.8 }, 'cpus'],
  [{ ownLoad: 0.75, otherLoad: 0.2 }, 'cpus'],
  [{ ownLoad: 0.5, otherLoad: 0.45, memberSyncs: 0.9 }, 'other-programs'],
  [{ ownLoad: 0.3, throttled: 0.5, memberSyncs: 0.9 }, 'cpus'],
  [{ ownLoad: 0.67, memberThread: 0.43, memberSyncs: 0.55 }, 'fsync'],
  [{ ownLoad: 0.3, memberThread: 0.65, memberSyncs: 0.2 }, 'thread'],
  [{ ownLoad: 0.3, mainThread: 0.95 }, 'thread'],
  [{ ownLoad: 0.35, memberThread: 0.15, memberSyncs: 0.5, roundTripMs: 51.2 }, 'link'],
  [{ ownLoad: 0.35, memberThread: 0.15, memberSyncs: 0.1 }, 'clients'],
  [{ machineLoad: 0.1 }, 'unknown'],
] as const) {
  test(`the limit of a maximum with ${JSON.stringify(resources)} is ${kind}`, () => {
    assert.equal(findLimit({ ...OFFERED, resources }, true).kind, kind);
  });
}

test('the quota, errors in more than 1% of the writes and a saturated generator limit a maximum', () => {
  const fail = (count: number) => ({ errors: [{ status: 14, message: '', count }] });
  const changes = [{ isCutShort: true }, fail(21), fail(20), BUSY_GENERATOR];
  assert.deepEqual(
    changes.map(change => findLimit({ ...OFFERED, ...change }, false).kind),
    ['quota', 'errors', 'unknown', 'thread'],
  );
});

test('failed writes, the quota and a saturated generator are causes, also without metrics', () => {
  const changes = [{}, { errors: [{ count: 1 }] }, { isCutShort: true }, BUSY_GENERATOR];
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
  const samples = {
    [`${name}_bucket{le="0.001"}`]: fast,
    [`${name}_bucket{le="0.064"}`]: fast,
    [`${name}_bucket{le="0.128"}`]: fast + slow,
    [`${name}_bucket{le="+Inf"}`]: fast + slow,
    [`${name}_sum`]: (fast + 100 * slow) / 1_000,
    [`${name}_count`]: fast + slow,
    'kvorum_thread_busy_seconds_total{thread="main"}': busySeconds / 2,
    'kvorum_thread_busy_seconds_total{thread="member"}': busySeconds,
  };
  const lines = Object.entries(samples).map(([sample, value]) => `${sample} ${value}\n`);
  return parseMetrics(lines.join(''));
}

function measureResources(before: Partial<Usage>, after: Partial<Usage>) {
  const cpuTimes = { busyMs: 0, idleMs: 0, selfMicros: 0, clusterMicros: undefined };
  const usage = { cpus: 2, cpuTimes, members: [] };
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
    memberSyncs: 0.1,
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
  assert.deepEqual(measureResources({ cpuTimes: before }, { cpuTimes: after }), {
    ownLoad: 0.6,
    otherLoad: 0.3,
    machineLoad: 0.9,
  });
  const unknown = { clusterMicros: undefined };
  assert.deepEqual(measureResources({ cpuTimes: { ...before, ...unknown } }, { cpuTimes: { ...after, ...unknown } }), {
    machineLoad: 0.9,
  });
});

test('the round-trip time is the bound that every sample of the slowest link has exceeded', () => {
  const name = 'etcd_network_peer_round_trip_time_seconds';
  const toLines = (peer: string, samples: readonly number[]) => [
    ...[0.0001, 0.0128, 0.0256].map(
      bound => `${name}_bucket{To="${peer}",le="${bound}"} ${samples.filter(each => each <= bound).length}`,
    ),
    `${name}_count{To="${peer}"} ${samples.length}`,
  ];
  const toMembers = (...links: number[][]) => [
    parseMetrics(links.flatMap((each, at) => toLines(`a${at}`, each)).join('\n')),
  ];
  const measure = (...links: number[][]) =>
    measureResources({ members: toMembers([], []) }, { members: toMembers(...links) }).roundTripMs;
  assert.deepEqual(
    [measure([0.001, 0.5], [0.02, 0.5]), measure([0.001, 0.5], []), measure([0.5], [])],
    [12.8, 0.1, undefined],
  );
});

test("the stages are the means of all members' samples, and the rest is the client's latency beyond them", () => {
  const createMember = (count: number, seconds: number) =>
    new Map(
      ['queue', 'propose', 'persist', 'commit', 'apply', 'reply'].flatMap(stage => [
        [`kvorum_write_stage_seconds_count{stage="${stage}"}`, count],
        [`kvorum_write_stage_seconds_sum{stage="${stage}"}`, stage === 'persist' ? seconds : 0],
      ]),
    );
  const members = [createMember(30, 0.25), createMember(20, 0.25), new Map()];
  assert.deepEqual(toStages(members, 14), {
    queue: 0,
    propose: 0,
    persist: 10,
    commit: 0,
    apply: 0,
    reply: 0,
    rest: 4,
  });
  assert.deepEqual([toStages(members, 9)?.rest, toStages([new Map()], 9)], [0, undefined]);
});
