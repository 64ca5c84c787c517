/** The statements of a report, which the terminal and the HTML page present in their own ways. */

import { plural } from '../../../base/prose.js';
import { shellQuote } from '../../../host/data/files.js';
import { mergeErrors } from '../../../load/recorder.js';
import { hasLoadAverage } from '../../../runtime/platform.js';
import { escapeLine } from '../../terminal/escape.js';
import { describeBusyMachine } from '../busy.js';
import { isThrottled } from '../causes.js';
import type { GroupResult } from '../compare/run.js';
import { MIN_PAIRS } from '../confidence.js';
import { toThroughput } from '../figures.js';
import type { Outcome } from '../measure.js';
import { countErrors, isGeneratorLimited } from '../method.js';
import { listMemberEvents } from '../monitor.js';
import { count, formatCpus, milliseconds } from '../numbers.js';
import type { BenchProgram } from '../programs.js';
import type { ClusterInfo } from '../target.js';
import { type BenchReport, listOutcomes, type Report, type Verdict } from './report.js';
import {
  createComparisonTable,
  createMatrixTables,
  createOperationTable,
  createPhaseTable,
  formatLatency,
  formatSpread,
  type Table,
} from './tables.js';

export type Fact = readonly [label: string, text: string];

export interface VerdictSummary {
  readonly verdict: Verdict;
  readonly headline: string;
  readonly facts: readonly Fact[];
  readonly phases: Table;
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
  readonly conditions: readonly Fact[];
  /** Elections, members that were down, and gaps, with their time since the first request. */
  readonly events: readonly Fact[];
  /** The number of failed requests for each message. */
  readonly errors: readonly Fact[];
  readonly notes: readonly string[];
}

/** The number of gaps that are listed for each side. */
const MAX_GAPS = 5;
const COMPARISON_CAPTIONS = [
  'ratio: the quotient of the two medians',
  'range: the ratios of the single pairs; from 9 pairs on, without the extremes',
  `undecided: the range includes 1, or there are fewer than ${MIN_PAIRS} pairs`,
];
const OVERLOAD_CAPTION = 'not sustained: the side missed the offered rate, so latencies are not compared';

