/** The statements of a report, which the terminal and the HTML page present in their own ways. */

import { plural } from '../../../base/prose.js';
import { mergeErrors } from '../../../load/recorder.js';
import { GrpcCode } from '../../../wire/errors.js';
import { escapeLine } from '../../terminal/escape.js';
import { describeBusyMachine } from '../busy.js';
import type { GroupResult } from '../compare/run.js';
import { MIN_PAIRS } from '../confidence.js';
import { toThroughput } from '../figures.js';
import type { Outcome } from '../measure.js';
import { countErrors, isGeneratorLimited, MIN_RATE_FRACTION, nounOf } from '../method.js';
import { listMemberEvents } from '../monitor.js';
import { count, milliseconds } from '../numbers.js';
import { type BenchProgram, describeSize } from '../programs.js';
import { nameTrial } from '../search.js';
import type { ClusterInfo } from '../target.js';
import { type BaselineSummary, summarizeBaseline } from './baseline.js';
import { listCaveats } from './caveats.js';
import { listConditions } from './conditions.js';
import { type BenchReport, describeSide, listOutcomes, type Report } from './report.js';
import { compareSteps, listFailures, type ScriptSummary, summarizeScripts } from './script.js';
import { compareMaxRates, summarizeSearch } from './search.js';
import {
  createComparisonTable,
  createMatrixTables,
  createOperationTable,
  createPhaseTable,
  createStageTable,
  type Fact,
  formatLatency,
  formatSpread,
  type Table,
} from './tables.js';
import type { Verdict } from './verdicts.js';

export interface VerdictSummary {
  readonly verdict: Verdict;
  readonly headline: string;
  readonly facts: readonly Fact[];
  readonly phases: Table;
  /** The end of a title that tells this verdict from the others. Empty if it is the only one. */
  readonly titleSuffix: string;
}

export interface Summary {
  readonly mode: BenchProgram['mode'];
  /** What follows `kvorum bench` in the title. */
  readonly subject: string;
  /** The statement that the machine was busy, which precedes all results. */
  readonly warning: string | undefined;
  readonly verdicts: readonly VerdictSummary[];
  readonly tables: readonly Table[];
  /** Sentences that belong directly below the tables. */
  readonly captions: readonly string[];
  readonly scripts: readonly ScriptSummary[];
  /** The time of a write by stage. It has no rows unless a side is kvorum and the load consists of writes. */
  readonly stages: Table;
  /** The limits of an operation's highest throughput. */
  readonly limits: readonly Fact[];
  readonly baseline: BaselineSummary | undefined;
  readonly conditions: readonly Fact[];
  /** Elections, members that were down, and gaps, with their time since the first request. */
  readonly events: readonly Fact[];
  /** The first error of a script, and the number of failed requests for each message. */
  readonly errors: readonly Fact[];
  readonly notes: readonly string[];
}

export const LIMITS_TITLE = 'Limit of the highest throughput';
export const STAGES_TITLE = "Where a write's time goes (means in ms; rest is outside the member)";

/** The number of gaps that are listed for each side. */
const MAX_GAPS = 5;
const COMPARISON_CAPTIONS = [
  'ratio: the quotient of the two medians',
  'range: the ratios of the single pairs; from 9 pairs on, without the extremes',
  `undecided: the range includes 1, or there are fewer than ${MIN_PAIRS} pairs`,
];
const OVERLOAD_CAPTION = 'not sustained: the side missed the offered rate, so latencies are not compared';

