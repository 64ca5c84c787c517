/** Reads the file of `--baseline`: the `--json` report of the check or of an operation, from this or an earlier release. */

import { exceedsDepth } from '../../../base/json-text.js';
import { invalidOption, StartError } from '../../../base/start-error.js';
import { decodeText } from '../../../base/text-encoding.js';
import { describeFileError } from '../../../host/data/files.js';
import { readBoundedFile } from '../../../runtime/bounded-input.js';
import { attempt } from '../../../runtime/file-errors.js';
import { TEXT_FILE } from '../../../runtime/input-limits.js';
import { isObject } from '../../../runtime/value-rules.js';
import type { BenchPlan, RunPlan } from '../flags.js';
import type { Machine } from '../machine.js';
import type { Goal } from '../method.js';
import type { Results } from '../runner.js';

/** The fields of a report that a comparison reads. In a file, the optional ones are not validated. */
export interface ComparedReport extends Pick<Results, 'cells'>, Partial<Omit<Results, 'cells'>> {
  readonly kvorum: string;
  readonly at: string;
  readonly plan: RunPlan;
  readonly node?: string;
  readonly machine?: Machine;
  readonly goal?: Goal;
  readonly maxRate?: number | null;
}

/** A report has about ten levels. */
const DEPTH_MAX = 100;
const REMEDY = 'use a file that kvorum bench or kvorum bench OPERATION has written with --json';
const REWRITE = 'repeat the earlier run with --json FILE';

/** Throws StartError if the file cannot be read, or is no such report. */
export function readEarlierReport(path: string): ComparedReport {
  const text = decodeText(readBytes(path), `--baseline: ${path}`);
  const report = exceedsDepth(text, DEPTH_MAX) ? null : attempt((): unknown => JSON.parse(text));
  if (isReport(report)) return withValueSizes(report);
  const isComparison = isObject(report) && 'kvorum' in report && 'cells' in report && !('plan' in report);
  if (isComparison) throw invalidOption(`--baseline: ${path} is a report of bench compare or bench matrix; ${REMEDY}`);
  const problem = report === undefined ? explainInvalidJson(text) : undefined;
  throw invalidOption(`--baseline: ${path} ${problem ?? `is not a report of kvorum bench; ${REMEDY}`}`);
}

/** Converts a report of 0.5.0 or earlier, which has its only value size in `plan.valueBytes`. */
function withValueSizes(report: ComparedReport): ComparedReport {
  if (Array.isArray(report.plan.valueSizes)) return report;
  const { valueBytes } = report.plan as BenchPlan;
  const cells = report.cells.map(cell => ({
    ...cell,
    pairs: cell.pairs.map(pair => pair.map(outcome => ({ ...outcome, valueBytes }))),
  }));
  return { ...report, plan: { ...report.plan, valueSizes: [valueBytes] }, cells };
}

/** Returns the cause and the remedy for what a shell's redirection or an interrupted copy leaves of a report. */
function explainInvalidJson(text: string): string | undefined {
  if (text.trim() === '') return `is empty, as after a run that failed or a redirection to the same file; ${REWRITE}`;
  const start = text.search(/^\{\s*"kvorum"/m);
  if (start === -1) return undefined;
  const end = /^\}/m.exec(text.slice(start));
  if (end === null) return `is cut off before the end of its report; ${REWRITE}`;
  const remedy = 'delete those lines, or write the report with --json FILE instead of a redirection';
  if (text.slice(0, start).trim() !== '') return `has other lines above its report, such as npm's banner; ${remedy}`;
  return text.slice(start + end.index + 1).trim() === '' ? undefined : `has other lines below its report; ${remedy}`;
}

function readBytes(path: string): Buffer {
  if (path === '') throw invalidOption('--baseline must not be empty');
  return readBoundedFile(
    path,
    TEXT_FILE,
    cause =>
      new StartError('KVORUM_FILE_ACCESS', `--baseline: cannot read ${path}: ${describeFileError(cause)}; ${REMEDY}`),
  );
}

function isReport(report: unknown): report is ComparedReport {
  if (!isObject(report)) return false;
  const { kvorum, at, plan, cells } = report;
  const hasPlan =
    isObject(plan) && typeof plan.operation === 'string' && isListOf(plan.valueSizes ?? [plan.valueBytes], isAmount);
  return typeof kvorum === 'string' && typeof at === 'string' && hasPlan && isListOf(cells, isCell);
}

function isCell(cell: unknown): boolean {
  if (!isObject(cell) || typeof cell.row !== 'string' || !isAmount(cell.clients)) return false;
  return (
    isListOf(cell.pairs, pair => isListOf(pair, isOutcome)) &&
    new Set((cell.pairs as unknown[][]).map(({ length }) => length)).size === 1
  );
}

function isOutcome(outcome: unknown): boolean {
  return isObject(outcome) && isTimed(outcome) && (outcome.script === undefined || isScript(outcome.script));
}

function isTimed({ perSecond, latencyMs }: Record<string, unknown>): boolean {
  return isObject(latencyMs) && [perSecond, latencyMs.p50, latencyMs.p99].every(isAmount);
}

/** A report of 0.8.0 has neither steps nor work. */
function isScript(script: unknown): boolean {
  if (!isObject(script)) return false;
  const { steps = [], work } = script;
  const isStep = (step: unknown): boolean => isObject(step) && (step.latencyMs === undefined || isTimed(step));
  return Array.isArray(steps) && steps.every(isStep) && (work === undefined || isWork(work));
}

function isWork(work: unknown): boolean {
  if (!isObject(work) || !isObject(work.methods)) return false;
  return [work.bytes, work.keysRead ?? 0, ...Object.values(work.methods)].every(isAmount);
}

function isListOf(list: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(list) && list.length > 0 && list.every(isItem);
}

function isAmount(value: unknown): boolean {
  return typeof value === 'number' && value >= 0 && value < Infinity;
}
