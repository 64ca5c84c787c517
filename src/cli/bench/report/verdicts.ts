/** Judges the measurements of a run: whether the goal was reached, and which resource has limited the maximum. Pure. */
import type { Cause, Limit } from '../cause-kinds.js';
import { findCauses, findLimit } from '../causes.js';
import { combinePairs } from '../figures.js';
import type { Outcome } from '../measure.js';
import { describeGoal, findShortfalls, type Goal, nounOf } from '../method.js';
import type { Results } from '../runner.js';
import { concludeSearch } from '../search.js';

export interface Verdict {
  readonly target: string;
  /** True if every measurement at the goal's rate met the criteria. */
  readonly isReached: boolean;
  readonly criteria: string;
  readonly shortfalls: readonly string[];
  /** The measurement at the goal's rate: of several, the one with the highest p99 that missed, or else the medians. */
  readonly offered: Outcome;
  /** The closed-loop measurement with the highest median throughput. A script has none. */
  readonly maximum?: Outcome;
  /** The likely reasons for the shortfalls, the most likely one first. Empty if the goal is reached. */
  readonly causes: readonly Cause[];
  /** The limit of `maximum` or of `maxRate`. */
  readonly limit?: Limit;
  /**
   * Set for `--rate max`: the highest rate that has passed, or null if there is no maximum. With a maximum, the goal is
   * reached, `offered` is the trial at that rate, and `causes` explain the miss at the next higher rate.
   */
  readonly maxRate?: number | null;
}

/** The limit of an operation's highest throughput. */
export type OperationLimit = Limit & Pick<Outcome, 'target' | 'clients' | 'valueBytes'>;

/** The cells of one side and value size: the measurements of each, and their combined figures. */
type Series = readonly { readonly runs: readonly Outcome[]; readonly combined: Outcome }[];

/** Returns a verdict for each value size and side, in that order. */
export function listVerdicts(goal: Goal, results: Results, wasMachineBusy: boolean): Verdict[] {
  if (results.trials !== undefined) return listSearchVerdicts(goal, results, wasMachineBusy);
  return listSeries(results).map(([atRate, ...closed], at) => {
    const runs = atRate!.runs.toSorted((left, right) => right.latencyMs.p99 - left.latencyMs.p99);
    const offered = runs.find(run => findShortfalls(goal, run).length > 0) ?? atRate!.combined;
    const shortfalls = findShortfalls(goal, offered);
    const isReached = shortfalls.length === 0;
    const warmUps = results.warmUps[at % results.clusters.length] ?? [];
    const causes = isReached ? [] : findCauses({ goal, offered, warmUps, wasMachineBusy });
    return {
      target: offered.target,
      isReached,
      criteria: describeGoal(goal, nounOf(offered)),
      shortfalls,
      offered,
      causes,
      ...(closed.length > 0 && findMaximum(closed, wasMachineBusy)),
    };
  });
}

function listSearchVerdicts(goal: Goal, { trials = [], warmUps }: Results, wasMachineBusy: boolean): Verdict[] {
  return trials.map((own, side) => {
    const { maxRate, shown, miss } = concludeSearch(own);
    const causes = findCauses({
      // The control has no goal for its rate or its latency.
      goal: miss.rate === undefined ? { ...goal, rate: 0, maxP99Ms: Infinity } : { ...goal, rate: miss.rate },
      offered: miss,
      warmUps: [...warmUps[side]!, ...own.slice(0, own.indexOf(miss))],
      wasMachineBusy,
    });
    const { kind, evidence } = causes[0]!;
    return {
      target: shown.target,
      isReached: maxRate !== null,
      maxRate,
      criteria: describeGoal(goal, nounOf(shown)),
      shortfalls: shown.shortfalls,
      offered: shown,
      causes,
      ...(maxRate !== null && { limit: { kind, evidence } }),
    };
  });
}

/** Returns the load of a verdict's `offered`, as the end of a title. */
export function describeOffered({ maxRate }: Verdict): string {
  if (maxRate === undefined) return 'at the offered rate';
  return maxRate === null ? 'in the last trial' : 'at the maximum rate';
}

/** Returns a limit for each value size and side of a closed loop whose resources were recorded. */
export function listLimits(results: Results, wasMachineBusy: boolean): OperationLimit[] {
  return listSeries(results).flatMap(series => {
    const { maximum, limit } = findMaximum(series, wasMachineBusy);
    const { target, clients, valueBytes, rate, resources } = maximum;
    return rate === undefined && resources !== undefined ? [{ target, clients, valueBytes, ...limit }] : [];
  });
}

function listSeries({ cells, clusters }: Results): Series[] {
  const sizes = new Set(cells.map(({ pairs }) => pairs[0]![0]!.valueBytes));
  return [...sizes].flatMap(size => {
    const own = cells.filter(({ pairs }) => pairs[0]![0]!.valueBytes === size);
    return clusters.map((_, side) =>
      own.map(({ pairs }) => ({ runs: pairs.map(pair => pair[side]!), combined: combinePairs(pairs)[side]! })),
    );
  });
}

function findMaximum(closed: Series, wasMachineBusy: boolean): Required<Pick<Verdict, 'maximum' | 'limit'>> {
  const medians = closed.map(({ combined }) => combined);
  const maximum = medians.reduce((best, outcome) => (outcome.perSecond > best.perSecond ? outcome : best));
  const hasMostClients = medians.every(({ clients }) => clients <= maximum.clients);
  return { maximum, limit: findLimit(maximum, hasMostClients, wasMachineBusy) };
}
