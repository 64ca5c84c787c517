/** The rules by which measurements are judged. All are pure functions of the results. */

import { plural } from '../../base/prose.js';
import type { PhaseResult } from '../../load/driver.js';
import { count, milliseconds } from './numbers.js';
import type { ScriptOutcome } from './script-outcome.js';

/** The fraction of the offered rate that must be achieved. */
export const MIN_RATE_FRACTION = 0.99;
export const SATURATED_UTILIZATION = 0.9;
/** A timer that is late by less than this is working normally. */
const NORMAL_LAG_MS = 5;

export interface Goal {
  /** Writes per second. */
  readonly rate: number;
  readonly maxP99Ms: number;
}

type RateResult = Pick<PhaseResult, 'perSecond'> & { readonly isBacklogSteady?: boolean };

type MaybeScript = { readonly script?: unknown };

type ScriptFailures = { readonly script?: Pick<ScriptOutcome, 'failures' | 'allowsErrors'> };

/** The median and the range of repeated measurements. */
export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** Returns what the goal of a plan or an outcome counts. */
export function nounOf({ script }: MaybeScript): 'write' | 'iteration' {
  return script === undefined ? 'write' : 'iteration';
}

/** Returns the definition of "reached". */
export function describeGoal({ maxP99Ms }: Goal, noun = 'write'): string {
  return `${MIN_RATE_FRACTION * 100}% of the offered rate, no failed ${noun}, p99 at most ${count(maxP99Ms)} ms`;
}

/** Returns true if the throughput, or else the backlog, shows that the cluster has kept up with a fixed rate. */
export function isSustained(rate: number, { perSecond, isBacklogSteady = false }: RateResult): boolean {
  return perSecond >= rate * MIN_RATE_FRACTION || isBacklogSteady;
}

/** Returns the reasons why a fixed-rate measurement misses the goal; none if it reaches it. */
export function findShortfalls(
  { rate, maxP99Ms }: Goal,
  result: RateResult & Pick<PhaseResult, 'errors' | 'latencyMs'> & { readonly isCutShort: boolean } & ScriptFailures,
): string[] {
  const failed = countErrors(result);
  const { p99 } = result.latencyMs;
  return [
    ...(isSustained(rate, result) ? [] : [`the rate was ${count(result.perSecond)}/s`]),
    ...(failed > 0 ? [`${plural(failed, nounOf(result))} failed`] : []),
    ...describeScriptFailures(result),
    ...(p99 > maxP99Ms ? [`p99 was ${milliseconds(p99)}`] : []),
    ...(result.isCutShort ? ['the run stopped early to stay below the storage quota'] : []),
  ];
}

/** Returns phrases such as `3 calls failed` for the calls and steps of a script that fail the run. */
export function describeScriptFailures({ script }: ScriptFailures): string[] {
  if (script === undefined || script.allowsErrors) return [];
  return (['step', 'call'] as const).flatMap(kind => {
    const failed = script.failures.reduce((sum, failure) => sum + (failure.kind === kind ? failure.count : 0), 0);
    return failed > 0 ? `${plural(failed, kind)} failed` : [];
  });
}

/** Returns true if the load generator, rather than the server, may have determined the result. */
export function isGeneratorLimited({ generator, latencyMs }: Pick<PhaseResult, 'generator' | 'latencyMs'>): boolean {
  const isLate = generator.lagMs > NORMAL_LAG_MS && generator.lagMs >= latencyMs.p99 / 2;
  return generator.utilization >= SATURATED_UTILIZATION || isLate;
}

/** Returns true if the limit of requests in flight has delayed enough requests of a fixed rate to decide the p99. */
export function isHeldBack(
  result: Pick<PhaseResult, 'heldBack' | 'started' | 'unsent'> & { readonly clients: number },
  goal?: Goal,
): boolean {
  const { heldBack = 0, started, unsent, clients } = result;
  // By Little's law, a goal reaches a higher limit only if its latency is too high anyway.
  const isLow = goal === undefined || clients < (goal.rate * goal.maxP99Ms) / 1_000;
  return isLow && heldBack > (started + unsent) / 100;
}

export function countErrors({ errors }: Pick<PhaseResult, 'errors'>): number {
  return errors.reduce((sum, error) => sum + error.count, 0);
}

/** Returns the order in which the sides are measured. It alternates, so that neither side always runs first. */
export function orderSides(sides: number, turn: number): number[] {
  const order = Array.from({ length: sides }, (_, side) => side);
  return turn % 2 === 0 ? order : order.reverse();
}

/** Returns the range of the ratios of pairs. The median is that of {@link findMedian}, so that one pair has it. */
export function spreadOf(values: readonly number[]): Spread {
  return { median: findMedian(values, value => value), min: Math.min(...values), max: Math.max(...values) };
}

/** Returns the item with the median value, or the lower of the middle two. */
export function findMedian<Item>(items: readonly Item[], value: (item: Item) => number): Item {
  return items.toSorted((left, right) => value(left) - value(right))[(items.length - 1) >> 1] as Item;
}