export function summarize(program: BenchProgram, report: Report): Summary {
  const shown = 'plan' in report ? listShownOutcomes(report) : [];
  const common = {
    mode: program.mode,
    warning: describeBusyMachine(report.machine.otherLoad),
    scripts: [...compareSteps(report), ...summarizeScripts(shown)],
    stages: createStageTable(shown),
    limits: 'plan' in report ? listLimitFacts(report) : [],
    baseline: 'plan' in report && report.baseline ? summarizeBaseline(report.baseline) : undefined,
    conditions: listConditions(program, report),
    events: listEvents(report),
    errors: listErrors(report),
    notes: [...listCaveats(report), ...report.notes],
  };
  if ('groups' in report && report.groups !== undefined) {
    const groups = report.groups.filter(({ figures }) => figures.length > 0);
    const tables = groups.map(({ name, sides, figures }) => createComparisonTable(name, sides, figures));
    const problems = report.groups.flatMap(listProblems);
    const hasOverload = groups.some(({ figures }) => figures.some(({ overloaded }) => overloaded !== undefined));
    const captions = [...COMPARISON_CAPTIONS, ...(hasOverload ? [OVERLOAD_CAPTION] : [])];
    return { ...common, subject: 'compare', verdicts: [], tables, captions, notes: [...problems, ...common.notes] };
  }
  if (!('plan' in report)) {
    const { load, cpus } = report.machine;
    const [before, after] = load.map(value => value.toFixed(1));
    const caption = `the median of ${plural(program.pairs, 'pair')}; load ${before} to ${after} on ${cpus} CPUs`;
    return { ...common, subject: program.mode, verdicts: [], tables: createMatrixTables(report), captions: [caption] };
  }
  const script = report.plan.script === undefined ? undefined : `--script ${escapeLine(report.plan.script)}`;
  if (report.verdicts === undefined) {
    const captions = report.ratios.map(({ clients, valueBytes, perSecond, p99, spread }) => {
      const row = `${plural(clients, 'client')}${describeSize(report.plan, valueBytes)}`;
      if (!Number.isFinite(perSecond * p99)) return `${row}: no ratio, because a target had no success`;
      const ratios = `${perSecond.toFixed(2)}x the throughput, ${p99.toFixed(2)}x the p99`;
      const pairs = `throughput ratio in ${plural(program.pairs, 'pair')}: ${formatSpread(spread)}`;
      return `${row}: ${report.clusters[0]?.name} has ${ratios}\n  ${pairs}`;
    });
    return {
      ...common,
      subject: script ?? report.plan.operation,
      verdicts: [],
      tables: [createOperationTable(report)],
      captions,
    };
  }
  const sides = report.clusters.map(({ name }) => name);
  const verdicts = report.verdicts.map((verdict, at) => summarizeVerdict(report, verdict, at % sides.length));
  if (report.trials !== undefined) {
    const subject = `${script ?? ''} --rate max`.trim();
    return { ...common, subject, verdicts, tables: compareMaxRates(report), captions: [] };
  }
  const figures = report.cells.map(cell => ({ ...toThroughput(cell), usesMedianPair: true }));
  const tables = sides.length > 1 ? [createComparisonTable('phase', sides, figures)] : [];
  const captions = [
    `medians of ${program.pairs} measurements; each must reach the goal, and the worst miss is shown`,
    ...(sides.length > 1 ? ['the throughputs are those of the pair with the median ratio'] : []),
  ];
  return { ...common, subject: script ?? '', verdicts, tables, captions: program.pairs > 1 ? captions : [] };
}

/** Returns the outcomes of the verdicts, or else those of each row of an operation, with their names. */
function listShownOutcomes(report: BenchReport): [string, Outcome][] {
  const { verdicts, outcomes, cells, clusters } = report;
  const name = (row: string, each: Outcome): [string, Outcome] => [describeSideFirst(report, each) + row, each];
  if (verdicts === undefined) {
    return outcomes.map((outcome, at) => name(cells[Math.floor(at / clusters.length)]!.row, outcome));
  }
  return verdicts.flatMap(({ offered, maximum }) => {
    const size = describeSize(report.plan, offered.valueBytes);
    if (report.trials !== undefined) return [name(nameTrial(offered.rate), offered)];
    return [name(`offered${size}`, offered), ...(maximum ? [name(`maximum${size}`, maximum)] : [])];
  });
}

function listLimitFacts(report: BenchReport): Fact[] {
  return (report.limits ?? []).map(limit => [
    `${describeSideFirst(report, limit)}${plural(limit.clients, 'client')}${describeSize(report.plan, limit.valueBytes)}`,
    limit.evidence,
  ]);
}

function describeSideFirst({ clusters }: Report, { target }: Pick<Outcome, 'target'>): string {
  return clusters.length > 1 ? `${target}: ` : '';
}

/** Returns a sentence for each scenario of the group that was skipped or has failed. */
export function listProblems({
  name,
  skipped,
  failures,
}: Pick<GroupResult, 'name' | 'skipped' | 'failures'>): string[] {
  return [
    ...(skipped === undefined ? [] : [`Skipped ${name}: ${escapeLine(skipped)}.`]),
    ...failures.map(({ row, message }) => `Failed in ${name}: ${row}: ${escapeLine(message)}.`),
  ];
}

