/** The comparison with etcd in docs/measurements.md and the README: one figure per row, and correct ratios. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { addRun, PAGES, RESULTS_FILE, type Results, type Run, updatePage } from '../../scripts/docs/benchmarks.js';
import { COMPARE_GROUPS } from '../../src/cli/bench/flags.js';
import { checkRatios } from '../support/ratios.js';

const results = JSON.parse(readFileSync(RESULTS_FILE, 'utf8')) as Results;
const { runs, second } = results;
const [run] = runs;
const allGroups = runs.flatMap(({ groups }) => groups);
const [benchmarks, readme] = PAGES.map(path => readFileSync(path, 'utf8')) as [string, string];

test('the pages show the stored runs, and each group once; npm run docs:benchmarks updates them', () => {
  for (const page of [benchmarks, readme]) assert.equal(page, updatePage(page, results));
  // The group tls includes the rows of calls.
  assert.deepEqual(allGroups.map(({ name }) => name).sort(), COMPARE_GROUPS.filter(name => name !== 'calls').sort());
});

test('the benchmark page has every stored row, and each ratio is the quotient of the figures beside it', () => {
  const rows = [...allGroups, second].flatMap(({ figures }) => figures.map(({ row }) => row));
  assert.deepEqual(checkRatios(benchmarks).toSorted(), rows.toSorted());
});

test('each ratio of the README is the quotient of the figures beside it', () => {
  assert.ok(checkRatios(readme).length >= 5);
});

test('each row of the README was measured on two versions of Node.js', () => {
  assert.notEqual(second.node.split('.')[0], run.node.split('.')[0]);
  const measured = second.figures.map(({ row }) => row);
  assert.deepEqual(
    checkRatios(readme).filter(row => !measured.includes(row)),
    [],
  );
});

test('the benchmark page and the README name no etcd release but that of the runs', () => {
  const named = new Set((benchmarks + readme).match(/etcd \d+\.\d+\.\d+/g));
  for (const { sides } of runs) assert.deepEqual([...named], [sides[1]]);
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
  return updatePage(`${start}<!-- end -->`, { runs: [shown], second })
    .slice(start.length)
    .trim();
}

test('only decided rows count as etcd being ahead', () => {
  assert.deepEqual(checkRatios(render('cold', createRun())), ['decided', 'close']);
  assert.equal(render('etcd-ahead', createRun()), '- `cold`: decided.\n\n<!-- end -->');
});

test("a new run replaces the stored groups of its names, and must have the README's rows", () => {
  const listGroups = (all: readonly Run[]) => all.map(({ groups }) => groups.map(({ name }) => name));
  const complete = { ...run, groups: allGroups };
  assert.deepEqual(
    listGroups(addRun([complete], run))
      .flat()
      .sort(),
    listGroups([complete]).flat().sort(),
  );
  assert.deepEqual(addRun(runs, complete), [complete]);
  assert.throws(() => addRun(runs, createRun()), /lacks rows/);
});

test('the stored runs have six pairs in every row, and their etcd served HTTP on separate ports', () => {
  for (const { row, pairs } of allGroups.flatMap(({ figures }) => figures)) assert.equal(pairs.length, 6, row);
  for (const { commands } of runs) assert.match(commands[1]!, / --listen-client-http-urls /);
});

test('the conditions and the headlines begin with a warning if the machine was busy', () => {
  const busy = createRun([0.5]);
  for (const section of ['conditions', 'headlines']) assert.match(render(section, busy), /^\*\*The machine was busy/);
});
