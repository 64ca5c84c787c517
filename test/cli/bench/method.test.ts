/** The method of `kvorum bench`, on given times and results: schedule, gaps, steadiness, verdict and space. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseArguments } from '../../../src/cli/args/parse.js';
import { describeBusyMachine } from '../../../src/cli/bench/busy.js';
import { benchCommand } from '../../../src/cli/bench/command.js';
import { createGroups } from '../../../src/cli/bench/compare/groups.js';
import { benchOptions, COMPARE_GROUPS, createPlan } from '../../../src/cli/bench/flags.js';
import type { Outcome } from '../../../src/cli/bench/measure.js';
import { findShortfalls, isGeneratorLimited } from '../../../src/cli/bench/method.js';
import { listMemberEvents, type MemberState } from '../../../src/cli/bench/monitor.js';
import { median } from '../../../src/cli/bench/numbers.js';
import { createProgram } from '../../../src/cli/bench/programs.js';
import { labelSides } from '../../../src/cli/bench/report/report.js';
import { labelEndpoints } from '../../../src/cli/bench/side-names.js';
import { SpaceBudget } from '../../../src/cli/bench/space.js';
import type { ClusterInfo } from '../../../src/cli/bench/target.js';
import { assessFsync, parseMetrics } from '../../../src/cli/connect/server-metrics.js';
import { Recorder } from '../../../src/load/recorder.js';
import { keyOf, requestTemplate } from '../../../src/load/request-templates.js';
import { Schedule } from '../../../src/load/schedule.js';
import { temporaryDirectory } from '../../support/directory.js';
import { runSubcommand } from '../../support/subcommand.js';

const latencyMs = { mean: 2, p50: 2, p90: 5, p99: 100, p999: 200, max: 300 };

test('median returns the mean of the middle two values for an even count', () => {
  assert.deepEqual([[], [3], [1.5, 0.5], [10, 1, 2], [4, 1, 20, 2]].map(median), [Number.NaN, 3, 1, 2, 3]);
});

test('a fixed rate makes rate times seconds requests due, however late they start', () => {
  const schedule = new Schedule(1234.567, { rate: 10_000, seconds: 10 });
  assert.deepEqual(
    [0, 1.05, 1e4, 1e6].map(ms => schedule.pending(1234.567 + ms)),
    [1, 11, 100_000, 100_000],
  );
  assert.deepEqual([schedule.start(9_000), schedule.start(9_000)], [1234.567, 1234.567 + 0.1]);
});

test('a closed loop starts requests until its time or its total is reached', () => {
  const schedule = new Schedule(0, { seconds: 1, requests: 2 });
  assert.deepEqual([schedule.pending(999), schedule.pending(1_000), schedule.start(7)], [2, 0, 7]);
  assert.equal(schedule.isOver(8), false);
  schedule.start(8);
  assert.equal(schedule.isOver(8), true);
});

test('a server that stops for 3 of 12 seconds has a p99 of almost 3 seconds and one gap', () => {
  const [schedule, recorder] = [new Schedule(0, { rate: 1_000, seconds: 12 }), new Recorder(0, 1_000)];
  for (let nowMs = 0; nowMs < 12_000; nowMs++) {
    if (nowMs >= 4_000 && nowMs < 7_000) continue;
    while (schedule.pending(nowMs) > 0) recorder.succeed(schedule.start(nowMs), nowMs);
  }
  const { p50, p90, p99 } = recorder.histogram.summary();
  assert.ok(p50 === 0 && Math.abs(p90 - 1_800) < 30 && Math.abs(p99 - 2_880) < 45, `${p50}, ${p90}, ${p99}`);
  const { gaps, timeline } = recorder.finish(12_000);
  assert.deepEqual(gaps, [{ atMs: 3_999, durationMs: 3_001 }]);
  assert.deepEqual(
    [39, 40, 69, 70].map(at => timeline.succeeded[at]),
    [100, 0, 0, 3_100],
  );
  assert.equal(
    recorder.histogram.buckets().reduce((sum, { count }) => sum + count, 0),
    12_000,
  );
});

test('the wait for a lost request after the end of a phase is not a gap', () => {
  const recorder = new Recorder(0);
  for (let atMs = 0; atMs <= 1_000; atMs += 10) recorder.succeed(atMs, atMs);
  recorder.fail(14, 'etcdserver: request timed out', 7_000);
  assert.deepEqual(recorder.finish(7_000, 1_000).gaps, []);
});

test('failures do not end a gap, and the intervals of a low rate are not gaps', () => {
  const failing = new Recorder(0);
  for (let nowMs = 0; nowMs < 1_000; nowMs += 10) failing.fail(14, `error ${nowMs}`, nowMs);
  const { gaps, errors } = failing.finish(1_000);
  assert.deepEqual([gaps, failing.histogram.count], [[{ atMs: 0, durationMs: 1_000 }], 0]);
  assert.deepEqual([errors.length, errors[0]], [21, { status: 14, message: '(other messages)', count: 80 }]);
  const slow = new Recorder(0, 1);
  for (const nowMs of [0, 1_000, 2_000]) slow.succeed(nowMs, nowMs);
  assert.deepEqual(slow.finish(3_000).gaps, []);
});

test('the goal is missed by a low rate, by one error, by a high p99, and by a run that was cut short', () => {
  const reached = { perSecond: 9_900, errors: [], latencyMs, isCutShort: false };
  const shortfalls = (change: object) => findShortfalls({ rate: 10_000, maxP99Ms: 100 }, { ...reached, ...change });
  assert.deepEqual(shortfalls({}), []);
  assert.deepEqual(shortfalls({ perSecond: 9_899 }), ['the rate was 9,899/s']);
  assert.deepEqual(shortfalls({ errors: [{ status: 14, message: '', count: 1 }] }), ['1 write failed']);
  assert.deepEqual(shortfalls({ latencyMs: { ...latencyMs, p99: 101 } }), ['p99 was 101 ms']);
  assert.equal(shortfalls({ isCutShort: true }).length, 1);
});

test('the generator is the limit if it is saturated, or if its lag is half of the p99', () => {
  const limits = (utilization: number, lagMs: number) =>
    isGeneratorLimited({ generator: { utilization, lagMs }, latencyMs });
  assert.deepEqual([limits(0.5, 20), limits(0.95, 0), limits(0.2, 60)], [false, true, true]);
});

test('member events name each election once, and each loss and return of a member', () => {
  const member = (name: string, ...changes: [number, MemberState, number][]) => ({
    name,
    changes: changes.map(([atMs, state, term]) => ({ atMs, state, term })),
  });
  const events = listMemberEvents([
    member('m1', [0, 'leader', 2], [10, 'no response', 0], [50, 'follower', 3]),
    member('m2', [0, 'follower', 2], [20, 'leader', 3], [30, 'no response', 0], [40, 'leader', 3]),
  ]);
  assert.deepEqual(
    events.map(({ atMs, text }) => `${atMs} ${text}`),
    [
      '10 m1 stopped responding',
      '50 m1 responds again',
      '20 m2 was elected leader in term 3',
      '30 m2 stopped responding',
      '40 m2 responds again',
    ],
  );
});

test('fsync is off if the calls take no time or the member has disabled it, and unknown without metrics', () => {
  const isOn = (sum: number, more = '') => {
    const name = 'etcd_disk_wal_fsync_duration_seconds';
    return assessFsync(parseMetrics(`# HELP\n${name}_sum ${sum}\n${name}_count 1000\n${more}`))?.isOn;
  };
  const instant = 'kvorum_wal_fsync_fine_seconds_bucket{le="1e-05"} 990\n';
  assert.deepEqual(
    [isOn(0.2), isOn(0.001), isOn(0.2, instant), assessFsync(new Map())],
    [true, false, false, undefined],
  );
  const setting = (value: number) => `kvorum_member_fsync_enabled ${value}\n`;
  assert.deepEqual([isOn(0.2, setting(1)), isOn(0.001, setting(1)), isOn(0.2, setting(0))], [true, false, false]);
});

test('a run may use the space up to 80 percent of the quota, and an unbounded phase or a warm-up half of the rest', () => {
  const budget = new SpaceBudget(2_000, 10_000, false);
  assert.deepEqual([budget.allow(10, 5_000), budget.allow(10, undefined), budget.allow(0, 5)], [600, 300, Infinity]);
  assert.equal(budget.allow(10, 5_000, 4_000), 100);
  budget.use(5_995);
  assert.throws(() => budget.allow(10, undefined), { code: 'KVORUM_NO_SPACE' });
  assert.equal(new SpaceBudget(2_000, -1, false).allow(10, undefined), Infinity);
});

test('a template writes the same key as keyOf, also under a prefix that leaves only five digits', () => {
  for (const shape of [{}, { prefix: 'bench/ab12/' }, { prefix: 'bench/ab12/', keyBytes: 40 }]) {
    for (const number of [0, 35, 36, 99_999, 36 ** 5 - 1]) {
      const { body, write } = requestTemplate('range', shape);
      write(body, 0, number);
      assert.ok(body.includes(keyOf(number, shape)));
      assert.equal(keyOf(number, shape).length, shape.keyBytes ?? 16);
    }
  }
});

function plan(...args: string[]) {
  const { values, words } = parseArguments(args, benchOptions);
  return createPlan(values, words);
}

test('bench rejects invalid arguments and names the remedy', () => {
  assert.throws(() => plan('fly'), /^StartError: unknown command bench fly; there are put, range,/);
  assert.throws(() => plan('put', 'key'), /^StartError: bench put takes only flags/);
  assert.throws(() => plan('put', '--clients', '0'), /--clients must be an integer from 1 to 100000, got 0/);
  assert.throws(() => plan('put', '--clients', '1.5'), /--clients must be an integer/);
  assert.throws(() => plan('put', '--key-size', '8'), /--key-size must be an integer of at least 16/);
  assert.throws(() => plan('range', '--consistency', 'x'), /--consistency must be one of l, s/);
  assert.throws(() => plan('txn-put', '--txn-ops', '3', '--key-space-size', '2'), /--txn-ops/);
  assert.throws(() => plan('put', '--val-size', '1572864'), /--val-size: a request must not exceed 1572864 bytes/);
  assert.throws(() => plan('range', '--cold'), /--cold requires one of put, txn-put, txn-mixed/);
  assert.throws(() => plan('put', '--cold', '--target', '127.0.0.1:1'), /--cold requires .* started for the run/);
  const matrix = (...args: string[]) => createProgram(parseArguments(args, benchOptions).values, ['matrix']);
  assert.throws(() => matrix(), /--vs \/usr\/bin\/etcd/);
  assert.throws(() => matrix('--vs', '127.0.0.1:2379'), /must be a binary, not endpoints/);
  assert.throws(() => plan('watch', '--watched-key-total', '7'), /--watched-key-total must divide/);
  const program = (...args: string[]) => {
    const { values, words } = parseArguments(args, benchOptions);
    return createProgram(values, words);
  };
  for (const args of [
    ['--total', '5'],
    ['put', '--max-p99', '5'],
    ['put', '--total', '1.5'],
    ['put', '--pairs', '0'],
    ['put', '--members', '0'],
    ['put', '--members', '8'],
    ['put', '--val-size', '100,'],
    ['put', '--val-size', '100,1572864'],
    ['lease-keepalive', '--val-size', '1,2'],
    ['range', 'key', '--val-size', '1,2'],
    ['compare', '--vs', 'etcd', '--val-size', '1,2'],
    ['matrix', '--vs', 'etcd', '--baseline', 'old.json'],
    ['--tolerance', '10'],
    ['range', '--target', 'in-process'],
    ['compare'],
    ['compare', 'call', '--vs', 'etcd'],
    ['compare', 'memory', '--vs', '127.0.0.1:1'],
    ['compare', 'all', '--vs', '127.0.0.1:1'],
    ['compare', 'tls', '--tls', '--vs', 'etcd'],
    ['compare', 'idle', '--target', 'in-process', '--vs', 'etcd'],
  ]) {
    assert.throws(() => program(...args), { code: 'KVORUM_INVALID_OPTION' }, args.join(' '));
  }
  assert.deepEqual(plan('put', '--svg', 'x').clients, [1, 10, 100, 1000]);
  assert.equal(plan('watch-latency').ratePerSecond, 100);
});

test('bench rejects flags that contradict each other or have no cluster to apply to', async t => {
  for (const args of [
    ['--running', '--target', 'embedded'],
    ['--running', '--tls'],
    ['--running', '--members', '3'],
    ['--endpoints', '127.0.0.1:1', '--unsafe-no-fsync'],
    ['put', '--vs', temporaryDirectory(t), '--members', '1'],
    ['--user', 'root:secret'],
    ['put', '--compact'],
  ]) {
    await assert.rejects(runSubcommand(benchCommand, ...args), { code: 'KVORUM_INVALID_OPTION' }, args.join(' '));
  }
  const empty = runSubcommand(benchCommand, '--data-dir', temporaryDirectory(t));
  await assert.rejects(empty, { code: 'KVORUM_CLUSTER_NOT_RUNNING' });
});

test('by default, a fixed rate may have as many requests in flight as it needs, within 32 MiB', () => {
  const listClients = (...args: string[]) => {
    const { values, words } = parseArguments(args, benchOptions);
    return createProgram(values, words)
      .cells.map(({ clients }) => clients)
      .join();
  };
  const rate = ['--rate', '10000'];
  assert.deepEqual(
    [
      ['put'],
      ['put', '--rate', '10'],
      ['range', ...rate],
      ['put', ...rate, '--clients', '7'],
      ['put', '--rate', '1e9'],
    ].map(args => listClients(...args)),
    ['100', '100', '20000', '7', '100000'],
  );
  assert.equal(listClients('put', ...rate, '--val-size', '32768,1048576'), '1024,100');
  assert.equal(listClients(), '4000,100,1000,4000');
  assert.equal(listClients('--max-p99', '5000'), '50000,100,1000,4000');
});

test('a side has a short name, and two equal names get numbers', () => {
  const lists = [['https://db.test:2379/', 'https://other.test:2379'], ['127.0.0.1:1'], ['unix:///run/kvorum/m1.sock']];
  assert.deepEqual(lists.map(labelEndpoints), ['db.test:2379', '127.0.0.1:1', 'm1.sock']);
  const label = (...clusters: object[]) =>
    labelSides({ clusters: clusters as ClusterInfo[], cells: [], warmUps: [] }).clusters.map(({ name }) => name);
  assert.deepEqual(label({ name: 'embedded' }, { name: 'a:1,b:2', label: 'a:1' }), ['embedded', 'a:1']);
  assert.deepEqual(label({ name: 'a/data', label: 'data' }, { name: 'b/data', label: 'data' }), ['data 1', 'data 2']);
});

test('bench compare selects calls by default, and with all every group whose rows are not part of another', () => {
  const listGroups = (...names: string[]) =>
    createGroups(parseArguments(['--vs', 'etcd'], benchOptions).values, names)
      .map(({ name }) => name)
      .join(' ');
  assert.equal(listGroups(), 'calls');
  assert.equal(listGroups('all'), 'tls go tail idle kubernetes bulk cold mixed watch lease memory processes sizes');
});

test('bench compare all leaves out ten rows, which their groups have when they are named', () => {
  const listRows = (...names: string[]) =>
    createGroups(parseArguments(['--vs', 'etcd'], benchOptions).values, names).flatMap(({ cells }) =>
      cells.map(({ row }) => row),
    );
  const whole = listRows(...COMPARE_GROUPS);
  assert.equal(whole.length - listRows('all').length, 10);
  assert.deepEqual(listRows('all', 'tls', 'watch', 'sizes'), whole);
});

function createGroup(name: string, ...flags: string[]) {
  return createGroups(parseArguments(['--vs', 'etcd', ...flags], benchOptions).values, [name])[0]!;
}

test('every group of bench compare has 6 pairs or those of --pairs, each on new clusters', () => {
  for (const name of COMPARE_GROUPS) {
    const [free, fixed] = [createGroup(name), createGroup(name, '--pairs', '2')];
    assert.deepEqual([free.pairs, fixed.pairs, free.restarts], [6, 2, true], name);
  }
  assert.equal(createGroup('calls', '--running').restarts, false);
});

test('the conditions of the group go name a given flag that its client does not support', () => {
  assert.doesNotMatch(createGroup('go').conditions, /--/);
  assert.match(createGroup('go', '--rate', '100').conditions, /--rate/);
  assert.match(createGroup('go', '--sequential-keys').conditions, /--sequential-keys/);
});

test('a cluster of one member has no row through followers', () => {
  const countRows = (members: string) => createGroup('lease', '--members', members).cells.length;
  assert.deepEqual([countRows('1'), countRows('2')], [2, 3]);
});

test('the group cold measures 1,000 puts, or the time of --seconds', () => {
  const describe = (...flags: string[]) =>
    createGroup('cold', ...flags).cells.map(({ row, plan }) => [row, plan.total]);
  assert.deepEqual(describe(), [['puts, one client, first 1,000 of a cluster', 1_000]]);
  assert.deepEqual(describe('--seconds', '3'), [['puts, one client, first 3 s of a cluster', undefined]]);
});

test('the group tail tries a lower rate if a side misses the rate in at least half of the pairs', () => {
  const { cells, needsNextCell } = createGroup('tail');
  assert.deepEqual(
    cells.map(({ plan }) => plan.ratePerSecond),
    [10_000, 5_000, 2_000],
  );
  const sustained = { rate: 10_000, perSecond: 9_900, errors: [], latencyMs: { ...latencyMs, p99: 500 } };
  const needsLowerRate = (...changes: object[]) => {
    const pairs = changes.map(change => [sustained, { ...sustained, ...change }] as unknown as Outcome[]);
    return needsNextCell?.({ row: '', clients: 1, pairs });
  };
  const [slow, failing] = [{ perSecond: 9_899 }, { errors: [{ status: 14, message: '', count: 1 }] }];
  assert.deepEqual([needsLowerRate({}), needsLowerRate({}, slow, {})], [false, false]);
  assert.deepEqual([needsLowerRate({}, slow), needsLowerRate(failing, slow, {})], [true, true]);
});

test('the machine was busy if others used a quarter of the CPUs before the run, or in a tenth of the samples', () => {
  const isBusy = (...samples: number[]) => describeBusyMachine(samples) !== undefined;
  const quiet = (length: number) => Array<number>(length).fill(0.24);
  assert.deepEqual([isBusy(), isBusy(...quiet(50)), isBusy(...quiet(10), 1)], [false, false, false]);
  assert.deepEqual([isBusy(0.25, ...quiet(50)), isBusy(...quiet(9), 0.25)], [true, true]);
});
