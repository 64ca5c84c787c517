/** Prints the rows. */
import { count } from '../../src/cli/bench/numbers.js';
import { formatSize } from '../../src/lab/space.js';
import { printTable } from '../samples.js';

const WORST_ROWS = 10;
/** Rows with less CPU time are mostly noise, and are not ranked. */
const RANKED_CPU_MS_MIN = 40;

export type Figures = Readonly<Record<'cpuMs' | 'elapsedMs' | 'stallMs' | 'memoryBytes', number>>;

export interface Row {
  readonly name: string;
  readonly via: string;
  readonly hasFailed: boolean;
  readonly small: Figures | undefined;
  readonly large: Figures | undefined;
  /** At the larger size. */
  readonly etcd: Figures | undefined;
}

type Rank = (row: Row) => number | undefined;

const HEAD = ['interface', 'CPU ms', 'ratio', 'growth', 'elapsed ms', 'stall ms', 'memory'];

/** The figures by which the rows are ranked. */
const RANKINGS: Readonly<Record<string, Rank>> = {
  'highest growth': ({ large, small }) => divideCpuTimes(large, small),
  'longest stall': ({ large }) => large?.stallMs,
};

export function printSection(title: string, rows: readonly Row[]): void {
  if (rows.length > 0) printTable([`${title} (etcd in parentheses)`, ...HEAD], rows.map(formatRow));
}

/** Prints the rows in which kvorum needs the most CPU time relative to etcd. */
export function printHighestRatios(rows: readonly Row[]): void {
  const worst = findWorstRows(rows, ({ large, etcd }) => divideCpuTimes(large, etcd));
  if (worst.length === 0) return;
  printTable(
    ['operation', 'interface', "kvorum's CPU time", "etcd's CPU time", 'ratio', 'duration, ms'],
    worst.map(({ name, via, large, etcd }) => [
      name,
      via,
      `${count(large!.cpuMs)} ms`,
      `${count(etcd!.cpuMs)} ms`,
      divideCpuTimes(large, etcd)!.toFixed(1),
      `${count(large!.elapsedMs)} : ${count(etcd!.elapsedMs)}`,
    ]),
  );
}

export function printWorstRows(rows: readonly Row[]): void {
  if (rows.length <= WORST_ROWS) return;
  for (const [title, rank] of Object.entries(RANKINGS)) printSection(title, findWorstRows(rows, rank));
}

function findWorstRows(rows: readonly Row[], rank: Rank): Row[] {
  const ranked = rows.filter(row => !row.hasFailed && row.large!.cpuMs >= RANKED_CPU_MS_MIN && rank(row) !== undefined);
  return ranked.sort((left, right) => rank(right)! - rank(left)!).slice(0, WORST_ROWS);
}

function formatRow({ name, via, hasFailed, small, large, etcd }: Row): string[] {
  if (hasFailed || large === undefined) return [name, via, ...HEAD.slice(1).map(() => 'FAILED')];
  const formatBoth = (figure: keyof Figures, format = (value: number) => value.toFixed(0)): string =>
    etcd === undefined ? format(large[figure]) : `${format(large[figure])} (${format(etcd[figure])})`;
  return [
    name,
    via,
    formatBoth('cpuMs'),
    divideCpuTimes(large, etcd)?.toFixed(2) ?? '',
    divideCpuTimes(large, small)?.toFixed(1) ?? '',
    formatBoth('elapsedMs'),
    formatBoth('stallMs'),
    formatBoth('memoryBytes', formatSize),
  ];
}

function divideCpuTimes(dividend: Figures | undefined, divisor: Figures | undefined): number | undefined {
  return dividend === undefined || divisor === undefined ? undefined : dividend.cpuMs / divisor.cpuMs;
}
