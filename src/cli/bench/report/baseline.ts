/** The statements of a report about its baseline. */
import { plural } from '../../../base/prose.js';
import { escapeLine } from '../../terminal/escape.js';
import { type BaselineResult, limitsTimePerRequest } from '../baseline/compare.js';
import type { Figure } from '../figures.js';
import { count, formatTime, percent } from '../numbers.js';
import { createComparisonTable, type Fact, type Table } from './tables.js';

export interface BaselineSummary {
  readonly headline: string;
  /** Undefined without a tolerance. */
  readonly isWithinTolerance: boolean | undefined;
  readonly facts: readonly Fact[];
  readonly table: Table;
}

const DIFFERENCE_LABELS = { machine: 'other machine', settings: 'other settings', load: 'other load' } as const;

export function summarizeBaseline(baseline: BaselineResult): BaselineSummary {
  const { path, kvorum, at, tolerancePercent, figures, unmatchedRows, differences } = baseline;
  const worse = figures.filter(({ exceedsTolerance }) => exceedsTolerance).length;
  const rows = figures.map(
    ({ row, statistic, unit, value, earlier }): Figure => ({
      row: `${row}: ${statistic}`,
      unit,
      pairs: [[value, earlier]],
    }),
  );
  const changes = figures.map(({ statistic, ratio, exceedsTolerance }) => {
    const change = Math.round(100 * Math.abs(ratio - 1));
    if (!Number.isFinite(change)) return exceedsTolerance ? 'FAILED' : '-';
    const direction = ratio > 1 === (statistic === 'throughput') ? 'better' : 'worse';
    return `${change === 0 ? 'same' : `${change}% ${direction}`}${exceedsTolerance ? ', FAILED' : ''}`;
  });
  const facts: Fact[] = [
    ['baseline', `${path}, from kvorum ${kvorum} at ${formatTime(at)}`],
    ...describeLargeTolerance(tolerancePercent),
    ...differences.map(({ kind, text }): Fact => [DIFFERENCE_LABELS[kind], text]),
    ...unmatchedRows.map((row): Fact => ['not compared', `${row}: the baseline has no such row`]),
  ];
  return {
    headline: describeResult(worse, tolerancePercent),
    isWithinTolerance: tolerancePercent === undefined ? undefined : worse === 0,
    facts: facts.map(([label, text]) => [label, escapeLine(text)]),
    table: createComparisonTable('figure', ['now', 'baseline'], rows, { head: 'change', cells: changes }),
  };
}

function describeResult(worse: number, tolerancePercent: number | undefined): string {
  if (tolerancePercent === undefined) return 'Compared with the baseline';
  if (worse === 0) return `Within the tolerance: no throughput or p99 is more than ${tolerancePercent}% worse`;
  return `Slower than the baseline: ${plural(worse, 'figure')} worse by more than ${tolerancePercent}%`;
}

function describeLargeTolerance(tolerancePercent: number | undefined): Fact[] {
  if (tolerancePercent === undefined || !limitsTimePerRequest(tolerancePercent)) return [];
  const factor = 1 + tolerancePercent / 100;
  return [
    [
      'tolerance',
      `${count(factor)} times as slow, so a throughput fails below ${percent(1 / factor)} of the baseline's`,
    ],
  ];
}
