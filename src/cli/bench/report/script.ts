/** The part of a report that says what a script's iterations have done. */
import { describeGrowth, formatSize } from '../../../lab/space.js';
import type { MethodResult } from '../../../load/script/call-recorder.js';
import type { StepResult } from '../../../load/script/steps.js';
import { QUOTA_BYTES_DEFAULT } from '../../../wire/quota.js';
import { escapeLine } from '../../terminal/escape.js';
import { formatValue, STATISTICS } from '../figures.js';
import type { Outcome } from '../measure.js';
import { count, milliseconds, percent } from '../numbers.js';
import type { Results } from '../runner.js';
import { mergeFailures, type ScriptOutcome } from '../script-outcome.js';
import type { Work } from '../script-work.js';
import { listStepNames, listStepResults } from '../steps.js';
import { createComparisonTable, type Fact, type Table } from './tables.js';

export interface ScriptSummary {
  readonly title: string;
  readonly tables: readonly Table[];
  readonly facts: readonly Fact[];
}

const LATENCIES = ['p50', 'p99', 'max'] as const;

/** Returns a summary for each measurement of a script. `name` tells them apart. */
export function summarizeScripts(outcomes: readonly (readonly [name: string, outcome: Outcome])[]): ScriptSummary[] {
  return outcomes.flatMap(([name, outcome]) => {
    const { script, seconds } = outcome;
    if (script === undefined) return [];
    const steps: Table = {
      head: ['step', 'steps/s', ...LATENCIES, 'errors'],
      rows: script.steps.map(step => [escapeLine(step.name), ...formatCalls(step, seconds)]),
      textColumns: [0],
    };
    const methods: Table = {
      head: ['method', 'calls/s', ...LATENCIES, 'errors', 'compare failed'],
      rows: script.methods.map(each => [each.method, ...formatCalls(each, seconds), formatComparisons(each)]),
      textColumns: [0],
    };
    return {
      title: `Calls of the script${outcomes.length > 1 ? ` (${name})` : ''}`,
      tables: [steps, methods].filter(({ rows }) => rows.length > 0),
      facts: listFacts(outcome, script),
    };
  });
}

/** Returns the comparison of the two sides for each step, or nothing without steps or a second side. */
export function compareSteps({ cells, clusters, trials }: Results): ScriptSummary[] {
  // The latencies of two searches belong to different rates.
  if (trials !== undefined) return [];
  const figures = cells.flatMap(cell =>
    listStepNames(cell).flatMap(step =>
      STATISTICS.map(({ statistic, unit, read }) => ({
        row: `${cells.length > 1 ? `${cell.row}: ` : ''}${escapeLine(step)}: ${statistic}`,
        unit,
        pairs: listStepResults(cell, step).map(pair => pair.map(read)),
      })),
    ),
  );
  const sides = clusters.map(({ name }) => name);
  if (sides.length < 2 || figures.length === 0) return [];
  return [{ title: 'Steps on both sides', tables: [createComparisonTable('step', sides, figures)], facts: [] }];
}

/** Returns the number of failed calls and steps for each name and message. `prefix` names the side. */
export function listFailures(outcomes: readonly Outcome[], prefix: string): Fact[] {
  const allowed = outcomes.some(({ script }) => script?.allowsErrors) ? ' (allowed)' : '';
  return mergeFailures(outcomes.flatMap(({ script }) => script?.failures ?? [])).map(failure => [
    count(failure.count),
    prefix + escapeLine(`${failure.kind} ${failure.name}: ${failure.message}`) + allowed,
  ]);
}

function formatCalls({ calls, errors, latencyMs }: MethodResult | StepResult, seconds: number): string[] {
  const latencies = LATENCIES.map(statistic => (latencyMs ? milliseconds(latencyMs[statistic]) : '-'));
  return [count(calls / seconds), ...latencies, count(errors)];
}

function formatComparisons({ calls, failedComparisons }: MethodResult): string {
  if (failedComparisons === undefined) return '-';
  return `${count(failedComparisons)} (${percent(failedComparisons / (calls || 1))})`;
}

function describeWork({ requests, methods, keysRead, bytes }: Work): Fact[] {
  const byMethod = Object.entries(methods).map(([method, each]) => `${formatValue(each)} ${method}`);
  const keys = keysRead === undefined ? '' : `${formatValue(keysRead)} keys read and `;
  return [
    [
      'requests',
      `${formatValue(requests)} per iteration at the server${requests === 0 ? '' : `: ${byMethod.join(', ')}`}`,
    ],
    ['data', `${keys}${count(bytes)} bytes per iteration`],
  ];
}

function listFacts({ serverMicros, generator }: Outcome, script: ScriptOutcome): Fact[] {
  const { work, writesPerSecond, growthBytesPerSecond } = script;
  return [
    ...(work === undefined
      ? [['requests', 'unknown without the /metrics of every member'] as const]
      : describeWork(work)),
    ['writes', writesPerSecond === undefined ? 'unknown without /metrics' : `${count(writesPerSecond)}/s`],
    ['server', serverMicros === undefined ? 'CPU time unknown' : `${count(serverMicros)} µs of CPU time per iteration`],
    ['thread', `the script's thread was ${percent(generator.utilization)} busy`],
    ['store', growthBytesPerSecond === undefined ? 'growth unknown' : describeStore(growthBytesPerSecond)],
  ];
}

function describeStore(bytesPerSecond: number): string {
  const growth = describeGrowth(bytesPerSecond, { sizeBytes: 0, quotaBytes: QUOTA_BYTES_DEFAULT });
  if (growth === undefined) return 'did not grow';
  return `${growth} (from empty to the default quota of ${formatSize(QUOTA_BYTES_DEFAULT)}, without compaction)`;
}
