/** The tables of a report, as text cells. */
import { compareSides, type Figure, formatRatio, formatValue } from '../figures.js';
import type { Outcome } from '../measure.js';
import { countErrors, findMedian, type Spread, spreadOf } from '../method.js';
import { count, median, milliseconds } from '../numbers.js';
import type { MeasuredCell } from '../runner.js';
import { type BenchReport, type MatrixReport, ratioOf } from './report.js';

export interface Table {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
  /** The columns that hold text, not numbers. */
  readonly textColumns: readonly number[];
}

type Pairs = MeasuredCell['pairs'];

/** Formats a ratio like `3.28 (2.91–3.36)`. A side without throughput has none. */
export function formatSpread({ median, min, max }: Spread): string {
  return [median, min, max].every(Number.isFinite) ? `${median.toFixed(2)} (${min.toFixed(2)}–${max.toFixed(2)})` : '-';
}

/** Formats a latency, of which there is none if no request succeeded. */
export function formatLatency({ histogram, latencyMs }: Outcome, statistic: keyof Outcome['latencyMs']): string {
  return histogram.length === 0 ? '-' : milliseconds(latencyMs[statistic]);
}

export function createOperationTable({ plan, outcomes }: BenchReport): Table {
  const unit = plan.operation.startsWith('watch') ? 'events/s' : 'calls/s';
  const rows = outcomes.map(outcome => [
    count(outcome.clients),
    outcome.target,
    count(outcome.perSecond),
    ...(['mean', 'p50', 'p90', 'p99', 'p999', 'max'] as const).map(statistic => formatLatency(outcome, statistic)),
    Object.entries(outcome.failed)
      .map(([status, calls]) => `${count(calls)} with status ${status}`)
      .join(', ') || '0',
  ]);
  return {
    head: ['clients', 'target', unit, 'mean', 'p50', 'p90', 'p99', 'p99.9', 'max', 'errors'],
    rows,
    textColumns: [1],
  };
}

/** Returns the phases of one side. Of several measurements it shows the median one, and the errors of all. */
export function createPhaseTable({ warmUps, cells }: BenchReport, side: number): Table {
  const phases = [
    ...(warmUps[side] ?? []).map(outcome => ({
      row: outcome.rate === undefined ? 'warm-up' : 'warm-up at rate',
      runs: [outcome],
    })),
    ...cells.map(({ row, pairs }) => ({ row, runs: pairs.map(pair => pair[side] as Outcome) })),
  ];
  const rows = phases.map(({ row, runs }) => {
    const outcome = findMedian(runs, ({ perSecond }) => perSecond);
    return [
      row,
      `${outcome.seconds.toFixed(1)} s`,
      count(outcome.perSecond),
      ...(['p50', 'p99', 'p999'] as const).map(statistic => formatLatency(outcome, statistic)),
      count(runs.reduce((sum, run) => sum + countErrors(run), 0)),
    ];
  });
  return { head: ['phase', 'time', 'writes/s', 'p50', 'p99', 'p99.9', 'errors'], rows, textColumns: [0] };
}

/** Returns each side's median, their quotient, its range, and the side that is ahead. */
export function createComparisonTable(title: string, sides: readonly string[], figures: readonly Figure[]): Table {
  const hasP99 = figures.some(({ p99Ms }) => p99Ms !== undefined);
  const hasRange = figures.some(({ pairs }) => pairs.length > 1);
  const hasCounts = new Set(figures.map(({ pairs }) => pairs.length)).size > 1;
  const rows = figures.map(figure => {
    const { row, unit, pairs, p99Ms, overloaded } = figure;
    const { values, ratio, spread, ahead } = compareSides(figure);
    const p99 = sides.map((_, side) => p99Ms && formatValue(median(p99Ms.map(pair => pair[side]!))));
    const isRanged = pairs.length > 1 && !Number.isNaN(spread.median);
    const verdict = ahead === undefined ? 'undecided' : sides[ahead]!.replace(/^(etcd) [\d.]+$/, '$1');
    return [
      row,
      ...values.map((value, side) =>
        overloaded?.includes(side) ? 'not sustained' : `${formatValue(value)}${unit === '/s' ? '' : ' '}${unit}`,
      ),
      formatRatio(ratio),
      ...(hasCounts ? [String(pairs.length)] : []),
      ...(hasRange ? [isRanged ? `${formatRatio(spread.min)}–${formatRatio(spread.max)}` : '-'] : []),
      overloaded === undefined ? verdict : '-',
      ...(hasP99 ? [p99Ms === undefined ? '' : p99.join(' : ')] : []),
    ];
  });
  const pairColumns = [...(hasCounts ? ['pairs'] : []), ...(hasRange ? ['range'] : [])];
  const head = [title, ...sides, 'ratio', ...pairColumns, 'ahead', ...(hasP99 ? ['p99, ms'] : [])];
  return { head, rows, textColumns: [0] };
}

/** Returns the throughput ratios, the puts per second, and the CPU time per put, by value size and puts in flight. */
export function createMatrixTables({ sides, cells }: MatrixReport): Table[] {
  const columns = [...new Set(cells.map(({ clients }) => clients))];
  const table = (title: string, format: (pairs: Pairs) => string): Table => ({
    head: [title, ...columns.map((clients, at) => `${count(clients)}${at === 0 ? ' in flight' : ''}`)],
    rows: [...new Set(cells.map(({ row }) => row))].map(name => [
      name,
      ...columns.map(column => {
        const cell = cells.find(({ row, clients }) => row === name && clients === column);
        return cell === undefined ? '' : format(cell.pairs);
      }),
    ]),
    textColumns: [0],
  });
  const both = (value: (outcome: Outcome) => number) => (pairs: Pairs) =>
    [0, 1].map(side => count(medianOf(pairs, side, value))).join(' : ');
  const [rates, cpu] = [both(each => each.perSecond), both(each => each.serverMicros ?? Number.NaN)];
  return [
    table(`puts, ${sides.join(' : ')}`, pairs => formatSpread(spreadOf(pairs.map(ratioOf)))),
    table('puts per second', rates),
    table('CPU time per put, µs', cpu),
  ];
}

function medianOf(pairs: Pairs, side: number, value: (outcome: Outcome) => number): number {
  return median(pairs.map(pair => value(pair[side] as Outcome)));
}
