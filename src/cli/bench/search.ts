/**
 * Runs the trials of `--rate max`, at the rates that next-rate.ts chooses.
 *
 * Errors do not tell whether they come from overload: a script may throw anything. And a script that fails one iteration
 * in 100 would pass at a rate that is low enough. So the first trial with failures is followed by the control, a trial
 * with one request in flight, which overloads nothing. If the control has failures too, there is no maximum.
 */
import type { Cell, Outcome } from './measure.js';
import { findShortfalls, type Goal } from './method.js';
import { chooseNextRate, findBounds, type RateResult } from './next-rate.js';
import { count } from './numbers.js';

export interface Search {
  /** Its rate is the first one of a search without a warm-up. */
  readonly goal: Goal;
  /** Returns the cell of a trial at a fixed rate. */
  readonly createCell: (rate: number) => Omit<Cell, 'row'>;
  readonly control: Omit<Cell, 'row'>;
}

/** A measurement of a search. Only the control has no rate. */
export interface Trial extends Outcome {
  /** Empty if the trial has passed. */
  readonly shortfalls: readonly string[];
}

interface Conclusion {
  /** Null if no rate has passed, or if the quota or the control has ended the search. */
  readonly maxRate: number | null;
  /** The trial at `maxRate`, or else `miss`. */
  readonly shown: Trial;
  /** The last trial at the lowest rate above `maxRate`, or the trial that has ended the search. */
  readonly miss: Trial;
}

/** The measurements that a search needs of one side. */
interface SearchedSide {
  readonly warmUp: Outcome | undefined;
  measure(cell: Cell): Promise<Outcome>;
  /** Waits until the cluster has recovered from an overload. `seconds` is the planned duration of the trial. */
  settle(seconds: number): Promise<void>;
}

/** A trial is hopeless once this fraction of its requests is late. The p99 allows for half of it. */
const HOPELESS_FRACTION = 0.02;

/** Resolves with the trials of each side. The sides take turns, so that a drift of the machine affects both. */
export async function runSearch(search: Search, sides: readonly SearchedSide[]): Promise<Trial[][]> {
  const trials = sides.map((): Trial[] => []);
  for (let isRunning = true; isRunning; ) {
    isRunning = false;
    for (const [at, side] of sides.entries()) {
      const cell = chooseNextCell(search, trials[at]!, side.warmUp?.perSecond ?? search.goal.rate);
      if (cell === undefined) continue;
      const outcome = await side.measure(cell);
      const shortfalls = judgeTrial(search.goal, cell, outcome);
      trials[at]!.push({ ...outcome, shortfalls });
      if (shortfalls.length > 0) await side.settle(cell.plan.seconds);
      isRunning = true;
    }
  }
  return trials;
}

/** Returns the result of a side's complete search. */
export function concludeSearch(trials: readonly Trial[]): Conclusion {
  const last = trials.at(-1)!;
  if (endsSearch(last)) return { maxRate: null, shown: last, miss: last };
  const { passed, missed } = findBounds(toRateResults(trials));
  const [best, miss] = [passed, missed].map(rate => trials.findLast(trial => trial.rate === rate));
  return { maxRate: best === undefined ? null : passed, shown: best ?? miss!, miss: miss! };
}

/** Returns the name of a trial in tables and charts. */
export function nameTrial(rate: number | undefined): string {
  return rate === undefined ? '1 in flight' : `${count(rate)}/s`;
}

/** Returns the highest rate that has passed, or 0. */
export function findHighestPass(trials: readonly Trial[]): number {
  return findBounds(toRateResults(trials)).passed;
}

function chooseNextCell(search: Search, trials: readonly Trial[], firstRate: number): Cell | undefined {
  const { goal, control, createCell } = search;
  const last = trials.at(-1);
  if (last !== undefined && endsSearch(last)) return undefined;
  const name = (rate?: number): string => `trial ${trials.length + 1}: ${nameTrial(rate)}`;
  const hasControl = trials.some(({ rate }) => rate === undefined);
  if (last !== undefined && !hasControl && findFailures(goal, last).length > 0) return { ...control, row: name() };
  const rate = chooseNextRate(toRateResults(trials), firstRate);
  if (rate === undefined) return undefined;
  const cell = createCell(rate);
  // The requests of the last --max-p99 can still be in time. The rest of the backlog is late.
  const maxBacklog = Math.ceil(rate * (goal.maxP99Ms / 1_000 + HOPELESS_FRACTION * cell.plan.seconds)) + 1;
  return { ...cell, row: name(rate), maxBacklog };
}

function judgeTrial(goal: Goal, { plan }: Cell, outcome: Outcome): string[] {
  const { rate, started, unsent } = outcome;
  if (rate === undefined) return findFailures(goal, outcome);
  const shortfalls = findShortfalls({ ...goal, rate }, outcome);
  // A trial that has ended early must not pass, whatever its figures are.
  const isComplete = started + unsent >= Math.floor(rate * plan.seconds);
  return isComplete || shortfalls.length > 0 ? shortfalls : ['the backlog was too long'];
}

/** Returns the shortfalls that concern neither the rate nor the latency. */
function findFailures(goal: Goal, outcome: Outcome): string[] {
  return findShortfalls({ ...goal, rate: 0, maxP99Ms: Infinity }, outcome);
}

function endsSearch({ isCutShort, rate, shortfalls }: Trial): boolean {
  return isCutShort || (rate === undefined && shortfalls.length > 0);
}

function toRateResults(trials: readonly Trial[]): RateResult[] {
  return trials.flatMap(({ rate, shortfalls }) =>
    rate === undefined ? [] : { rate, isPassed: shortfalls.length === 0 },
  );
}