export function summarize(program: BenchProgram, report: Report): Summary {
  const common = {
    mode: program.mode,
    warning: describeBusyMachine(report.machine.otherLoad),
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
    const [before, after] = report.load.map(value => value.toFixed(1));
    const caption = `medians of ${plural(program.pairs, 'pair')}; load ${before} to ${after} on ${report.cpus} CPUs`;
    return { ...common, subject: program.mode, verdicts: [], tables: createMatrixTables(report), captions: [caption] };
  }
  if (report.verdicts === undefined) {
    const captions = report.ratios.map(({ clients, perSecond, p99, spread }) => {
      if (!Number.isFinite(perSecond * p99))
        return `${count(clients)} clients: no ratio, because a target had no success`;
      const ratios = `${perSecond.toFixed(2)}x the throughput, ${p99.toFixed(2)}x the p99`;
      const pairs = `throughput ratio in ${plural(program.pairs, 'pair')}: ${formatSpread(spread)}`;
      return `${count(clients)} clients: target 1 has ${ratios}\n  ${pairs}`;
    });
    return {
      ...common,
      subject: report.plan.operation,
      verdicts: [],
      tables: [createOperationTable(report)],
      captions,
    };
  }
  const verdicts = report.verdicts.map((verdict, side) => summarizeVerdict(report, verdict, side));
  const sides = report.clusters.map(({ name }) => name);
  const tables = sides.length > 1 ? [createComparisonTable('phase', sides, report.cells.map(toThroughput))] : [];
  const captions = program.pairs > 1 ? [`medians of ${program.pairs} measurements; each must reach the goal`] : [];
  return { ...common, subject: '', verdicts, tables, captions };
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
  const { isReached, shortfalls, offered, maximum, criteria, causes } = verdict;
  const cluster = report.clusters[side] as ClusterInfo;
  const rate = count(offered.rate ?? 0);
  const writes = `${rate} ${describeWrites(cluster)}`;
  const subject = report.clusters.length > 1 ? ` by ${cluster.name}` : '';
  const percentiles = (['p50', 'p99', 'p999', 'max'] as const).map(
    statistic => `${statistic.replace('p999', 'p99.9')} ${formatLatency(offered, statistic)}`,
  );
  const unsent = offered.unsent > 0 ? `, ${count(offered.unsent)} not sent` : '';
  const otherErrors = listOutcomes(report, side).reduce((sum, run) => sum + countErrors(run), -countErrors(offered));
  const atLeast = isGeneratorLimited(maximum) ? 'at least ' : '';
  const best = `${count(maximum.perSecond)} writes/s with ${count(maximum.clients)} in flight`;
  return {
    verdict,
    headline: isReached
      ? `Reached${subject}: ${writes}, p99 ${formatLatency(offered, 'p99')}`
      : `Not reached${subject}: ${writes}; ${shortfalls.join(', ')}`,
    facts: [
      ...causes.flatMap(({ evidence, nextStep }): Fact[] => [
        ['cause', evidence],
        ['next', nextStep],
      ]),
      ['offered', `${rate} writes/s for ${count(report.plan.seconds)} s; latency counts from when each was due`],
      [
        'achieved',
        `${count(offered.perSecond)} writes/s: ${count(offered.requests)} acknowledged, ${count(countErrors(offered))} failed${unsent}`,
      ],
      ['latency', percentiles.join(', ')],
      ['maximum', `${atLeast}${best}, p99 ${formatLatency(maximum, 'p99')}`],
      ...(otherErrors > 0 ? [['errors', `${plural(otherErrors, 'write')} failed in other phases`] as const] : []),
      ['criteria', criteria],
    ],
    phases: createPhaseTable(report, side),
  };
}

/** Writes are durable only on evidence of both fsync and a disk. */
function describeWrites({ fsync, isInMemory }: ClusterInfo): string {
  if (isInMemory) return 'writes/s in memory';
  if (fsync?.isOn === false) return 'writes/s without fsync';
  return fsync?.isOn && isInMemory === false ? 'durable writes/s' : 'writes/s';
}

function describeStorage({ fsync, isInMemory }: ClusterInfo): string {
  if (isInMemory) return 'data IN MEMORY';
  if (fsync === undefined) return 'fsync unknown';
  if (!fsync.isOn) return 'fsync OFF';
  return `fsync on (mean ${milliseconds(fsync.meanMs)})${isInMemory === undefined ? ', file system unknown' : ''}`;
}

