/**
 * The one runner of all modes: measures each cell on each side, `pairs` times.
 *
 *     open the sides; warm up each; for each pair: measure the sides, alternating which is first
 *     a program that restarts does all of that for one pair at a time
 *     a cold cell or task starts a new cluster for every measurement
 *     a program with a search runs its trials in place of the pairs
 *
 * A ratio compares two consecutive measurements, so that a machine whose speed drifts affects both equally. The
 * number of pairs never depends on the results: measuring until a side wins would name a winner between equal sides.
 */
import type { Command } from '../../host/data/watchdog.js';
import { type Figure, type Reading, toFigures, toThroughput } from './figures.js';
import type { LiveView } from './live.js';
import { type Cell, measure, type Outcome } from './measure.js';
import { orderSides } from './method.js';
import { concludeSearch, runSearch, type Search, type Trial } from './search.js';
import { waitUntilIdle } from './settle.js';
import type { Side } from './sides.js';
import { type ClusterInfo, type Target, type TargetOptions, withTargets } from './target.js';
import { estimateRequestBytes } from './workloads.js';

/** A measurement that is not a load of requests. */
export interface Task {
  readonly row: string;
  /** Starts a new cluster for each measurement. */
  readonly isCold: boolean;
  /** Returns the same rows for every side and pair. */
  readonly run: (target: Target) => Promise<readonly Reading[]>;
}

export interface Program {
  readonly cells: readonly Cell[];
  readonly tasks?: readonly Task[];
  /** Runs once on each cluster before the warm-ups. */
  readonly prepare?: (target: Target) => Promise<void>;
  readonly pairs: number;
  /** If set, a cell is measured only if this returns true for the cell before it. Tasks are not measured. */
  readonly needsNextCell?: (cell: MeasuredCell) => boolean;
  /** Returns the figures of a cell. The default is its throughput. */
  readonly toFigures?: (cell: MeasuredCell) => Figure[];
  /** Run once on each cluster before the cells. */
  readonly warmUps?: readonly Cell[];
  /** Starts new clusters for each pair, which makes the pairs independent and bounds the size of the data. */
  readonly restarts?: boolean;
  /** The space that each cluster must have before anything is written. */
  readonly requiredBytes?: number;
  /** If set, the only cell is not measured. It gets one pair, with the trial at each side's maximum. */
  readonly search?: Search;
}

export interface MeasuredCell {
  readonly row: string;
  readonly clients: number;
  /** The measured pairs, each with one outcome per side. */
  readonly pairs: readonly (readonly Outcome[])[];
}

export interface Results {
  readonly clusters: readonly ClusterInfo[];
  /** The outcomes of the last warm-up, by side. */
  readonly warmUps: readonly (readonly Outcome[])[];
  readonly cells: readonly MeasuredCell[];
  /** The trials of a search, by side. */
  readonly trials?: readonly (readonly Trial[])[];
}

interface ProgramResults extends Results {
  /** The figures of the cells, followed by those of the tasks. */
  readonly figures: readonly Figure[];
  /** For each side, the command lines of its cluster, followed by those of its second cluster with TLS. */
  readonly commands: readonly (readonly Command[])[];
}

export interface RunContext {
  readonly sides: readonly Side[];
  readonly options: TargetOptions;
  readonly view: LiveView;
  /** Records the CPU use of other processes. `ownPids` are those of the clusters that are open, which must be idle. */
  readonly sampleMachine: (ownPids: readonly number[]) => Promise<void>;
  /** If set, a cell or task that fails is left out from then on, and the others continue. */
  readonly onFailure?: (row: string, error: Error) => void;
}

/** A cell or a task, with the place for its results. */
interface Step {
  readonly row: string;
  readonly isCold: boolean;
  readonly usesTls: boolean;
  listFigures(): readonly Figure[];
  /** Measures one pair. `onSide` provides the cluster of each side in turn. */
  measurePair(onSide: <Result>(measure: (target: Target) => Promise<Result>) => Promise<Result[]>): Promise<void>;
}

