/** The JSON report, from which every other output is derived. */
import { KVORUM_VERSION } from '../../../base/version.js';
import { type Baseline, type BaselineResult, compareWithBaseline, failsBaseline } from '../baseline/compare.js';
import { describeBusyMachine } from '../busy.js';
import type { GroupResult } from '../compare/run.js';
import { combinePairs, ratioOf } from '../figures.js';
import type { RunPlan } from '../flags.js';
import type { Machine } from '../machine.js';
import type { Outcome } from '../measure.js';
import { countErrors, describeScriptFailures, type Goal, type Spread, spreadOf } from '../method.js';
import type { BenchProgram } from '../programs.js';
import type { Results } from '../runner.js';
import { nameTrial } from '../search.js';
import { listLimits, listVerdicts, type OperationLimit, type Verdict } from './verdicts.js';

interface CommonReport extends Results {
  readonly kvorum: string;
  readonly node: string;
  readonly at: string;
  readonly machine: Machine;
  readonly notes: readonly string[];
}

/** The report of an operation, or of the run without one. */
export interface BenchReport extends CommonReport {
  readonly plan: RunPlan;
  /** For each cell, the outcome of each side, as {@link combinePairs} returns it. */
  readonly outcomes: readonly Outcome[];
  /** For each cell, the first target's throughput and p99 in `outcomes`, divided by the second's. */
  readonly ratios: readonly {
    readonly clients: number;
    readonly perSecond: number;
    readonly p99: number;
    /** The throughput ratios of all pairs. Its median is `perSecond`. */
    readonly spread: Spread;
    readonly valueBytes: number;
  }[];
  /** For `--rate max`, its rate is that of the first outcome. */
  readonly goal?: Goal;
  /** Set for `--rate max`: that of the first side's verdict. */
  readonly maxRate?: number | null;
  /** One for each value size and side, in that order. */
  readonly verdicts?: readonly Verdict[];
  /** Set for an operation. Only a closed loop of writes has limits. */
  readonly limits?: readonly OperationLimit[];
  readonly baseline?: BaselineResult;
}

/** The report of `compare` and `matrix`. */
export interface MatrixReport extends CommonReport {
  /** Set only for `compare`. */
  readonly groups?: readonly GroupResult[];
}

export type Report = BenchReport | MatrixReport;

type RunResults = Results & Pick<MatrixReport, 'groups'>;

export function createReport(
  program: BenchProgram,
  results: RunResults,
  machine: Machine,
  notes: readonly string[],
  baseline?: Baseline,
): Report {
  const head = { kvorum: KVORUM_VERSION, node: process.version, at: new Date().toISOString() };
  // An operation can compare two kinds of kvorum cluster, so its sides keep the names that --target gives them.
  const { cells, clusters, warmUps, trials, groups } =
    program.mode === 'operation' ? results : renameSides(results, renameEmbedded);
  const tail = { cells, machine, clusters, warmUps, ...(trials && { trials }), notes };
  if (program.mode === 'compare' || program.mode === 'matrix') return { ...head, ...tail, ...(groups && { groups }) };
  const medians = cells.map(({ pairs }) => combinePairs(pairs));
  const ratios = cells.flatMap(({ clients, pairs }, at) => {
    const [one, other] = medians[at] as Outcome[];
    if (one === undefined || other === undefined) return [];
    const p99 = one.latencyMs.p99 / other.latencyMs.p99;
    const spread = spreadOf(pairs.map(ratioOf));
    return [{ clients, perSecond: spread.median, p99, spread, valueBytes: one.valueBytes }];
  });
  const wasBusy = describeBusyMachine(machine.otherLoad) !== undefined;
  const judgments =
    program.mode === 'operation' ? { limits: listLimits(tail, wasBusy) } : judgeGoal(program.goal, tail, wasBusy);
  const { valueBytes: _firstSize, ...plan } = program.plan;
  const report = { ...head, plan, outcomes: medians.flat(), ratios, ...tail, ...judgments };
  return baseline === undefined ? report : { ...report, baseline: compareWithBaseline(report, baseline) };
}

