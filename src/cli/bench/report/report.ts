/** The JSON report, from which every other output is derived. Fields of released versions keep their names and order. */
import { arch, availableParallelism, cpus, loadavg, totalmem } from 'node:os';
import { KVORUM_VERSION } from '../../../base/version.js';
import { readCpuQuota, readMemory } from '../../../runtime/machine.js';
import { platform } from '../../../runtime/platform.js';
import { type Cause, findCauses } from '../causes.js';
import type { GroupResult } from '../compare/run.js';
import type { BenchPlan } from '../flags.js';
import type { Outcome } from '../measure.js';
import { countErrors, describeGoal, findMedian, findShortfalls, type Goal, type Spread, spreadOf } from '../method.js';
import type { BenchProgram } from '../programs.js';
import type { MeasuredCell, Results } from '../runner.js';

interface Machine {
  readonly cpus: number;
  readonly cpuModel: string;
  readonly memoryBytes: number;
  readonly platform: string;
  /** The one-minute load average before and after the run. Windows has none, and reports 0. */
  readonly load: readonly [number, number];
  /** The fraction of all CPUs that other processes used: before the run, and then in its pauses. */
  readonly otherLoad: readonly number[];
  /** The limits of the run's container, if it has them. The quota is a number of CPUs. */
  readonly cpuQuota?: number | undefined;
  readonly memoryLimitBytes?: number | undefined;
}

export interface Verdict {
  readonly target: string;
  /** True if every measurement at the goal's rate met the criteria. */
  readonly isReached: boolean;
  readonly criteria: string;
  readonly shortfalls: readonly string[];
  /** The measurement at the goal's rate: of several, the one with the highest p99 that missed, or else the median. */
  readonly offered: Outcome;
  /** The closed-loop measurement with the highest median throughput. */
  readonly maximum: Outcome;
  /** The likely reasons for the shortfalls. Empty if the goal is reached. */
  readonly causes: readonly Cause[];
}

interface CommonReport extends Results {
  readonly kvorum: string;
  readonly node: string;
  readonly cpus: number;
  readonly at: string;
  readonly machine: Machine;
  readonly notes: readonly string[];
}

/** The report of an operation, or of the run without one. */
export interface BenchReport extends CommonReport {
  readonly plan: BenchPlan;
  readonly targets: readonly { readonly name: string; readonly endpoints: readonly string[] }[];
  /** For each cell, the outcomes of its median pair. */
  readonly outcomes: readonly Outcome[];
  /** For each cell, the first target's throughput and p99 divided by the second's, in the median pair. */
  readonly ratios: readonly {
    readonly clients: number;
    readonly perSecond: number;
    readonly p99: number;
    readonly spread: Spread;
  }[];
  readonly goal?: Goal;
  readonly verdicts?: readonly Verdict[];
}

/** The report of `compare` and `matrix`. */
export interface MatrixReport extends CommonReport {
  readonly sides: readonly string[];
  readonly load: readonly [number, number];
  /** The number of failed requests. */
  readonly failed: number;
  /** Set only for `compare`. */
  readonly groups?: readonly GroupResult[];
}

export type Report = BenchReport | MatrixReport;

export function describeMachine(loadBefore: number, otherLoad: readonly number[]): Machine {
  const { limitBytes } = readMemory();
  return {
    cpus: availableParallelism(),
    cpuModel: cpus()[0]?.model.trim() ?? 'unknown',
    memoryBytes: totalmem(),
    platform: `${platform.name} ${arch()}`,
    load: [loadBefore, loadavg()[0] as number],
    otherLoad,
    cpuQuota: readCpuQuota()?.cpus,
    memoryLimitBytes: limitBytes < totalmem() ? limitBytes : undefined,
  };
}