function listConditions(program: BenchProgram, { clusters, machine, kvorum, node }: Report): Fact[] {
  // The rows of these name their sizes and rates.
  const isVaried = program.mode === 'matrix' || (program.mode === 'compare' && program.groups[0]?.name === 'sizes');
  const plan = isVaried ? undefined : program.cells[0]?.plan;
  const facts: Fact[] = [];
  if (plan !== undefined && (plan.operation !== 'lease-keepalive' || program.mode === 'compare')) {
    facts.push(['data', `${count(plan.valueBytes)}-byte values, ${plan.keyBytes}-byte keys`]);
  }
  if (program.mode !== 'goal' && plan?.ratePerSecond !== undefined) {
    facts.push(['rate', `${count(plan.ratePerSecond)}/s offered; latency counts from when a request was due`]);
  }
  for (const cluster of clusters) {
    const { name, members, isStartedForRun, hasTls, endpoints, commands } = cluster;
    const parts = [
      ...(members === undefined ? [] : [plural(members, 'member')]),
      ...(isStartedForRun ? ['started for the run'] : name === 'running' ? [`at ${endpoints[0]}`] : []),
      ...(hasTls ? ['TLS'] : []),
      describeStorage(cluster),
    ];
    facts.push(['cluster', `${name}: ${parts.join(', ')}`]);
    // The commands of the other members differ only in names and ports.
    if (clusters.length > 1 && commands[0]) facts.push(['command', escapeLine(commands[0].map(shellQuote).join(' '))]);
  }
  const memory = `${count(machine.memoryBytes / 2 ** 30)} GiB`;
  facts.push(['machine', `${plural(machine.cpus, 'CPU')} (${machine.cpuModel}), ${memory}, ${machine.platform}`]);
  const limits = [
    ...(machine.cpuQuota === undefined ? [] : [`CPU quota of ${formatCpus(machine.cpuQuota)}`]),
    ...(machine.memoryLimitBytes === undefined ? [] : [`${count(machine.memoryLimitBytes / 2 ** 20)} MiB of memory`]),
  ];
  if (limits.length > 0) facts.push(['limits', limits.join(', ')]);
  if (hasLoadAverage(machine.platform.split(' ')[0] as string)) {
    facts.push(['load', `${machine.load[0].toFixed(1)} before the run, ${machine.load[1].toFixed(1)} after`]);
  }
  return [...facts, ['version', `kvorum ${kvorum}, Node.js ${node}`]];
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
  return report.clusters.flatMap(({ name }, side) =>
    mergeErrors(listOutcomes(report, side).flatMap(({ errors }) => errors)).map(
      ({ count: calls, status, message }): Fact => [
        count(calls),
        `${report.clusters.length > 1 ? `${name}: ` : ''}${escapeLine(message)} (status ${status})`,
      ],
    ),
  );
}

/** From this mean duration on, fsync outweighs everything else in the latency of a write. */
const SLOW_FSYNC_MS = 5;

/** Returns the reasons to distrust the results. */
export function listCaveats(report: Report): string[] {
  const notes: string[] = [];
  const add = (affects: (outcome: Outcome) => boolean, text: string): void => {
    const affected = listOutcomes({ ...report, warmUps: [] }).filter(affects);
    const names = affected.map(({ row, target }) => (report.clusters.length > 1 ? `${row} on ${target}` : row));
    if (names.length > 0) notes.push(`${text}: ${[...new Set(names)].join('; ')}.`);
  };
  for (const { name, fsync, isInMemory, isStartedForRun } of report.clusters) {
    if (isInMemory) {
      const remedy = `set ${isStartedForRun ? 'TMPDIR' : 'its --data-dir'} to a directory on a disk`;
      notes.push(`The data of the cluster "${name}" are in memory, so its writes are not durable; ${remedy}.`);
    }
    if (isInMemory || fsync?.isOn !== false) continue;
    const cause = 'it runs with --ephemeral or --unsafe-no-fsync, or on a file system that does not sync';
    notes.push(`fsync is off in the cluster "${name}", so its writes are not durable: ${cause}.`);
  }
  const wasThrottled = listOutcomes(report).some(isThrottled);
  for (const { name, fsync } of report.clusters) {
    if (fsync?.isOn !== true || fsync.meanMs < SLOW_FSYNC_MS || wasThrottled) continue;
    notes.push(
      `An fsync takes ${milliseconds(fsync.meanMs)} in the cluster "${name}", and every write waits for one, so the ` +
        'write results mostly measure the disk. That is normal on macOS, where each fsync flushes the cache of the ' +
        'drive. To measure without it, start a cluster with --unsafe-no-fsync, with which a power cut can lose data, ' +
        'and select it with --running or --endpoints.',
    );
  }
  add(
    // The in-process client shares its thread with the server.
    outcome => outcome.connections > 0 && isGeneratorLimited(outcome),
    'The load generator was busy or late, so it may have been the limit, not the cluster',
  );
  add(
    ({ unsent }) => unsent > 0,
    'The run ended behind its schedule; latencies include the wait of the unsent requests until then',
  );
  add(({ isCutShort }) => isCutShort, 'Stopped early, to stay below the storage quota');
  return notes;
}
