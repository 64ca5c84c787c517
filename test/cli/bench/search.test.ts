/** The trials and the report of `kvorum bench --rate max`, with model systems in place of clusters. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseArguments } from '../../../src/cli/args/parse.js';
import { benchOptions } from '../../../src/cli/bench/flags.js';
import type { Cell, Outcome } from '../../../src/cli/bench/measure.js';
import { createProgram } from '../../../src/cli/bench/programs.js';
import type { BenchReport } from '../../../src/cli/bench/report/report.js';
import { runSearch } from '../../../src/cli/bench/search.js';
import { Driver } from '../../../src/load/driver.js';
import { OUTCOME, render } from './outputs.js';

/** Returns how a trial differs from one that passes. The control has no rate. */
type Model = (rate: number | undefined) => Partial<Outcome>;

const SLOW = { latencyMs: { ...OUTCOME.latencyMs, p99: 200 } };
const FAILED = { errors: [{ status: 4, message: 'timed out', count: 3 }] };

function above(capacity: number, change: Partial<Outcome> = SLOW): Model {
  return (rate = 0) => (rate > capacity ? change : {});
}

function parse(args: readonly string[]) {
  const { values, words } = parseArguments(args, benchOptions);
  return createProgram(values, words);
}

async function search(models: readonly Model[], flags: readonly string[] = [], earlier?: BenchReport) {
  const args = ['--rate', 'max', ...(models.length > 1 ? ['--vs', 'etcd'] : []), ...flags];
  const order: number[] = [];
  const sides = models.map((model, side) => ({
    warmUp: undefined,
    async measure({ plan: { ratePerSecond: rate, seconds } }: Cell): Promise<Outcome> {
      const perSecond = rate ?? 500;
      return { ...OUTCOME, fromMs: order.push(side), rate, perSecond, started: perSecond * seconds, ...model(rate) };
    },
    async settle() {},
  }));
  const trials = await runSearch(parse(args).search!, sides);
  const outputs = render(args, () => ({}), { trials, ...(earlier && { earlier }) });
  return { ...outputs, text: outputs.text.replace(/\s+/g, ' '), order };
}

test('a search reports the highest rate that has passed, every trial, and a busy generator as the limit', async () => {
  const busy = { ...SLOW, generator: { utilization: 0.97, lagMs: 50 } };
  const { code, report, text, html, svg } = await search([above(2_600, busy)]);
  assert.deepEqual([code, report.maxRate, report.outcomes[0]!.rate, report.goal?.rate], [0, 2_560, 2_560, 2_560]);
  assert.match(text, /^Maximum rate: 2,560 durable writes\/s, p99 12.5 ms missed at 2,670\/s, p99 was 200 ms limit /);
  assert.match(text, /limit the load generator was 97% busy/);
  assert.equal(text.match(/ ms (passed|missed: )/g)?.length, report.trials![0]!.length);
  assert.match(html, /<td class="text">10,200\/s<\/td>.*missed: p99 was 200 ms/);
  assert.match(svg, /kvorum bench --rate max/);
});

test('two sides take turns, and only the first one decides maxRate and the exit code', async () => {
  const both = await search([above(40), above(640)]);
  assert.deepEqual([both.report.maxRate, both.report.verdicts!.map(({ maxRate }) => maxRate)], [40, [40, 640]]);
  assert.deepEqual(both.order.slice(0, 6), [0, 1, 0, 1, 0, 1]);
  assert.match(both.text, /\| maximum rate \| 40.0\/s \| 640\/s \|/);
  const codes = [(await search([above(40), above(0)])).code, (await search([above(0), above(40)])).code];
  assert.deepEqual(codes, [0, 1]);
});

test('a search has no maximum if not even the lowest rate passes', async () => {
  const { code, report, text } = await search([above(0)]);
  assert.deepEqual([code, report.maxRate], [1, null]);
  assert.match(text, /^No maximum rate: at 1\/s, p99 was 200 ms/);
});

