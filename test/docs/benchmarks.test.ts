/** The comparison with etcd in docs/measurements.md and the README: one run, and ratios that a reader can check. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { combineRuns, listGroups, PAGES, RUN_FILE, type Run, updatePage } from '../../scripts/docs/benchmarks.js';
import { COMPARE_GROUPS } from '../../src/cli/bench/flags.js';
import { checkRatios } from '../support/ratios.js';

const run = JSON.parse(readFileSync(RUN_FILE, 'utf8')) as Run;
const [benchmarks, readme] = PAGES.map(path => readFileSync(path, 'utf8')) as [string, string];

test('the pages show the stored run; npm run docs:benchmarks updates them', () => {
  for (const page of [benchmarks, readme]) assert.equal(page, updatePage(page, run));
  // The group tls includes the rows of calls.
  assert.deepEqual(
    run.groups.map(({ name }) => name),
    COMPARE_GROUPS.filter(name => name !== 'calls'),
  );
});

test('the benchmark page has every row of the run, and each ratio is the quotient of the figures beside it', () => {
  const rows = listGroups(run).flatMap(({ figures }) => figures.map(({ row }) => row));
  assert.deepEqual(checkRatios(benchmarks).toSorted(), rows.toSorted());
});

test('each ratio of the README is the quotient of the figures beside it', () => {
  assert.ok(checkRatios(readme).length >= 5);
});

test('the benchmark page and the README name no etcd release but that of the run', () => {
  const named = new Set((benchmarks + readme).match(/etcd \d+\.\d+\.\d+/g));
  assert.deepEqual([...named], [run.sides[1]]);
});

/** Returns a run of one group. Its row `decided` favors etcd in every pair, and `close` in two of three. */
function createRun(node: string, otherLoad = [0]): Run {
  const toFigure = (row: string, own: number[]) => ({ row, unit: 'ms', pairs: own.map(ms => [ms, 10]) }) as const;
  const figures = [toFigure('decided', [20, 21, 22]), toFigure('close', [9, 11, 12])];
  const { light: _, ...main } = run;
  const groups = [{ name: 'cold', sides: run.sides, conditions: 'new', seconds: 1, figures, failures: [] }];
  return { ...main, node, machine: { ...run.machine, otherLoad }, groups };
}

function render(section: string, shown: Run): string {
  const start = `<!-- npm run docs:benchmarks (${section}) -->\n`;
  return updatePage(`${start}<!-- end -->`, shown).slice(start.length).trim();
}

test('each row of the light run follows that of the main run, and only decided rows count as etcd being ahead', () => {
  const both = combineRuns(createRun('v26.1.0'), createRun('v20.19.0'));
  assert.deepEqual(checkRatios(render('cold', both)), ['decided', 'decided, Node.js 20', 'close', 'close, Node.js 20']);
  assert.equal(render('etcd-ahead', both), '- `cold`: decided; decided, Node.js 20.\n\n<!-- end -->');
  assert.match(render('conditions', both), /^- \*\*Versions.*Node\.js 26\.1\.0.*A second run, on Node\.js 20\.19\.0/s);
});

test('combineRuns rejects runs on the same Node.js, or with another etcd or other conditions', () => {
  const [main, light] = [createRun('v26.1.0'), createRun('v20.19.0')];
  assert.throws(() => combineRuns(main, createRun('v26.2.0')), /different releases of Node\.js/);
  assert.throws(() => combineRuns(main, { ...light, sides: ['kvorum', 'etcd 3.4.0'] }), /same versions/);
  assert.throws(() => combineRuns({ ...main, groups: [] }, light), /must have the group cold/);
});

test('the conditions and the headlines begin with a warning if the machine was busy', () => {
  const busy = createRun('v20.19.0', [0.5]);
  for (const section of ['conditions', 'headlines']) assert.match(render(section, busy), /^\*\*The machine was busy/);
  const both = combineRuns(createRun('v26.1.0'), busy);
  assert.match(render('conditions', both), /^\*\*Rows for Node\.js 20: The machine was busy/);
});