function judgeGoal(goal: Goal, results: Results, wasMachineBusy: boolean) {
  const verdicts = listVerdicts(goal, results, wasMachineBusy);
  const { maxRate, offered } = verdicts[0]!;
  return maxRate === undefined ? { goal, verdicts } : { goal: { ...goal, rate: offered.rate ?? 0 }, verdicts, maxRate };
}

/** Returns the results with the short names of the sides, for every output but JSON. Equal names get a number. */
export function labelSides(results: RunResults): RunResults {
  const labels = results.clusters.map(({ name, label = name }) => label);
  const isAmbiguous = labels.length > new Set(labels).size;
  return renameSides(results, (name, side) => {
    // A group of `compare` may have another first side.
    const label = results.clusters[side]?.label ?? name;
    return isAmbiguous ? `${renameEmbedded(label)} ${side + 1}` : label;
  });
}

/** Returns the outcomes of one side, or of all sides, in the order in which they were measured. */
export function listOutcomes(
  { cells, warmUps, trials }: Pick<Results, 'cells' | 'warmUps' | 'trials'>,
  side?: number,
): (Outcome & { readonly row: string })[] {
  const isWanted = (_: unknown, at: number): boolean => side === undefined || at === side;
  // The cell of a search repeats one of its trials.
  const measured =
    trials?.filter(isWanted).flatMap(own => own.map(trial => ({ ...trial, row: nameTrial(trial.rate) }))) ??
    cells.flatMap(({ row, pairs }) => pairs.flatMap(pair => pair.filter(isWanted).map(each => ({ ...each, row }))));
  return [
    ...warmUps.filter(isWanted).flatMap(outcomes => outcomes.map(outcome => ({ ...outcome, row: 'warm-up' }))),
    ...measured,
  ].sort((left, right) => left.fromMs - right.fromMs);
}

/** Returns the end of a title that names a side, or nothing if the run has only one. */
export function describeSide({ clusters }: Results, name: string): string {
  return clusters.length > 1 ? `: ${name}` : '';
}

/**
 * Returns 1 if the goal was missed or, in the other modes, if a measurement failed, had errors or is incomplete. Also
 * returns 1 if a figure exceeds the tolerance of its baseline. `--gate work` judges no time, and therefore no goal.
 */
export function exitCodeOf(report: Report): number {
  const baseline = 'baseline' in report ? report.baseline : undefined;
  if (baseline !== undefined && failsBaseline(baseline)) return 1;
  if ('verdicts' in report && report.verdicts !== undefined && baseline?.gate !== 'work') {
    const ofFirstSide = report.verdicts.filter((_, at) => at % report.clusters.length === 0);
    return ofFirstSide.every(({ isReached }) => isReached) ? 0 : 1;
  }
  if ('groups' in report && report.groups?.some(({ failures }) => failures.length > 0)) return 1;
  const hasTotal = 'plan' in report && report.plan.total !== undefined;
  const isBad = (outcome: Outcome): boolean =>
    countErrors(outcome) > 0 || describeScriptFailures(outcome).length > 0 || (hasTotal && outcome.isCutShort);
  return listOutcomes(report).some(isBad) ? 1 : 0;
}

function renameEmbedded(name: string): string {
  return name === 'embedded' ? 'kvorum' : name;
}

function renameSides(results: RunResults, rename: (name: string, side: number) => string): RunResults {
  const { clusters, warmUps, cells, trials, groups } = results;
  const renameOutcome = <Each extends Outcome>(outcome: Each, side: number) => ({
    ...outcome,
    target: rename(outcome.target, side),
  });
  return {
    clusters: clusters.map((cluster, side) => ({ ...cluster, name: rename(cluster.name, side) })),
    warmUps: warmUps.map((outcomes, side) => outcomes.map(outcome => renameOutcome(outcome, side))),
    cells: cells.map(cell => ({ ...cell, pairs: cell.pairs.map(pair => pair.map(renameOutcome)) })),
    ...(trials && { trials: trials.map((own, side) => own.map(trial => renameOutcome(trial, side))) }),
    ...(groups && { groups: groups.map(group => ({ ...group, sides: group.sides.map(rename) })) }),
  };
}
