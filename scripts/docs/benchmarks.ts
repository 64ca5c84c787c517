/**
 * Writes the figures of docs/benchmarks.json into docs/measurements.md and the README: `npm run docs:benchmarks`.
 * `npm run measure` does so after it has replaced that file.
 *
 * A marker in a page names a summary, a program of bench/ with the number of its table, or groups of the comparison.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { plural } from '../../src/base/prose.js';
import { wrapped } from '../../src/cli/args/help.js';
import { compareSides } from '../../src/cli/bench/figures.js';
import { count, milliseconds } from '../../src/cli/bench/numbers.js';
import { createComparisonTable } from '../../src/cli/bench/report/tables.js';
import { formatMarkdownTable } from '../../src/cli/bench/report/text.js';
import type { Comparison, ProgramOutput, Results } from '../measure/results.js';

const inRepository = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
export const RESULTS_FILE = inRepository('docs/benchmarks.json');
export const PAGES = ['docs/measurements.md', 'README.md'].map(inRepository);

const GENERATED = /(<!-- npm run docs:benchmarks \(([\w -]+)\) -->\n).*?(<!-- end -->)/gs;
const COLUMNS = 135;
/** The rows of the comparison that the README has. */
const HEADLINES = [
  'puts, one client',
  'puts, one client, first 1,000 of a cluster',
  'puts, 1,000 in flight',
  'RSS of an idle cluster',
];

/** Updates the pages from the stored results. */
export function writePages(): void {
  const results = JSON.parse(readFileSync(RESULTS_FILE, 'utf8')) as Results;
  for (const path of PAGES) writeFileSync(path, updatePage(readFileSync(path, 'utf8'), results));
}

/** Returns `page` with the results between its markers. Throws if a marker names a step that has no result. */
export function updatePage(page: string, results: Results): string {
  return page.replace(GENERATED, (_, start: string, names: string, end: string) => {
    const blocks = renderSection(names.split(' '), results).map(lines => `${lines.join('\n')}\n\n`);
    return `${start}\n${blocks.join('')}${end}`;
  });
}

/** Returns the groups of the comparison with their names. */
export function listComparisons({ steps }: Results): (Comparison & { readonly name: string })[] {
  return Object.entries(steps).flatMap(([name, step]) => ('figures' in step ? { ...step, name } : []));
}

/** Returns the lines of each paragraph, list or table. */
function renderSection(names: readonly string[], results: Results): string[][] {
  const [name = '', tableNumber = '1'] = names;
  if (name === 'conditions') return [renderConditions(results)];
  if (name === 'etcd-ahead') return [renderEtcdAhead(results)];
  if (name === 'check') return [renderCheck(results)];
  if (name === 'macos') return [renderMacos(results)];
  if (name === 'headlines') return renderHeadlines(results);
  if ('tables' in findStep(results, name)) return [formatMarkdownTable(findTable(results, name, Number(tableNumber)))];
  return renderGroups(names, results);
}

function findStep({ steps }: Results, name: string): Comparison | ProgramOutput {
  const step = steps[name];
  if (step === undefined) throw new Error(`no step is named ${name}; correct the marker, or run npm run measure`);
  return step;
}

function findTable(results: Results, name: string, number: number): ProgramOutput['tables'][number] {
  return (findStep(results, name) as ProgramOutput).tables[number - 1]!;
}

function renderGroups(names: readonly string[], results: Results): string[][] {
  const groups = names.map(name => ({ ...(findStep(results, name) as Comparison), name }));
  const figures = groups.flatMap(group => group.figures);
  const sentences = groups.flatMap(({ name, conditions, failed, caveats }) => [
    `Group \`${name}\`: ${conditions}${failed === 0 ? '' : `, with ${plural(failed, 'failed request')}`}.`,
    ...caveats,
  ]);
  return [
    formatMarkdownTable(createComparisonTable('scenario', nameSides(results), figures)),
    wrapped(sentences.join(' '), COLUMNS),
  ];
}

function renderConditions(results: Results): string[] {
  const { fsyncMs } = findStep(results, 'calls') as Comparison;
  const fsyncs = nameSides(results).flatMap((name, side) => {
    const ms = fsyncMs[side] ?? null;
    return ms === null ? [] : `${milliseconds(ms)} in ${name}`;
  });
  const seconds = Object.values(results.steps).reduce((sum, step) => sum + step.seconds, 0);
  const sentences = [
    `**${describeSetup(results)}**`,
    `The mean fsync under load took ${fsyncs.join(' and ')}.`,
    `The run took ${plural(Math.round(seconds / 60), 'minute')}.`,
  ];
  return wrapped(sentences.join(' '), COLUMNS);
}

function renderEtcdAhead(results: Results): string[] {
  const items = listComparisons(results).flatMap(({ name, figures }) => {
    const rows = figures.filter(figure => compareSides(figure).ahead === 1).map(({ row }) => row);
    const lines = rows.length === 0 ? [] : wrapped(`\`${name}\`: ${rows.join('; ')}.`, COLUMNS - 2);
    return lines.map((line, at) => `${at === 0 ? '-' : ' '} ${line}`);
  });
  return items.length > 0 ? items : ['etcd is ahead in no row.'];
}

function renderHeadlines(results: Results): string[][] {
  const all = listComparisons(results).flatMap(({ figures }) => figures);
  const figures = HEADLINES.flatMap(name => all.filter(({ row }) => row === name));
  const { head, rows } = createComparisonTable('scenario', nameSides(results), figures);
  const isShown = (_: string, column: number): boolean => !['pairs', 'range', 'p99, ms'].includes(head[column]!);
  const table = { head: head.filter(isShown), rows: rows.map(row => row.filter(isShown)) };
  return [formatMarkdownTable(table), wrapped(describeSetup(results), COLUMNS)];
}

/** Describes the runs of `kvorum bench` without flags. */
function renderCheck(results: Results): string[] {
  return wrapped(`On the machine below, ${describeChecks(findTable(results, 'members', 1), '3')}`, COLUMNS);
}

function renderMacos(results: Results): string[] {
  const checks = describeChecks(findTable(results, 'slow-disks', 1), '18 ms, one at a time');
  return wrapped(`In an imitation of a Mac whose drive flushes for 18 ms, one flush at a time, ${checks}`, COLUMNS);
}

/** Puts the medians of a row of checks into words. */
function describeChecks({ rows }: ProgramOutput['tables'][number], name: string): string {
  const cells = rows.find(([first]) => first === name)!.map(cell => cell.replace(/ \(.*/, ''));
  const [, reached, , p99, maximum] = cells;
  return (
    `\`kvorum bench\` reached its goal in ${reached} runs. At 10,000 writes/s the p99 was ${p99}, ` +
    `and the maximum was ${maximum}.`
  );
}

function nameSides({ setup }: Results): string[] {
  return ['kvorum', `etcd ${setup.etcd}`];
}

function describeSetup({ setup, date }: Results): string {
  const { kvorum, node, cpus, cpuModel, memoryBytes, platform } = setup;
  const machine = `${plural(cpus, 'CPU')} (${cpuModel}), ${count(memoryBytes / 2 ** 30)} GiB of memory, ${platform}`;
  return `Measured on ${date} with kvorum ${kvorum} on Node.js ${node}: ${machine}.`;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [argument] = process.argv.slice(2);
  if (argument === undefined) writePages();
  else {
    console.error(`unexpected argument "${argument}": pass none; to store new figures, run npm run measure`);
    process.exitCode = 2;
  }
}