test('failures under overload are listed and leave a maximum, but failures of the control leave none', async () => {
  const overload = await search([above(160, FAILED)]);
  const controls = overload.report.trials![0]!.filter(({ rate }) => rate === undefined);
  assert.deepEqual([overload.code, overload.report.maxRate, controls.length], [0, 160, 1]);
  assert.equal(overload.report.verdicts![0]!.limit?.kind, 'errors');
  assert.match(overload.text, /Errors \d+ timed out/);
  const bug = await search([rate => (rate === undefined || rate > 160 ? FAILED : {})]);
  assert.deepEqual([bug.code, bug.report.maxRate], [1, null]);
  assert.match(bug.text, /^No maximum rate: with 1 in flight, 3 writes failed/);
});

test('a trial that stops for the quota ends the search without a maximum', async () => {
  const { code, report, text } = await search([above(160, { isCutShort: true })]);
  assert.deepEqual([code, report.maxRate, report.verdicts![0]!.causes[0]!.kind], [1, null, 'quota']);
  assert.match(text, /^No maximum rate: at 640\/s, the run stopped early .* passed 160 durable writes\/s/);
});

test('a trial that has ended early misses, also if its figures meet the goal', async () => {
  assert.equal((await search([above(160, { started: 10 })])).report.maxRate, 160);
});

test('a phase at a fixed rate ends early once its backlog exceeds maxBacklog', async () => {
  const stalled = { connections: 0, pump() {}, expire() {}, close() {} };
  const { unsent } = await new Driver(1).run(stalled, { rate: 1_000, seconds: 60, maxBacklog: 5 });
  assert.ok(unsent >= 5 && unsent < 60_000, `${unsent} requests were due`);
});

test('--tolerance applies to the maximum rate of a baseline, and not to its latency', async () => {
  const { report: earlier } = await search([above(160)]);
  const compare = async (model: Model) =>
    (await search([model], ['--baseline', 'old.json', '--tolerance', '25'], earlier)).report.baseline!.figures.map(
      ({ value, earlier, exceedsTolerance }) => [value, earlier, exceedsTolerance],
    );
  const later = { latencyMs: { ...OUTCOME.latencyMs, p99: 99 } };
  assert.deepEqual(await compare((rate = 0) => (rate > 160 ? SLOW : later)), [[160, 160, false]]);
  assert.deepEqual(await compare(above(80)), [[80, 160, true]]);
  assert.deepEqual(await compare(above(0)), [[0, 160, true]]);
});

test('a search accepts only a search that has found a maximum as its baseline', async () => {
  const { report: none } = await search([above(0)]);
  await assert.rejects(search([above(40)], [], none), /found no maximum rate/);
  await assert.rejects(search([above(40)], [], render([], () => ({})).report), /the check, not of bench --rate max/);
  assert.throws(() => render([], () => ({}), { earlier: none }), /bench --rate max, not of the check/);
});

test('--rate max is the same search for the check and for put, and refuses what has no search', () => {
  assert.deepEqual(parse(['put', '--rate', 'max']).cells, parse(['--rate', 'max']).cells);
  const refusals: [string, RegExp][] = [
    ['--rate maximum', /--rate must be a number of at least 1, or max, got maximum/],
    ['range --rate max', /--rate max does not apply to bench range/],
    ['compare --rate max', /--rate max does not apply to bench compare/],
    ['put --rate max --script s.mjs', /--script does not apply to bench put/],
    ['--rate max --total 5', /--total does not apply to --rate max/],
    ['--rate max --pairs 3', /--pairs does not apply to --rate max/],
    ['--rate max --val-size 1,2', /--rate max takes one --val-size/],
    ['--rate max --clients 1,2', /--rate max takes one --clients/],
  ];
  for (const [line, message] of refusals) assert.throws(() => parse(line.split(' ')), message);
});
