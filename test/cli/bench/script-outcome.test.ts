/** What `kvorum bench --script` reads from the members' metrics, and how it compares that work with a baseline. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Outcome } from '../../../src/cli/bench/measure.js';
import { type ScriptReadings, toScriptOutcome } from '../../../src/cli/bench/script-outcome.js';
import type { Work } from '../../../src/cli/bench/script-work.js';
import type { ScriptResult } from '../../../src/load/script/runner.js';
import { OUTCOME, render } from './outputs.js';

type Members = readonly Record<string, number>[];

const RESULT: ScriptResult = {
  methods: [],
  steps: [],
  callFailures: [],
  earlierIterations: 0,
  unawaited: 0,
  meanDurationMs: 1,
};

/** Returns the outcome of 10 iterations in 2 s. */
function read(before: Members, after: Members, change: Partial<ScriptReadings> = {}) {
  const toMetrics = (members: Members) => members.map(each => new Map(Object.entries(each)));
  return toScriptOutcome({
    warmUp: undefined,
    measured: RESULT,
    seconds: 2,
    iterations: 10,
    initial: toMetrics(before),
    interval: [toMetrics(before), toMetrics(after)],
    sizes: { statusBytes: 50, headerBytes: 20 },
    allowsErrors: false,
    ...change,
  });
}

const received = (method: string, service = 'etcdserverpb.KV') =>
  `grpc_server_msg_received_total{grpc_method="${method}",grpc_service="${service}",grpc_type="unary"}`;
const handled = (method: string, code: string, type = 'unary') =>
  `grpc_server_handled_total{grpc_code="${code}",grpc_method="${method}",grpc_service="etcdserverpb.KV",grpc_type="${type}"}`;

test('the writes of a script are the requests that write, also in a series that has just appeared', () => {
  const series = (type: string, success = true) =>
    `etcd_server_request_duration_seconds_count{success="${success}",type="${type}"}`;
  const before = [{ [series('Put')]: 10 }, { up: 1 }, {}];
  const after = [
    { [series('Put')]: 14, [series('ReadonlyTxn')]: 100, [series('Put', false)]: 100 },
    { [series('Txn')]: 6, [series('LeaseGrant')]: 100 },
    { [series('Put')]: 1_000 },
  ];
  assert.equal(read(before, after).writesPerSecond, 5);
  assert.equal(read([{ up: 1 }], [{ [handled('Put', 'OK')]: 8 }]).writesPerSecond, 4);
  assert.equal(read([{ up: 1 }], [{ up: 1 }]).writesPerSecond, undefined);
});

test("the store's growth is unknown in a phase that is too short to measure it", () => {
  const sizeOf = (bytes: number) => [{ etcd_mvcc_db_total_size_in_use_in_bytes: bytes }];
  const measure = (seconds: number, bytes: number) =>
    read(sizeOf(4096), sizeOf(bytes), { seconds }).growthBytesPerSecond;
  assert.deepEqual([measure(0.9, 4096), measure(1, 4096), measure(2, 8192)], [undefined, 0, 2048]);
});

test("the work of an iteration adds up all members, without the run's own polling, health checks and headers", () => {
  const member = {
    [received('Range')]: 10,
    [received('Range').replace('received', 'sent')]: 10,
    [received('Put')]: 0,
    [received('Status', 'etcdserverpb.Maintenance')]: 4,
    [received('Check', 'grpc.health.v1.Health')]: 4,
    [handled('Status', 'OK')]: 4,
    etcd_network_client_grpc_received_bytes_total: 100,
    etcd_network_client_grpc_sent_bytes_total: 600,
  };
  assert.deepEqual(read([{ up: 1 }, { up: 1 }], [member, { ...member, kvorum_keys_read_total: 70 }]).work, {
    requests: 2,
    methods: { Range: 2 },
    keysRead: 7,
    bytes: 60,
  });
  assert.deepEqual([read([{ up: 1 }], [member]).work?.keysRead, read([{}], [{}]).work], [undefined, undefined]);
  assert.equal(read([{ up: 1 }, { up: 1 }], [member, {}]).work, undefined, 'a member has stopped');
});

for (const [condition, errors, known, counts] of [
  ["another client's call", { [handled('Put', 'NotFound')]: 3 }, undefined, [3]],
  ['a call of `client`', { [handled('Put', 'NotFound')]: 3 }, { failed: 3, excused: 0 }, [3]],
  ['calls of both clients', { [handled('Put', 'NotFound')]: 5 }, { failed: 3, excused: 0 }, [3, 2]],
  ['a call that has reached no member', {}, { failed: 3, excused: 0 }, [3]],
  ['an attempt that was retried', { [handled('Put', 'Unavailable')]: 3 }, { failed: 0, excused: 3 }, []],
  ['a canceled call', { [handled('Put', 'Canceled')]: 3 }, undefined, []],
  ['a login that the cluster does not need', { [handled('Authenticate', 'FailedPrecondition')]: 3 }, undefined, []],
  ['a stream', { [handled('Watch', 'Unavailable', 'bidi_stream')]: 3 }, undefined, []],
] as const) {
  test(`the errors of ${condition} count as the failed calls [${counts}]`, () => {
    const measured = { ...RESULT, callFailures: known === undefined ? [] : [{ method: 'Put', ...known }] };
    assert.deepEqual(
      read([{ up: 1 }], [errors], { measured }).failures.map(({ count }) => count),
      counts,
    );
  });
}

