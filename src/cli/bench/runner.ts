/**
 * The one runner of all modes: measures each cell on each side, `pairs` times.
 *
 *     open the sides; warm up each; for each pair, for each cell: measure the sides, alternating which goes first
 *     a cold cell starts a new cluster for every measurement
 *
 * A ratio compares two consecutive measurements, so that a machine whose speed drifts affects both equally.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { cpuMicros, elapsed } from '../../load/processes.js';
import type { LiveView } from './live.js';
import { type Cell, measure, type Outcome } from './measure.js';
import { orderSides } from './method.js';
import type { Side } from './sides.js';
import { type ClusterInfo, type Target, type TargetOptions, withTargets } from './target.js';
import { estimateRequestBytes } from './workloads.js';

export interface Program {
  readonly cells: readonly Cell[];
  readonly pairs: number;
  /** Run once on each cluster before the cells. */
  readonly warmUps?: readonly Cell[];
  /** Starts new clusters for each pair, which bounds the size of their data. */
  readonly restarts?: boolean;
  /** The space that each cluster must have before anything is written. */
  readonly requiredBytes?: number;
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
}

export interface RunContext {
  readonly sides: readonly Side[];
  readonly options: TargetOptions;
  readonly view: LiveView;
}

/** kvorum's members start background work one second after the last write. */
const MAX_PAUSE_MS = 1_300;
/** A cluster is idle when it uses less than this fraction of one CPU. */
const IDLE_CPU_FRACTION = 0.2;
const MAX_IDLE_POLLS = 20;

export async function runProgram(program: Program, { sides, options, view }: RunContext): Promise<Results> {
  const cells = program.cells.map(({ row, clients }) => ({ row, clients, pairs: [] as Outcome[][] }));
  const clusters: ClusterInfo[] = [];
  const warmUps: Outcome[][] = sides.map(() => []);
  const measureCell = async (cell: Cell, target: Target, pair: number): Promise<Outcome> => {
    view.begin([program.pairs > 1 ? `${pair + 1}/${program.pairs}` : '', target.name, cell.row]);
    const outcome = await measure(cell, target, progress => view.measuring(progress)).finally(() => view.end());
    if (sides.length > 1 && !cell.plan.isCold) await waitUntilIdle(target, cell, outcome);
    return outcome;
  };
  const measurePair = async (pair: number, isCold: boolean, run: (cell: Cell, side: number) => Promise<Outcome>) => {
    for (const [at, cell] of program.cells.entries()) {
      if (cell.plan.isCold !== isCold) continue;
      const outcomes: Outcome[] = [];
      for (const side of orderSides(sides.length, pair + at)) outcomes[side] = await run(cell, side);
      cells[at]?.pairs.push(outcomes);
    }
  };
  const measureWarm = (pairs: readonly number[]) => async (targets: readonly Target[]) => {
    for (const target of targets) target.space.require(program.requiredBytes ?? 0);
    for (const [side, target] of targets.entries()) {
      warmUps[side] = [];
      for (const cell of program.warmUps ?? []) warmUps[side].push(await measureCell(cell, target, pairs[0]!));
    }
    for (const pair of pairs) await measurePair(pair, false, (cell, side) => measureCell(cell, targets[side]!, pair));
    for (const [side, target] of targets.entries()) clusters[side] = await target.describe();
  };
  const measureCold = (cell: Cell, side: number, pair: number) => async (targets: readonly Target[]) => {
    const outcome = await measureCell(cell, targets[0]!, pair);
    clusters[side] ??= await targets[0]!.describe();
    return outcome;
  };
  // A program without cells still opens the clusters, to describe them.
  const isOnlyCold = program.cells.length > 0 && program.cells.every(({ plan }) => plan.isCold);
  const all = Array.from({ length: program.pairs }, (_, pair) => pair);
  for (const pairs of program.restarts ? all.map(pair => [pair]) : [all]) {
    if (!isOnlyCold) await withTargets(sides, measureWarm(pairs), options);
    for (const pair of pairs) {
      await measurePair(pair, true, (cell, side) =>
        withTargets([sides[side]!], measureCold(cell, side, pair), { ...options, monitors: false }),
      );
    }
  }
  return { clusters, warmUps, cells };
}

/** Waits until the cluster's background work is done, so that it does not slow down the other side. */
async function waitUntilIdle({ pids }: Target, { plan }: Cell, { seconds }: Outcome): Promise<void> {
  // A shorter measurement leaves less background work, and reads leave none.
  const pauseMs = Math.min(MAX_PAUSE_MS, seconds * 1_000);
  if (estimateRequestBytes(plan) > 0) await delay(pauseMs);
  const pollMs = pauseMs / 4;
  for (let poll = 0; poll < MAX_IDLE_POLLS; poll += 1) {
    const before = cpuMicros(pids);
    await delay(pollMs);
    if ((elapsed(before, cpuMicros(pids)) ?? 0) < IDLE_CPU_FRACTION * pollMs * 1_000) return;
  }
}
