/** What `kvorum bench --script` concludes from given measurements. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findCauses, findLimit } from '../../../src/cli/bench/causes.js';
import type { Outcome } from '../../../src/cli/bench/measure.js';
import type { ScriptOutcome } from '../../../src/cli/bench/script-outcome.js';
import type { MethodResult } from '../../../src/load/script/call-recorder.js';
import { OUTCOME, render } from './outputs.js';

const ITERATIONS = OUTCOME.requests;

/** Returns the result of a method that each iteration calls `times` times, always with the same latency. */
function call(method: string, times: number, ms: number, failedTimes = 0): MethodResult {
  const latencyMs = { mean: ms, p50: ms, p90: ms, p99: ms, p999: ms, max: ms };
  const comparisons = method === 'Txn' && { failedComparisons: failedTimes * ITERATIONS };
  return { method, calls: times * ITERATIONS, errors: 0, latencyMs, ...comparisons };
}

const SCRIPT: ScriptOutcome = {
  methods: [call('Put', 1, 200)],
  earlierIterations: 200_000,
  steps: [],
  failures: [],
  allowsErrors: false,
  unawaited: 0,
  meanDurationMs: 200,
};
const SLOW: Outcome = { ...OUTCOME, latencyMs: { ...OUTCOME.latencyMs, mean: 200, p99: 200 }, script: SCRIPT };
const SATURATED = { generator: { utilization: 0.95, lagMs: 1 } };
const BUSY_SERVER = { resources: { ownLoad: 0.6, mainThread: 0.95 } };
const ERRORS = [{ status: 2, message: 'thrown', count: 200 }];
const FAILURES = [{ kind: 'call', name: 'Put', count: 3, message: 'refused' }] as const;

const CASES: readonly (readonly [string, Partial<ScriptOutcome>, Partial<Outcome>, cause: string, limit: string])[] = [
  ['a saturated server', {}, BUSY_SERVER, 'thread', 'thread'],
  ['a saturated script and a busy server', {}, { ...SATURATED, ...BUSY_SERVER }, 'script', 'script'],
  ['a saturated script on saturated CPUs', {}, { ...SATURATED, resources: { ownLoad: 1 } }, 'script', 'script'],
  ['a timer in the iteration', { methods: [call('Put', 1, 5)] }, {}, 'script', 'script'],
  ['another client library', { methods: [] }, BUSY_SERVER, 'thread', 'thread'],
  ['many fast calls', { methods: [call('Put', 40, 5)] }, {}, 'script', 'unknown'],
  ['repeated transactions', { methods: [call('Txn', 2.5, 80, 1.5)] }, BUSY_SERVER, 'contention thread', 'contention'],
  ['comparisons that fail and are not repeated', { methods: [call('Txn', 1, 200, 0.9)] }, {}, 'unknown', 'unknown'],
  [
    "another client's repeated transactions",
    { methods: [], failedComparisons: 2 * ITERATIONS, work: { requests: 3, methods: { Txn: 3 }, bytes: 0 } },
    {},
    'contention',
    'contention',
  ],
  ['failed comparisons among unknown requests', { failedComparisons: 2 * ITERATIONS }, {}, 'unknown', 'unknown'],
  ['retries with pauses', { methods: [call('Txn', 3, 5, 2)], earlierIterations: 0 }, {}, 'contention', 'contention'],
  ['one slow method', { methods: [call('Put', 1, 10), call('Range', 1, 190)] }, {}, 'method', 'unknown'],
  ['two slow methods', { methods: [call('Put', 1, 60), call('Range', 1, 140)] }, {}, 'unknown', 'unknown'],
  ['failed calls', { failures: FAILURES }, { latencyMs: OUTCOME.latencyMs }, 'errors', 'errors'],
  ['allowed errors', { failures: FAILURES, allowsErrors: true }, BUSY_SERVER, 'thread', 'thread'],
  ['a short warm-up', { earlierIterations: 10_000 }, {}, 'warm-up', 'unknown'],
  [
    'a rate that only its errors have lowered',
    { earlierIterations: 0 },
    { latencyMs: OUTCOME.latencyMs, perSecond: 9_000, errors: ERRORS },
    'errors',
    'errors',
  ],
];

for (const [condition, script, change, cause, limit] of CASES) {
  test(`a script with ${condition} has the causes "${cause}" and the limit "${limit}"`, () => {
    const offered = { ...SLOW, ...change, script: { ...SCRIPT, ...script } };
    const causes = findCauses({ goal: { rate: 10_000, maxP99Ms: 100 }, offered, warmUps: [] });
    assert.deepEqual([causes.map(({ kind }) => kind).join(' '), findLimit(offered, true).kind], [cause, limit]);
  });
}

test('every output of a script has its methods, its growth, and its first error as text', () => {
  const script = {
    ...SCRIPT,
    methods: [call('Txn', 2, 5, 0.5)],
    growthBytesPerSecond: 2 ** 31 / 100,
    firstError: 'jobs.mjs:7: Error: <b>\x1b[2J',
  };
  for (const flags of [
    ['--rate', '10000'],
    ['--clients', '1,10', '--vs', 'etcd'],
  ]) {
    const { text, html, code } = render(['--script', import.meta.filename, ...flags], () => ({
      script,
      errors: ERRORS,
    }));
    assert.equal(code, 1);
    assert.match(text, /^ {2}Txn +20,000 +5\.00 ms +5\.00 ms +5\.00 ms +0 +1,000 \(25%\)$/m);
    for (const output of [text, html]) {
      for (const part of [/iterations\/s/, /\+21 MB\/s, full in 100 s/, /jobs\.mjs:7: Error: \S+\\x1b\[2J/])
        assert.match(output, part);
      assert.doesNotMatch(output, /writes\/s|256-byte|status 2/);
    }
  }
});

test('every output of a script has its steps, work and failures as text, and compares the steps of two sides', () => {
  const { latencyMs } = OUTCOME;
  const script: ScriptOutcome = {
    ...SCRIPT,
    steps: [{ name: '<a>\x1b', calls: 1_000, perSecond: 5_000, errors: 2, latencyMs }],
    failures: [{ kind: 'step', name: '<a>\x1b', count: 2, message: '<b>' }],
    work: { requests: 2.5, methods: { Range: 2, Txn: 0.5 }, keysRead: 40, bytes: 1_234 },
  };
  for (const flags of [
    ['--rate', '10000'],
    ['--clients', '1'],
  ]) {
    const { text, html, code } = render(['--script', import.meta.filename, '--vs', 'etcd', ...flags], () => ({
      script,
    }));
    assert.equal(code, 1);
    assert.match(text, /^ {2}<a>\\x1b +5,000 +1\.25 ms +12\.5 ms +250 ms +2$/m);
    for (const output of [text, html]) {
      const parts = [
        /x1b: p99/,
        /2\.50 per iteration at the server: 2\.00 Range, 0\.500 Txn/,
        /40\.0 keys read/,
        /step \S+x1b: /,
      ];
      for (const part of parts) assert.match(output, part);
      assert.ok(!output.includes('\x1b'));
    }
  }
});