function summarizeVerdict(report: BenchReport, verdict: Verdict, side: number): VerdictSummary {
  const { isReached, shortfalls, offered, criteria, causes } = verdict;
  const cluster = report.clusters[side] as ClusterInfo;
  const titleSuffix = describeSide(report, cluster.name) + describeSize(report.plan, offered.valueBytes);
  if (report.trials !== undefined) {
    return { verdict, titleSuffix, ...summarizeSearch(report, side, describeLoad(report.plan, cluster)) };
  }
  const rate = count(offered.rate ?? 0);
  const noun = nounOf(offered);
  const load = `${rate} ${describeLoad(report.plan, cluster)}${describeSize(report.plan, offered.valueBytes, ' of ')}`;
  const subject = report.clusters.length > 1 ? ` by ${cluster.name}` : '';
  const percentiles = (['p50', 'p99', 'p999', 'max'] as const).map(
    statistic => `${statistic.replace('p999', 'p99.9')} ${formatLatency(offered, statistic)}`,
  );
  const unsent = offered.unsent > 0 ? `, ${count(offered.unsent)} not sent` : '';
  const otherErrors = listOutcomes(report, side).reduce((sum, run) => sum + countErrors(run), -countErrors(offered));
  return {
    verdict,
    headline: isReached
      ? `Reached${subject}: ${load}, p99 ${formatLatency(offered, 'p99')}`
      : `Not reached${subject}: ${load}; ${shortfalls.join(', ')}`,
    facts: [
      ...causes.flatMap(({ evidence, nextStep }): Fact[] => [
        ['cause', evidence],
        ['next', nextStep],
      ]),
      ['offered', `${rate} ${noun}s/s for ${count(report.plan.seconds)} s; latency counts from when each was due`],
      [
        'achieved',
        `${count(offered.perSecond)} ${noun}s/s: ${count(offered.requests)} ${offered.script ? 'succeeded' : 'acknowledged'}, ${count(countErrors(offered))} failed${unsent}`,
      ],
      ...describeBacklog(offered),
      ['latency', percentiles.join(', ')],
      ...describeMaximum(verdict),
      ...(otherErrors > 0 ? [['errors', `${plural(otherErrors, noun)} failed in other phases`] as const] : []),
      ['criteria', criteria],
    ],
    phases: createPhaseTable(report, side, offered.valueBytes),
    titleSuffix,
  };
}

function describeMaximum({ maximum, limit }: Verdict): Fact[] {
  if (maximum === undefined || limit === undefined) return [];
  const atLeast = isGeneratorLimited(maximum) ? 'at least ' : '';
  const best = `${count(maximum.perSecond)} writes/s with ${count(maximum.clients)} in flight`;
  return [
    ['maximum', `${atLeast}${best}, p99 ${formatLatency(maximum, 'p99')}`],
    ['limit', limit.evidence],
  ];
}

/** Explains a rate that counts as sustained although the throughput is lower. */
function describeBacklog({ rate = 0, perSecond, seconds, started, unsent, isBacklogSteady }: Outcome): Fact[] {
  if (!isBacklogSteady || perSecond >= rate * MIN_RATE_FRACTION) return [];
  const waitMs = 1_000 * (seconds - (started + unsent) / rate);
  const reason = `the figure above includes ${milliseconds(waitMs)} of waiting for the last response`;
  return [['backlog', `steady, so the rate was sustained; ${reason}`]];
}

/** Writes are durable only on evidence of both fsync and a disk. */
function describeLoad({ script }: BenchReport['plan'], { fsync, isInMemory }: ClusterInfo): string {
  const unit = script === undefined ? 'writes/s' : `iterations/s of ${escapeLine(script)}`;
  if (isInMemory) return `${unit} in memory`;
  if (fsync?.isOn === false) return `${unit} without fsync`;
  return script === undefined && fsync?.isOn && isInMemory === false ? `durable ${unit}` : unit;
}

function listEvents(report: Report): Fact[] {
  const originMs = listOutcomes(report)[0]?.fromMs ?? 0;
  let omitted = 0;
  const events = report.clusters.flatMap(({ name, history }, side) => {
    const gaps = listOutcomes(report, side)
      .flatMap(({ fromMs, gaps }) => gaps.map(({ atMs, durationMs }) => ({ atMs: fromMs + atMs, durationMs })))
      .sort((left, right) => right.durationMs - left.durationMs);
    omitted += Math.max(0, gaps.length - MAX_GAPS);
    const longest = gaps
      .slice(0, MAX_GAPS)
      .map(({ atMs, durationMs }) => ({ atMs, text: `gap: no request succeeded for ${count(durationMs)} ms` }));
    const prefix = report.clusters.length > 1 ? `${name}: ` : '';
    return [...longest, ...listMemberEvents(history)].map(({ atMs, text }) => ({ atMs, text: prefix + text }));
  });
  const facts = events
    .sort((left, right) => left.atMs - right.atMs)
    .map(({ atMs, text }): Fact => [`${(Math.max(0, atMs - originMs) / 1000).toFixed(1)} s`, text]);
  return omitted === 0 ? facts : [...facts, ['', `and ${plural(omitted, 'shorter gap')}`]];
}

function listErrors(report: Report): Fact[] {
  return report.clusters.flatMap(({ name }, side) => {
    const outcomes = listOutcomes(report, side);
    const prefix = describeSideFirst(report, { target: name });
    const first = outcomes.find(({ script }) => script?.firstError !== undefined)?.script?.firstError;
    const counts = mergeErrors(outcomes.flatMap(({ errors }) => errors)).map(
      ({ count: calls, status, message }): Fact => {
        // A script's own errors have no gRPC status.
        const suffix = first !== undefined && status === GrpcCode.Unknown ? '' : ` (status ${status})`;
        return [count(calls), prefix + escapeLine(message) + suffix];
      },
    );
    const firstFacts: Fact[] = first === undefined ? [] : [['first', prefix + escapeLine(first)]];
    return [...firstFacts, ...counts, ...listFailures(outcomes, prefix)];
  });
}