export function createReport(
  program: BenchProgram,
  results: Results & Pick<MatrixReport, 'groups'>,
  machine: Machine,
  notes: readonly string[],
): Report {
  const head = { kvorum: KVORUM_VERSION, node: process.version, cpus: cpus().length, at: new Date().toISOString() };
  // Only the report of a single operation has always called kvorum `embedded`.
  const { cells, clusters, warmUps } = program.mode === 'operation' ? results : renameEmbedded(results);
  const tail = { cells, machine, clusters, warmUps, notes };
  if (program.mode === 'compare' || program.mode === 'matrix') {
    const failed = listOutcomes({ cells, warmUps: [] }).reduce((sum, outcome) => sum + countErrors(outcome), 0);
    const sides = clusters.map(({ name }) => name);
    const groups = results.groups?.map(group => ({ ...group, sides: group.sides.map(rename) }));
    return { ...head, sides, load: machine.load, failed, ...tail, ...(groups && { groups }) };
  }
  const medians = cells.map(({ pairs }) => findMedian(pairs, ratioOf));
  const ratios = cells.flatMap(({ clients, pairs }, at) => {
    const [one, other] = medians[at] as Outcome[];
    if (one === undefined || other === undefined) return [];
    const p99 = one.latencyMs.p99 / other.latencyMs.p99;
    return [{ clients, perSecond: ratioOf([one, other]), p99, spread: spreadOf(pairs.map(ratioOf)) }];
  });
  const targets = clusters.map(({ name, endpoints }) => ({ name, endpoints }));
  const report = { ...head, plan: program.plan, targets, outcomes: medians.flat(), ratios, ...tail };
  if (program.mode === 'operation') return report;
  return { ...report, goal: program.goal, verdicts: clusters.map((_, side) => judge(program.goal, report, side)) };
}

/** Returns the first side's throughput, divided by that of the second side if there is one. */
export function ratioOf([one, other]: readonly Outcome[]): number {
  return (one as Outcome).perSecond / (other?.perSecond ?? 1);
}

/** Returns the outcomes of one side, or of all sides, in the order in which they were measured. */
export function listOutcomes(
  { cells, warmUps }: Pick<Results, 'cells' | 'warmUps'>,
  side?: number,
): (Outcome & { readonly row: string })[] {
  const isWanted = (_: unknown, at: number): boolean => side === undefined || at === side;
  return [
    ...warmUps.filter(isWanted).flatMap(outcomes => outcomes.map(outcome => ({ ...outcome, row: 'warm-up' }))),
    ...cells.flatMap(({ row, pairs }) => pairs.flatMap(pair => pair.filter(isWanted).map(each => ({ ...each, row })))),
  ].sort((left, right) => left.fromMs - right.fromMs);
}

/** Returns the end of a title that names a side, or nothing if the run has only one. */
export function describeSide({ clusters }: Results, name: string): string {
  return clusters.length > 1 ? `: ${name}` : '';
}

/** Returns 1 if the goal was missed or, in the other modes, if a measurement failed, had errors or is incomplete. */
export function exitCodeOf(report: Report): number {
  if ('verdicts' in report && report.verdicts !== undefined) return report.verdicts[0]?.isReached ? 0 : 1;
  if ('groups' in report && report.groups?.some(({ failures }) => failures.length > 0)) return 1;
  const hasTotal = 'plan' in report && report.plan.total !== undefined;
  const isBad = (outcome: Outcome): boolean => countErrors(outcome) > 0 || (hasTotal && outcome.isCutShort);
  return listOutcomes(report).some(isBad) ? 1 : 0;
}

function judge(goal: Goal, { cells: [atRate, ...closed], warmUps }: Results, side: number): Verdict {
  const outcomesOf = ({ pairs }: MeasuredCell): Outcome[] => pairs.map(pair => pair[side] as Outcome);
  const runs = outcomesOf(atRate as MeasuredCell).sort((left, right) => right.latencyMs.p99 - left.latencyMs.p99);
  const offered = runs.find(run => findShortfalls(goal, run).length > 0) ?? findMedian(runs, run => run.latencyMs.p99);
  const medians = closed.map(cell => findMedian(outcomesOf(cell), ({ perSecond }) => perSecond));
  const maximum = medians.reduce((best, outcome) => (outcome.perSecond > best.perSecond ? outcome : best));
  const shortfalls = findShortfalls(goal, offered);
  const criteria = describeGoal(goal);
  const isReached = shortfalls.length === 0;
  const causes = isReached ? [] : findCauses({ goal, offered, warmUps: warmUps[side] ?? [] });
  return { target: offered.target, isReached, criteria, shortfalls, offered, maximum, causes };
}

function rename(name: string): string {
  return name === 'embedded' ? 'kvorum' : name;
}

function renameEmbedded({ clusters, warmUps, cells }: Results): Results {
  const renameAll = (outcomes: readonly Outcome[]) => outcomes.map(each => ({ ...each, target: rename(each.target) }));
  return {
    clusters: clusters.map(cluster => ({ ...cluster, name: rename(cluster.name) })),
    warmUps: warmUps.map(renameAll),
    cells: cells.map(cell => ({ ...cell, pairs: cell.pairs.map(renameAll) })),
  };
}
