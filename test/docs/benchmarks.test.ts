/** The comparison with etcd in docs/measurements.md and the README: one run, and ratios that a reader can check. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { PAGES, RUN_FILE, type Run, updatePage } from '../../scripts/docs/benchmarks.js';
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
  const rows = [...run.groups, run.second].flatMap(({ figures }) => figures.map(({ row }) => row));
  assert.deepEqual(checkRatios(benchmarks).toSorted(), rows.toSorted());
});

test('each ratio of the README is the quotient of the figures beside it', () => {
  assert.ok(checkRatios(readme).length >= 5);
});

test('each row of the README was measured on two versions of Node.js', () => {
  assert.notEqual(run.second.node.split('.')[0], run.node.split('.')[0]);
  const measured = run.second.figures.map(({ row }) => row);
  assert.deepEqual(
    checkRatios(readme).filter(row => !measured.includes(row)),
    [],
  );
});

test('the benchmark page and the README name no etcd release but that of the run', () => {
  const named = new Set((benchmarks + readme).match(/etcd \d+\.\d+\.\d+/g));
  assert.deepEqual([...named], [run.sides[1]]);
});

/** Returns a run of one group. Its row `decided` favors etcd in every pair, and `close` in five of six. */
function createRun(otherLoad = [0]): Run {
  const toFigure = (row: string, own: number[]) => ({ row, unit: 'ms', pairs: own.map(ms => [ms, 10]) }) as const;
  const figures = [toFigure('decided', [20, 21, 22, 23, 24, 25]), toFigure('close', [9, 11, 12, 13, 14, 15])];
  const groups = [{ name: 'cold', sides: run.sides, conditions: 'new', seconds: 1, figures, failures: [] }];
  return { ...run, machine: { ...run.machine, otherLoad }, groups };
}

function render(section: string, shown: Run): string {
  const start = `<!-- npm run docs:benchmarks (${section}) -->\n`;
  return updatePage(`${start}<!-- end -->`, shown).slice(start.length).trim();
}

test('only decided rows count as etcd being ahead', () => {
  assert.deepEqual(checkRatios(render('cold', createRun())), ['decided', 'close']);
  assert.equal(render('etcd-ahead', createRun()), '- `cold`: decided.\n\n<!-- end -->');
});

test('the stored run has six pairs in every row, and its etcd served HTTP on separate ports', () => {
  for (const { row, pairs } of run.groups.flatMap(({ figures }) => figures)) assert.equal(pairs.length, 6, row);
  assert.match(run.commands[1]!, / --listen-client-http-urls /);
});

test('the conditions and the headlines begin with a warning if the machine was busy', () => {
  const busy = createRun([0.5]);
  for (const section of ['conditions', 'headlines']) assert.match(render(section, busy), /^\*\*The machine was busy/);
});
