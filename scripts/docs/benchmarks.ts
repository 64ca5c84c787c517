/**
 * Writes the results of one `kvorum bench compare all` into docs/measurements.md and the README.
 *
 *     npm run docs:benchmarks -- MAIN.json [LIGHT.json]   stores the figures in docs/benchmarks.json, and writes the pages
 *     npm run docs:benchmarks                             writes the pages again from docs/benchmarks.json
 *
 * LIGHT.json is a run of some of the groups on another release of Node.js. Each of its rows follows that of the main run.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { plural } from '../../src/base/prose.js';
import { wrapped } from '../../src/cli/args/help.js';
import { describeBusyMachine } from '../../src/cli/bench/busy.js';
import type { GroupResult } from '../../src/cli/bench/compare/run.js';
import { compareSides, type Figure } from '../../src/cli/bench/figures.js';
import { count, milliseconds } from '../../src/cli/bench/numbers.js';
import type { MatrixReport } from '../../src/cli/bench/report/report.js';
import { listCaveats, listProblems } from '../../src/cli/bench/report/summary.js';
import { createComparisonTable, type Table } from '../../src/cli/bench/report/tables.js';
import { formatMarkdownTable } from '../../src/cli/bench/report/text.js';

/** The part of a report that the pages show. */
export interface Run extends Pick<MatrixReport, 'kvorum' | 'node' | 'at' | 'machine' | 'sides' | 'failed'> {
  /** The mean duration of an fsync on each side. */
  readonly fsyncMs: readonly (number | null)[];
  readonly caveats: readonly string[];
  readonly groups: readonly GroupResult[];
  /** The run of the light loads on another release of Node.js. */
  readonly light?: Run;
}

const inRepository = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
export const RUN_FILE = inRepository('docs/benchmarks.json');
export const PAGES = ['docs/measurements.md', 'README.md'].map(inRepository);

const GENERATED = /(<!-- npm run docs:benchmarks \(([\w-]+)\) -->\n).*?(<!-- end -->)/gs;
const COLUMNS = 135;
/** The rows of the README. */
const HEADLINES = [
  /^puts, one client$/,
  /^puts, one client, first /,
  /^puts, 1,000 in flight$/,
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
    groups,
  };
}

/** Returns the main run with the light one. Throws if their rows cannot share a table. */
export function combineRuns(main: Run, light: Run): Run {
  const describe = ({ kvorum, sides, machine }: Run): string => `${kvorum}, ${sides[1]}, ${describeMachine(machine)}`;
  if (describe(main) !== describe(light)) {
    throw new Error(`the runs must have the same versions and machine, got ${describe(main)} and ${describe(light)}`);
  }
  if (nameNode(main) === nameNode(light)) {
    throw new Error(`the runs must use different releases of Node.js, got ${nameNode(main)} twice`);
  }
  for (const { name, conditions } of light.groups) {
    if (main.groups.find(group => group.name === name)?.conditions === conditions) continue;
    throw new Error(`the main run must have the group ${name} with the same conditions (${conditions})`);
  }
  return { ...main, light };
}

/** Returns the groups of the main run, in which each row is followed by the same row of the light run. */
export function listGroups({ groups, light }: Run): GroupResult[] {
  return groups.map(group => {
    const other = light?.groups.find(({ name }) => name === group.name);
    if (light === undefined || other === undefined) return group;
    const rows = [...new Set([...group.figures, ...other.figures].map(({ row }) => row))];
    const figures = rows.flatMap(row => [
      ...group.figures.filter(figure => figure.row === row),
      ...other.figures.filter(figure => figure.row === row).map(figure => addNode(figure, light)),
    ]);
    const failures = [...group.failures, ...other.failures.map(failure => addNode(failure, light))];
    const skipped = group.skipped ?? (other.skipped && `on ${nameNode(light)}, ${other.skipped}`);
    return { ...group, figures, failures, skipped };
  });
}

function addNode<Item extends { readonly row: string }>(item: Item, run: Run): Item {
  return { ...item, row: `${item.row}, ${nameNode(run)}` };
}

function nameNode({ node }: Run): string {
  return `Node.js ${Number.parseInt(node.slice(1), 10)}`;
}

/** Returns `page` with the results of `run` between its markers. */
export function updatePage(page: string, run: Run): string {
  return page.replace(GENERATED, (_, start: string, name: string, end: string) => {
    const blocks = renderSection(name, run).map(lines => `${lines.join('\n')}\n\n`);
    return `${start}\n${blocks.join('')}${end}`;
  });
}

