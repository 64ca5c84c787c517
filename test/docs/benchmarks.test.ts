/** The figures in docs/measurements.md and the README: one run, one figure per row, and correct ratios. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { listComparisons, PAGES, RESULTS_FILE, updatePage } from '../../scripts/docs/benchmarks.js';
import { splitSides } from '../../scripts/measure/comparisons.js';
import type { Results } from '../../scripts/measure/results.js';
import { listSteps } from '../../scripts/measure/steps.js';
import { runCommand } from '../support/command.js';
import { parseTables } from '../support/markdown-tables.js';
import { packageRoot } from '../support/package-root.js';
import { checkRatios } from '../support/ratios.js';

const results = JSON.parse(readFileSync(RESULTS_FILE, 'utf8')) as Results;
const comparisons = listComparisons(results);
const [measurements, readme] = PAGES.map(path => readFileSync(path, 'utf8')) as [string, string];

test('the pages show the stored results; npm run docs:benchmarks updates them', () => {
  for (const page of [measurements, readme]) assert.equal(page, updatePage(page, results));
});

test('npm run docs:benchmarks rejects a report as its argument', async () => {
  const script = join(packageRoot, 'dist', 'scripts', 'docs', 'benchmarks.js');
  const { code, stderr } = await runCommand(process.execPath, [script, 'report.json']);
  assert.equal(code, 2);
  assert.match(stderr, /"report\.json"/);
});

test('the stored results have every step of npm run measure, and no other', () => {
  const names = listSteps('etcd').map(({ name }) => name);
  assert.deepEqual(Object.keys(results.steps).sort(), names.sort());
});

test('Measurements has every stored row once, and each ratio is the quotient of the figures beside it', () => {
  const rows = comparisons.flatMap(({ figures }) => figures.map(({ row }) => row));
  assert.deepEqual(checkRatios(measurements).toSorted(), rows.toSorted());
});

test('the other tables of Measurements are exactly those of the programs', () => {
  const toTexts = (tables: readonly object[]): string[] => tables.map(table => JSON.stringify(table)).sort();
  const stored = Object.values(results.steps).flatMap(step => ('tables' in step ? step.tables : []));
  assert.deepEqual(toTexts(parseTables(measurements).filter(({ head }) => head[0] !== 'scenario')), toTexts(stored));
});

test('the README has its rows of the comparison, with correct ratios', () => {
  assert.deepEqual(checkRatios(readme), [
    'puts, one client',
    'puts, one client, first 1,000 of a cluster',
    'puts, 1,000 in flight',
    'RSS of an idle cluster',
  ]);
});

test("the README's p99s are those of kvorum bench itself, with three members and on the imitation of a Mac", () => {
  const tables = parseTables(measurements).filter(({ head }) => head[1] === 'goal reached');
  const findP99 = (name: string) => tables.flatMap(({ rows }) => rows).find(([first]) => first === name)![3]!;
  const expected = ['3', '18 ms, one at a time'].map(name => findP99(name).split(' (')[0]);
  assert.deepEqual(readme.replaceAll('\n', ' ').match(/(?<=p99 was )[\d,.]+ ms/g), expected);
});

test('the rows for one process and for three processes have the same measurements of etcd', () => {
  const toFigure = (row: string, own: number) => ({ row, unit: '/s', pairs: [[own, 2]], p99Ms: [[own + 3, 5]] });
  assert.deepEqual(splitSides([{ row: 'puts', unit: '/s', pairs: [[1, 2, 3]], p99Ms: [[4, 5, 6]] }]), [
    toFigure('puts', 1),
    toFigure('puts, three processes', 3),
  ]);
});

test('the pages name only the measured release of etcd, and Measurements only that of kvorum', () => {
  assert.deepEqual([...new Set((measurements + readme).match(/etcd \d+\.\d+\.\d+/g))], [`etcd ${results.setup.etcd}`]);
  assert.deepEqual(measurements.match(/(?<![\d.])0\.\d+\.\d+/g), [results.setup.kvorum]);
});

test('only decided rows count as etcd being ahead', () => {
  const toFigure = (row: string, own: number[]) => ({ row, unit: 'ms', pairs: own.map(ms => [ms, 10]) }) as const;
  // The first row favors etcd in every pair, and the second in five of six.
  const figures = [toFigure('decided', [20, 21, 22, 23, 24, 25]), toFigure('close', [9, 11, 12, 13, 14, 15])];
  const steps = { cold: { ...comparisons[0]!, seconds: 1, figures } };
  const start = '<!-- npm run docs:benchmarks (etcd-ahead) -->\n';
  const page = updatePage(`${start}<!-- end -->`, { ...results, steps });
  assert.equal(page, `${start}\n- \`cold\`: decided.\n\n<!-- end -->`);
});

test('the stored comparison has six pairs in every row, and its etcd served HTTP on separate ports', () => {
  for (const { name, figures, commands } of comparisons) {
    for (const { row, pairs } of figures) assert.equal(pairs.length, 6, row);
    assert.match(commands[1]!, / --listen-client-http-urls /, name);
  }
});

test('bench/README.md names every program, and no other', () => {
  const folder = join(packageRoot, 'bench');
  const named = readFileSync(join(folder, 'README.md'), 'utf8').match(/(?<=`)[\w-]+\.(ts|go)(?=`)/g) ?? [];
  const programs = readdirSync(folder).filter(name => /\.(ts|go)$/.test(name));
  assert.deepEqual([...named].sort(), programs.sort());
});
