/** The statements of a report about its baseline. */
import { plural } from '../../../base/prose.js';
import { escapeLine } from '../../terminal/escape.js';
import { type BaselineResult, failsBaseline, isJudged, limitsTimePerRequest } from '../baseline/compare.js';
import { BYTES_TOLERANCE, COUNT_TOLERANCE, type WorkFigure } from '../baseline/work.js';
import { type Figure, formatValue } from '../figures.js';
import { count, formatTime, percent } from '../numbers.js';
import { createComparisonTable, type Fact, type Table } from './tables.js';

export interface BaselineSummary {
  readonly headline: string;
  /** Undefined without a tolerance or a gate. */
  readonly isWithinTolerance: boolean | undefined;
  readonly facts: readonly Fact[];
  /** The times, followed by the work of a script. */
  readonly tables: readonly Table[];
}

const DIFFERENCE_LABELS = { machine: 'other machine', settings: 'other settings', load: 'other load' } as const;

export function summarizeBaseline(baseline: BaselineResult): BaselineSummary {
  const { path, kvorum, at, tolerancePercent, figures, work = [], unmatchedRows, differences } = baseline;
  const rows = figures.map(
    ({ row, step, statistic, unit, value, earlier }): Figure => ({
      row: `${row}: ${step === undefined ? '' : `${escapeLine(step)}: `}${statistic}`,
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
    ...describeWork(baseline),
    ...differences.map(({ kind, text }): Fact => [DIFFERENCE_LABELS[kind], text]),
    ...unmatchedRows.map((row): Fact => ['not compared', `${row}: the baseline has no such row`]),
  ];
  return {
    headline: describeResult(baseline),
    isWithinTolerance: isJudged(baseline) ? !failsBaseline(baseline) : undefined,
    facts: facts.map(([label, text]) => [label, escapeLine(text)]),
    tables: [
      createComparisonTable('figure', ['now', 'baseline'], rows, { head: 'change', cells: changes }),
      ...(work.length === 0 ? [] : [createWorkTable(work, isJudged(baseline))]),
    ],
  };
}

function describeResult(baseline: BaselineResult): string {
  const { tolerancePercent, gate, figures, work = [] } = baseline;
  const worse = figures.filter(({ exceedsTolerance }) => exceedsTolerance).length;
  const more = [...new Set(work.filter(({ isMore }) => isMore).map(({ name }) => escapeLine(name)))];
  if (more.length > 0) return `More work per iteration than the baseline: ${more.join(', ')}`;
  if (gate === 'work') {
    return work.length === 0
      ? 'No verdict: the work per iteration is unknown'
      : 'No more work per iteration than the baseline; --gate work judges no time';
  }
  if (tolerancePercent === undefined) return 'Compared with the baseline';
  if (worse === 0) return `Within the tolerance: no throughput or p99 is more than ${tolerancePercent}% worse`;
  return `Slower than the baseline: ${plural(worse, 'figure')} worse by more than ${tolerancePercent}%`;
}

function describeWork(baseline: BaselineResult): Fact[] {
  const { work } = baseline;
  if (work === undefined) return [];
  if (work.length === 0) {
    return [['not compared', "the work per iteration: both runs need this release, and the members' /metrics"]];
  }
  const counts = `${percent(COUNT_TOLERANCE.fraction)} more requests and keys`;
  const limits = `${counts}, and ${percent(BYTES_TOLERANCE.fraction)} more bytes`;
  const hasKeys = work.some(({ name }) => name === 'keys read');
  return [
    ['work', isJudged(baseline) ? `may have ${limits}` : 'not judged; add --gate work or --tolerance'],
    ...(hasKeys ? [] : [['not compared', 'keys read: only kvorum counts them'] as const]),
  ];
}

function createWorkTable(work: readonly WorkFigure[], canFail: boolean): Table {
  const rows = work.map(({ row, name, value, earlier, isMore }) => [
    `${row}: ${escapeLine(name)}`,
    formatValue(value),
    formatValue(earlier),
    `${describeChange(value, earlier)}${isMore && canFail ? ', FAILED' : ''}`,
  ]);
  return { head: ['per iteration', 'now', 'baseline', 'change'], rows, textColumns: [0] };
}

function describeChange(value: number, earlier: number): string {
  if (earlier === 0) return value === 0 ? 'same' : 'new';
  const change = Math.round(100 * Math.abs(value / earlier - 1));
  return change === 0 ? 'same' : `${count(change)}% ${value > earlier ? 'more' : 'less'}`;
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