const WORK: Work = { requests: 3, methods: { Range: 2, Put: 1 }, keysRead: 20, bytes: 1_000 };
const SCRIPT = ['--script', import.meta.filename, '--rate', '10000'];

function withWork(work: Partial<Work> | undefined, change: Partial<Outcome> = {}) {
  return () => ({ ...change, script: { ...read([{}], [{}]), work: work && { ...WORK, ...work } } });
}

function compare(flags: string[], now: ReturnType<typeof withWork>, before = withWork({})) {
  const { report: earlier } = render(SCRIPT, before);
  return render([...SCRIPT, '--baseline', 'old.json', ...flags], now, { earlier });
}

for (const [condition, work, more] of [
  ['the same work', {}, []],
  ['less work', { methods: { Put: 1 }, keysRead: 0, bytes: 10 }, []],
  ['work at the tolerances', { methods: { Range: 2.1, Put: 1, Txn: 0.01 }, keysRead: 21, bytes: 1_115 }, []],
  ['more keep-alives', { methods: { ...WORK.methods, LeaseKeepAlive: 5 } }, []],
  ['more requests of one method', { methods: { Range: 2.12, Put: 0.5 } }, ['Range requests']],
  ['a new method in every 50th iteration', { methods: { ...WORK.methods, Txn: 0.02 } }, ['Txn requests']],
  ['more keys read', { keysRead: 21.1 }, ['keys read']],
  ['more bytes', { bytes: 1_117 }, ['bytes']],
] as const) {
  test(`a script with ${condition} ${more.length === 0 ? 'passes' : 'fails'} --gate work and --tolerance`, () => {
    const code = more.length === 0 ? 0 : 1;
    const runs = [['--gate', 'work'], ['--tolerance', '500'], []].map(flags => compare(flags, withWork(work)));
    assert.deepEqual(
      runs.map(run => run.code),
      [code, code, 0],
    );
    for (const { report } of runs) {
      assert.deepEqual(
        report.baseline!.work!.filter(({ isMore }) => isMore).map(({ name }) => name),
        more,
      );
    }
  });
}

test('--gate work accepts a slow run, but not a failed iteration or unknown work', () => {
  const gate = ['--gate', 'work', '--tolerance', '25'];
  const slow = withWork({}, { perSecond: 100, latencyMs: { ...OUTCOME.latencyMs, p99: 9_000 } });
  const failed = withWork({}, { errors: [{ status: 2, message: 'thrown', count: 1 }] });
  const codes = [slow, failed, withWork(undefined)].map(now => compare(gate, now).code);
  assert.deepEqual([codes, compare(['--tolerance', '25'], slow).code], [[0, 1, 1], 1]);
});

test('--gate work fails if the work of one row is unknown', () => {
  const flags = ['--script', import.meta.filename, '--clients', '1,10'];
  const { report: earlier } = render(flags, withWork({}));
  const judge = (second: Partial<Work> | undefined) =>
    render([...flags, '--baseline', 'old.json', '--gate', 'work'], at => withWork(at === 0 ? {} : second)(), {
      earlier,
    }).code;
  assert.deepEqual([judge({}), judge(undefined)], [0, 1]);
});

test('--gate work accepts one more request per second on watch streams', () => {
  const judge = (watches: number) => {
    const now = withWork({ methods: { ...WORK.methods, Watch: watches } }, { seconds: 10, started: 100 });
    return compare(['--gate', 'work'], now).code;
  };
  assert.deepEqual([judge(0.1), judge(0.12)], [0, 1]);
});

test('a baseline without work is compared by its times, and --gate work rejects it', () => {
  const { code, report } = compare(['--tolerance', '25'], withWork({}), withWork(undefined));
  assert.deepEqual([code, report.baseline!.work, report.baseline!.figures.length], [0, [], 3]);
  assert.throws(() => compare(['--gate', 'work'], withWork({}), withWork(undefined)), {
    code: 'KVORUM_INVALID_OPTION',
  });
});

test('--tolerance judges the p99 of each step', () => {
  const withStep = (p99: number) => () => {
    const step = { name: 'read', calls: 1, perSecond: 5, errors: 0, latencyMs: { ...OUTCOME.latencyMs, p99 } };
    return { script: { ...withWork({})().script, steps: [step] } };
  };
  const { code, report } = compare(['--tolerance', '25'], withStep(20), withStep(10));
  const failed = report.baseline!.figures.filter(({ exceedsTolerance }) => exceedsTolerance);
  assert.deepEqual([code, failed.map(({ step, statistic }) => [step, statistic])], [1, [['read', 'p99']]]);
});
