/**
 * Decides which pairs are measured, and in which order.
 *
 *     the regular pairs, in rounds over all scenarios
 *     then for each scenario: its regular pairs if it is wanted only now; extra pairs while it has an undecided row
 *
 * Extra pairs go to one scenario at a time. Shared evenly, the time could run out before it has decided any.
 */
import { countDropped } from './confidence.js';
import { compareSides, countDissent, type Figure } from './figures.js';

/** Maximum number of pairs of a scenario, including the extra ones. */
const MAX_PAIRS = 10;

export interface Scenario {
  /** Returns false after a failure, and while the results of other scenarios make this one unnecessary. */
  isWanted(): boolean;
  /** Measures the pair with this index, and resolves with the seconds that it took. */
  measurePair(pair: number): Promise<number>;
  listFigures(): readonly Figure[];
}

/** The time that is left for extra pairs. */
export interface ExtraTime {
  seconds: number;
}

export interface PairOptions {
  /** The indexes of the regular pairs. */
  readonly pairs: readonly number[];
  /** Reduced by the time of each extra pair. If undefined, there are none. */
  readonly extraTime: ExtraTime | undefined;
  readonly afterRound: () => Promise<void>;
}

export async function measurePairs(scenarios: readonly Scenario[], options: PairOptions): Promise<void> {
  const { pairs, extraTime, afterRound } = options;
  const totalSeconds = new Map<Scenario, number>();
  const measure = async (scenario: Scenario, pair: number): Promise<number> => {
    const seconds = await scenario.measurePair(pair);
    totalSeconds.set(scenario, (totalSeconds.get(scenario) ?? 0) + seconds);
    return seconds;
  };
  const measureRounds = async (chosen: readonly Scenario[]): Promise<void> => {
    for (const pair of chosen.length > 0 ? pairs : []) {
      for (const scenario of chosen) if (scenario.isWanted()) await measure(scenario, pair);
      await afterRound();
    }
  };
  await measureRounds(scenarios.filter(scenario => scenario.isWanted()));
  for (const scenario of scenarios) {
    if (!totalSeconds.has(scenario) && scenario.isWanted()) await measureRounds([scenario]);
    for (let pair = pairs.length; extraTime !== undefined && scenario.isWanted(); pair++) {
      const missing = Math.min(...scenario.listFigures().map(countPairsToDecide));
      if (missing === Infinity || (missing * totalSeconds.get(scenario)!) / pair > extraTime.seconds) break;
      extraTime.seconds -= await measure(scenario, pair);
      await afterRound();
    }
  }
}

/** Returns the fewest further pairs that could decide a row, or Infinity if more pairs are of no use. */
function countPairsToDecide(figure: Figure): number {
  const { ahead, spread } = compareSides(figure);
  if (ahead !== undefined || Number.isNaN(spread.median)) return Infinity;
  const dissent = countDissent(figure);
  for (let total = figure.pairs.length + 1; total <= MAX_PAIRS; total++) {
    if (countDropped(total) >= dissent) return total - figure.pairs.length;
  }
  return Infinity;
}
