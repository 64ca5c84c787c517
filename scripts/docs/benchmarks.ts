/**
 * Writes the results of `kvorum bench compare` into docs/measurements.md and the README.
 *
 *     npm run docs:benchmarks -- REPORT.json [SECOND.json]   stores the figures, and writes the pages
 *     npm run docs:benchmarks                                writes the pages again from docs/benchmarks.json
 *
 * The groups of REPORT.json replace the stored groups of the same names, so each row has one figure. The report must have
 * the README's rows, which thus come from one version. SECOND.json is a run on another version of Node.js, with at least
 * SECOND_RUN_ROWS. Without it, the stored second run stays.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, isAbsolute } from 'node:path';
import { fileURLToPath } from 'node:url';
import { formatList, plural } from '../../src/base/prose.js';
import { wrapped } from '../../src/cli/args/help.js';
import { describeBusyMachine } from '../../src/cli/bench/busy.js';
import type { GroupResult } from '../../src/cli/bench/compare/run.js';
import { compareSides, type Figure } from '../../src/cli/bench/figures.js';
import { count, milliseconds } from '../../src/cli/bench/numbers.js';
import { listCaveats } from '../../src/cli/bench/report/caveats.js';
import type { MatrixReport } from '../../src/cli/bench/report/report.js';
import { listProblems } from '../../src/cli/bench/report/summary.js';
import { createComparisonTable, type Table } from '../../src/cli/bench/report/tables.js';
import { formatMarkdownTable } from '../../src/cli/bench/report/text.js';

/** The part of a report that the pages show. */
export interface Run extends Pick<MatrixReport, 'kvorum' | 'node' | 'at' | 'machine' | 'sides' | 'failed'> {
  /** The mean duration of an fsync on each side. */
  readonly fsyncMs: readonly (number | null)[];
  readonly caveats: readonly string[];
  /** The command line of one process of each side. */
  readonly commands: readonly string[];
  readonly groups: readonly Omit<GroupResult, 'commands'>[];
}

/** The content of docs/benchmarks.json. */
export interface Results {
  /** Newest first. Each group is in one run. */
  readonly runs: readonly [Run, ...Run[]];
  readonly second: SecondRun;
}

/** The main rows on another version of Node.js. */
interface SecondRun extends Pick<MatrixReport, 'kvorum' | 'node' | 'at' | 'machine' | 'sides'> {
  readonly figures: readonly Figure[];
}

const inRepository = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
export const RESULTS_FILE = inRepository('docs/benchmarks.json');
export const PAGES = ['docs/measurements.md', 'README.md'].map(inRepository);

const GENERATED = /(<!-- npm run docs:benchmarks \(([\w-]+)\) -->\n).*?(<!-- end -->)/gs;
const COLUMNS = 135;
/** The rows of the README. */
const HEADLINES = [
  /^puts, one client$/,
  /^puts, one client, first /,
  /^puts, 1,000 in flight$/,
  /^p99 at 10,000 /,
  /^RSS of an idle cluster$/,
];
const SECOND_RUN_ROWS = [
  /^puts, one client$/,
  /^puts, one client, first /,
  /^puts, 1,000 in flight$/,
  /^puts, 1,000 in flight, Go client$/,
  /^p99 at /,
  /^CPU time per mixed request/,
  /^RSS of an idle cluster$/,
];

function readRun(path: string): Run {
  const report = JSON.parse(readFileSync(path, 'utf8')) as MatrixReport;
  const { kvorum, node, at, machine, sides, failed, clusters, groups } = report;
  if (groups === undefined) throw new Error(`${path} is not a report of kvorum bench compare`);
  const fsyncMs = clusters.map(({ fsync }) => fsync?.meanMs ?? null);
  return {
    kvorum,
    node,
    at,
    machine,
    sides,
    failed,
    fsyncMs,
    caveats: [...listCaveats(report), ...report.notes],
    commands: clusters.map(({ commands }) => generalizeCommand(commands[0] ?? [])),
    groups: groups.map(({ commands: _, ...group }) => group),
  };
}

function readSecondRun(path: string): SecondRun {
  const { kvorum, node, at, machine, sides, groups } = readRun(path);
  return { kvorum, node, at, machine, sides, figures: findRows(groups, SECOND_RUN_ROWS) };
}

function findRows(groups: Run['groups'], patterns: readonly RegExp[]): Figure[] {
  const all = groups.flatMap(({ figures }) => figures);
  return patterns.flatMap(pattern => all.filter(({ row }) => pattern.test(row)));
}

/** Removes the directories and ports, which differ between runs. */
function generalizeCommand(words: readonly string[]): string {
  return words.map(word => (isAbsolute(word) ? basename(word) : word.replace(/:\d+\b/g, ':PORT'))).join(' ');
}

function nameNode({ node }: Pick<Run, 'node'>): string {
  return `Node.js ${Number.parseInt(node.slice(1), 10)}`;
}

/** Puts `run` first, and removes its groups from the earlier runs. Throws if it lacks a row of the README. */
export function addRun(earlier: readonly Run[], run: Run): Results['runs'] {
  const missing = HEADLINES.filter(pattern => findRows(run.groups, [pattern]).length === 0);
  if (missing.length > 0) throw new Error(`the report lacks rows of the README (${missing}); add tls tail idle cold`);
  const isReplaced = (name: string): boolean => run.groups.some(group => group.name === name);
  const rest = earlier.map(each => ({ ...each, groups: each.groups.filter(({ name }) => !isReplaced(name)) }));
  return [run, ...rest.filter(({ groups }) => groups.length > 0)];
}