/** Returns the lines of each paragraph, list or table. */
function renderSection(name: string, run: Run): string[][] {
  if (name === 'conditions') return [...renderWarning(run), ...renderLightWarning(run), renderConditions(run)];
  if (name === 'etcd-ahead') return [renderEtcdAhead(run)];
  if (name === 'headlines') return [...renderWarning(run), ...renderHeadlines(run)];
  const group = listGroups(run).find(each => each.name === name);
  if (group === undefined) return [[`The run did not include the group \`${name}\`.`]];
  const problems = listProblems(group).map(text => wrapped(text, COLUMNS));
  if (group.figures.length === 0) return problems;
  const counts = group.figures.map(({ pairs }) => pairs.length);
  const [fewest, most] = [Math.min(...counts), Math.max(...counts)];
  const pairs = most === 1 ? 'one pair' : `medians of ${fewest < most ? `${fewest} to ` : ''}${most} pairs`;
  const caption = wrapped(`Group \`${name}\`: ${pairs}, ${group.conditions}.`, COLUMNS);
  // The first side of the group `processes` is kvorum too.
  return [formatMarkdownTable(createComparisonTable('scenario', run.sides, group.figures)), caption, ...problems];
}

function renderWarning({ machine }: Run, prefix = ''): string[][] {
  const warning = describeBusyMachine(machine.otherLoad);
  return warning === undefined ? [] : [wrapped(`**${prefix}${warning}**`, COLUMNS)];
}

function renderLightWarning({ light }: Run): string[][] {
  return light === undefined ? [] : renderWarning(light, `Rows for ${nameNode(light)}: `);
}

function renderConditions(run: Run): string[] {
  const { kvorum, node, machine, sides, fsyncMs, caveats, light } = run;
  const fsyncs = fsyncMs.flatMap((ms, side) => (ms === null ? [] : `${milliseconds(ms)} in ${sides[side]}`));
  return [
    `**Versions.** kvorum ${kvorum} on Node.js ${node.slice(1)}, and ${sides[1]}.`,
    `**Machine.** ${describeMachine(machine)}. The load average before the run was ${machine.load[0].toFixed(1)}.`,
    `**Disk.** The mean fsync under load took ${fsyncs.join(' and ')}.`,
    `**Run.** ${describeRun(run)}.`,
    ...caveats.map(text => `**Caveat.** ${text}`),
    ...(light === undefined ? [] : describeLightRun(light)),
  ].flatMap(renderItem);
}

function describeLightRun(light: Run): string[] {
  return [
    `**Rows for ${nameNode(light)}.** A second run, on Node.js ${light.node.slice(1)}: ${describeRun(light)}.`,
    ...light.caveats.map(text => `**Caveat for ${nameNode(light)}.** ${text}`),
  ];
}

function describeRun({ at, groups, failed }: Run): string {
  const minutes = groups.reduce((sum, { seconds }) => sum + seconds, 0) / 60;
  return `${at.slice(0, 10)}, ${count(minutes)} minutes, ${plural(failed, 'failed request')}`;
}

function renderEtcdAhead(run: Run): string[] {
  const items = listGroups(run).flatMap(({ name, figures }) => {
    const rows = figures.filter(figure => compareSides(figure).ahead === 1).map(({ row }) => row);
    return rows.length === 0 ? [] : renderItem(`\`${name}\`: ${rows.join('; ')}.`);
  });
  return items.length > 0 ? items : ['In this run, etcd is ahead in no row.'];
}

function renderHeadlines(run: Run): string[][] {
  const { at, machine, sides, groups } = run;
  const all = groups.flatMap(({ figures }) => figures);
  const figures = HEADLINES.flatMap((pattern): Figure[] => all.filter(({ row }) => pattern.test(row)));
  const { head, rows, textColumns } = createComparisonTable('scenario', sides, figures);
  const isShown = (_: string, column: number): boolean =>
    !['pairs', 'range', 'p99, ms'].includes(head[column] as string);
  const table: Table = { head: head.filter(isShown), rows: rows.map(row => row.filter(isShown)), textColumns };
  const caption = `Measured on ${at.slice(0, 10)} with ${nameNode(run)}: ${describeMachine(machine)}.`;
  return [formatMarkdownTable(table), wrapped(caption, COLUMNS)];
}

function describeMachine({ cpus, cpuModel, memoryBytes, platform }: Run['machine']): string {
  return `${plural(cpus, 'CPU')} (${cpuModel}), ${count(memoryBytes / 2 ** 30)} GiB of memory, ${platform}`;
}

function renderItem(text: string): string[] {
  return wrapped(text, COLUMNS - 2).map((line, at) => `${at === 0 ? '-' : ' '} ${line}`);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [main, light] = process.argv.slice(2).map(readRun);
  if (main !== undefined) {
    const run = light === undefined ? main : combineRuns(main, light);
    // Six digits are more than any table shows.
    const shorten = (_: string, value: unknown): unknown =>
      typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(6)) : value;
    // A list of numbers stays on one line.
    const text = JSON.stringify(run, shorten, 2).replace(/\[[-\d.e,\s]+\]/g, list => list.replace(/\s+/g, ''));
    writeFileSync(RUN_FILE, `${text}\n`);
  }
  const run = JSON.parse(readFileSync(RUN_FILE, 'utf8')) as Run;
  for (const path of PAGES) writeFileSync(path, updatePage(readFileSync(path, 'utf8'), run));
}