export async function runProgram(program: Program, context: RunContext): Promise<ProgramResults> {
  const { sides, options, view, sampleMachine, onFailure } = context;
  const cells = program.cells.map(({ row, clients }) => ({ row, clients, pairs: [] as Outcome[][] }));
  const readings = (program.tasks ?? []).map(() => [] as (readonly Reading[])[][]);
  const clusters: ClusterInfo[] = [];
  const tlsCommands: (readonly Command[] | undefined)[] = [];
  const warmUps: Outcome[][] = sides.map(() => []);
  let trials: Trial[][] | undefined;
  const measureCell = async (cell: Cell, target: Target): Promise<Outcome> => {
    const outcome = await measure(cell, target, read => view.measuring(read)).finally(() => view.end());
    const hasWritten = estimateRequestBytes(cell.plan) > 0;
    if (sides.length > 1 && !cell.plan.isCold) await waitUntilIdle(target, outcome.seconds, hasWritten);
    return outcome;
  };
  const listCellFigures = (cell: MeasuredCell): Figure[] =>
    cell.pairs.length === 0 ? [] : (program.toFigures?.(cell) ?? [toThroughput(cell)]);
  const steps: Step[] = [
    ...program.cells.map(
      (cell, at): Step => ({
        row: cell.row,
        isCold: cell.plan.isCold,
        usesTls: cell.usesTls === true,
        listFigures: () => listCellFigures(cells[at]!),
        measurePair: async onSide => void cells[at]?.pairs.push(await onSide(target => measureCell(cell, target))),
      }),
    ),
    ...(program.tasks ?? []).map(
      ({ row, isCold, run }, at): Step => ({
        row,
        isCold,
        usesTls: false,
        listFigures: () => toFigures(readings[at]!),
        measurePair: async onSide => void readings[at]?.push(await onSide(run)),
      }),
    ),
  ];
  const failed = new Set<Step>();
  const begin = (pair: number, target: Target, row: string): void =>
    view.begin([program.pairs > 1 ? `${pair + 1}/${program.pairs}` : '', target.label ?? target.name, row]);
  const measurePair = async (step: Step, pair: number, provide: ProvideTarget): Promise<void> => {
    const onSide = async <Result>(run: (target: Target) => Promise<Result>): Promise<Result[]> => {
      const results: Result[] = [];
      for (const side of orderSides(sides.length, pair + steps.indexOf(step))) {
        results[side] = await provide(step, side, target => {
          begin(pair, target, step.row);
          return run(target).finally(() => view.end());
        });
      }
      return results;
    };
    await step.measurePair(onSide).catch((error: Error) => {
      if (onFailure === undefined) throw error;
      failed.add(step);
      onFailure(step.row, error);
    });
  };
  const measureRounds = async (chosen: Step[], pairs: number[], provide: ProvideTarget, pids: number[]) => {
    for (const pair of pairs) {
      for (const step of chosen) if (!failed.has(step)) await measurePair(step, pair, provide);
      // With one side, the run does not wait until the cluster is idle.
      if (sides.length > 1) await sampleMachine(pids);
    }
  };
  const measureSearch = async (search: Search, targets: readonly Target[], pids: number[]): Promise<void> => {
    const searched = targets.map((target, side) => ({
      warmUp: warmUps[side]!.at(-1),
      measure(cell: Cell) {
        begin(0, target, cell.row);
        return measureCell(cell, target);
      },
      // With two sides, every measurement ends with this wait.
      settle: async (seconds: number) => (sides.length > 1 ? undefined : waitUntilIdle(target, seconds, true)),
    }));
    trials = await runSearch(search, searched);
    cells[0]!.pairs.push(trials.map(own => concludeSearch(own).shown));
    if (sides.length > 1) await sampleMachine(pids);
  };
  /** The targets are those of the sides, followed by those with TLS if a cell needs them. */
  const measureWarm = async (chosen: Step[], pairs: number[], targets: readonly Target[]): Promise<void> => {
    for (const target of targets) target.space.require(program.requiredBytes ?? 0);
    for (const [at, target] of targets.entries()) {
      if (program.prepare !== undefined) begin(pairs[0]!, target, 'setup');
      await program.prepare?.(target);
      for (const cell of program.warmUps ?? []) {
        begin(pairs[0]!, target, cell.row);
        warmUps[at % sides.length]?.push(await measureCell(cell, target));
      }
    }
    const provide: ProvideTarget = (step, side, use) => use(targets[side + (step.usesTls ? sides.length : 0)]!);
    const pids = targets.flatMap(target => target.pids);
    if (program.search === undefined) await measureRounds(chosen, pairs, provide, pids);
    else await measureSearch(program.search, targets, pids);
    for (const side of sides.keys()) {
      clusters[side] = await targets[side]!.describe();
      tlsCommands[side] = targets[sides.length + side]?.started.commands;
    }
  };
  const provideNew: ProvideTarget = (_, side, use) =>
    withTargets(
      [sides[side]!],
      async ([target]) => {
        const result = await use(target!);
        clusters[side] ??= await target!.describe();
        return result;
      },
      { ...options, monitors: false },
    );
  const tlsSides = steps.some(({ usesTls }) => usesTls) ? sides : [];
  const all = Array.from({ length: program.pairs }, (_, pair) => pair);
  const measureSteps = async (chosen: Step[]): Promise<void> => {
    for (const pairs of program.restarts ? all.map(pair => [pair]) : [all]) {
      const warm = chosen.filter(step => !step.isCold && !failed.has(step));
      const cold = chosen.filter(step => step.isCold && !failed.has(step));
      if (warm.length > 0) await withTargets(sides, targets => measureWarm(warm, pairs, targets), options, tlsSides);
      if (cold.length > 0) await measureRounds(cold, pairs, provideNew, []);
    }
  };
  if (program.needsNextCell === undefined) await measureSteps(steps);
  else {
    for (const [at, cell] of cells.entries()) {
      await measureSteps([steps[at]!]);
      if (cell.pairs.length === 0 || !program.needsNextCell(cell)) break;
    }
  }
  const commands = clusters.map((cluster, side) => [...cluster.commands, ...(tlsCommands[side] ?? [])]);
  const figures = steps.flatMap(step => step.listFigures());
  const measured = cells.filter(({ pairs }) => pairs.length > 0);
  return { clusters, warmUps, cells: measured, ...(trials && { trials }), figures, commands };
}

type ProvideTarget = <Result>(step: Step, side: number, use: (target: Target) => Promise<Result>) => Promise<Result>;