/** Returns `page` with the results between its markers. */
export function updatePage(page: string, results: Results): string {
  return page.replace(GENERATED, (_, start: string, name: string, end: string) => {
    const blocks = renderSection(name, results).map(lines => `${lines.join('\n')}\n\n`);
    return `${start}\n${blocks.join('')}${end}`;
  });
}

/** Returns the lines of each paragraph, list or table. */
function renderSection(name: string, { runs, second }: Results): string[][] {
  const [newest] = runs;
  if (name === 'conditions') return [...runs.flatMap(renderWarning), runs.flatMap(renderConditions)];
  if (name === 'etcd-ahead') return [renderEtcdAhead(runs.flatMap(({ groups }) => groups))];
  if (name === 'headlines') return [...renderWarning(newest), ...renderHeadlines(newest)];
  if (name === 'second-run') return renderSecondRun(second);
  for (const run of runs) {
    const group = run.groups.find(each => each.name === name);
    if (group !== undefined) return renderGroup(run, group);
  }
  return [[`No run has included the group \`${name}\`.`]];
}

function renderGroup(run: Run, group: Run['groups'][number]): string[][] {
  const problems = listProblems(group).map(text => wrapped(text, COLUMNS));
  if (group.figures.length === 0) return problems;
  const pairs = `medians of ${plural(group.figures[0]!.pairs.length, 'pair')}`;
  const caption = wrapped(`Group \`${group.name}\`, ${run.kvorum}: ${pairs}, ${group.conditions}.`, COLUMNS);
  // The first side of the group `processes` is kvorum too.
  return [formatMarkdownTable(createComparisonTable('scenario', run.sides, group.figures)), caption, ...problems];
}

function renderWarning({ machine }: Run): string[][] {
  const warning = describeBusyMachine(machine.otherLoad);
  return warning === undefined ? [] : [wrapped(`**${warning}**`, COLUMNS)];
}

function renderConditions(run: Run): string[] {
  const { kvorum, node, at, machine, sides, fsyncMs, caveats, groups, failed } = run;
  const fsyncs = fsyncMs.flatMap((ms, side) => (ms === null ? [] : `${milliseconds(ms)} in ${sides[side]}`));
  const sentences = [
    `**kvorum ${kvorum} on Node.js ${node.slice(1)}, ${at.slice(0, 10)}:**`,
    `${formatList(groups.map(({ name }) => `\`${name}\``))}, with ${plural(failed, 'failed request')}.`,
    `${describeMachine(machine)}. The load average before the run was ${machine.load[0].toFixed(1)}.`,
    `The mean fsync under load took ${fsyncs.join(' and ')}.`,
    ...caveats,
  ];
  return renderItem(sentences.join(' '));
}

function renderEtcdAhead(groups: Run['groups']): string[] {
  const items = groups.flatMap(({ name, figures }) => {
    const rows = figures.filter(figure => compareSides(figure).ahead === 1).map(({ row }) => row);
    return rows.length === 0 ? [] : renderItem(`\`${name}\`: ${rows.join('; ')}.`);
  });
  return items.length > 0 ? items : ['etcd is ahead in no row.'];
}

function renderHeadlines(run: Run): string[][] {
  const { at, machine, sides, groups } = run;
  const { head, rows, textColumns } = createComparisonTable('scenario', sides, findRows(groups, HEADLINES));
  const isShown = (_: string, column: number): boolean =>
    !['pairs', 'range', 'p99, ms'].includes(head[column] as string);
  const table: Table = {
    head: head.filter(isShown),
    rows: rows.map(row => row.filter(isShown)),
    textColumns,
  };
  const versions = `kvorum ${run.kvorum} on ${nameNode(run)}`;
  const caption = `Measured on ${at.slice(0, 10)} with ${versions}: ${describeMachine(machine)}.`;
  return [formatMarkdownTable(table), wrapped(caption, COLUMNS)];
}

function renderSecondRun({ kvorum, node, at, machine, sides, figures }: SecondRun): string[][] {
  const caption = `kvorum ${kvorum} on Node.js ${node.slice(1)}, ${at.slice(0, 10)}: ${describeMachine(machine)}.`;
  return [formatMarkdownTable(createComparisonTable('scenario', sides, figures)), [caption]];
}

function describeMachine({ cpus, cpuModel, memoryBytes, platform }: Run['machine']): string {
  return `${plural(cpus, 'CPU')} (${cpuModel}), ${count(memoryBytes / 2 ** 30)} GiB of memory, ${platform}`;
}

function renderItem(text: string): string[] {
  return wrapped(text, COLUMNS - 2).map((line, at) => `${at === 0 ? '-' : ' '} ${line}`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const readResults = (): Results => JSON.parse(readFileSync(RESULTS_FILE, 'utf8')) as Results;
  const [report, second] = process.argv.slice(2);
  if (report !== undefined) {
    const stored = readResults();
    const results: Results = {
      runs: addRun(stored.runs, readRun(report)),
      second: second === undefined ? stored.second : readSecondRun(second),
    };
    // Six digits are more than any table shows.
    const shorten = (_: string, value: unknown): unknown =>
      typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(6)) : value;
    // A list of numbers stays on one line.
    const text = JSON.stringify(results, shorten, 2).replace(/\[[-\d.e,\s]+\]/g, list => list.replace(/\s+/g, ''));
    writeFileSync(RESULTS_FILE, `${text}\n`);
  }
  const results = readResults();
  for (const path of PAGES) writeFileSync(path, updatePage(readFileSync(path, 'utf8'), results));
}
