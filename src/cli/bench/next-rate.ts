/**
 * Chooses the rates of `--rate max`. Pure.
 *
 *     multiply or divide by 4, until one rate has passed and a higher one has missed ──> bisect, until they are 5% apart
 *
 * Noise, such as a stall of the machine, can make a trial miss, but cannot make it pass. So one pass decides a rate, and
 * the rate that bounds the search must miss twice. Its second trial waits for a pass at a lower rate, because two trials
 * in a row could meet the same stall.
 */

export interface RateResult {
  readonly rate: number;
  readonly isPassed: boolean;
}

/** A factor of 2 would save one trial of the bisection, and need twice as many before it. */
const STEP_FACTOR = 4;
const PRECISION = 0.05;

/** Returns the rate of the next trial, or undefined if the search is complete. */
export function chooseNextRate(results: readonly RateResult[], firstRate: number): number | undefined {
  const last = results.at(-1);
  if (last === undefined) return roundRate(firstRate);
  const { passed, missed } = findBounds(results);
  if (missed === Infinity) return roundRate(passed * STEP_FACTOR);
  const between = roundRate(passed === 0 ? missed / STEP_FACTOR : Math.sqrt(passed * missed));
  const isNarrow = missed <= passed * (1 + PRECISION) || between === passed || between === missed;
  const hasMissedTwice = results.filter(({ rate }) => rate === missed).length > 1;
  if (!hasMissedTwice && (isNarrow || last.isPassed)) return missed;
  return isNarrow ? undefined : between;
}

/** Returns the highest rate that has passed, or 0, and the lowest rate above it that has missed, or Infinity. */
export function findBounds(results: readonly RateResult[]): { passed: number; missed: number } {
  const passed = Math.max(0, ...results.filter(({ isPassed }) => isPassed).map(({ rate }) => rate));
  return { passed, missed: Math.min(...results.map(({ rate }) => rate).filter(rate => rate > passed)) };
}

/** Returns a positive integer with at most three significant digits. */
function roundRate(rate: number): number {
  return Math.max(1, Math.round(Number(rate.toPrecision(3))));
}
