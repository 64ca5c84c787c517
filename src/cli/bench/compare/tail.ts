/**
 * Compares latencies at a fixed rate. The latencies of a side that does not sustain the rate measure its backlog, which
 * grows with the duration of the run. They are therefore not compared, and a lower rate is measured too.
 */
import { type Figure, type Reading, toFigures } from '../figures.js';
import type { BenchPlan } from '../flags.js';
import type { Outcome } from '../measure.js';
import { findShortfalls } from '../method.js';
import { count } from '../numbers.js';
import type { MeasuredCell, Program } from '../runner.js';
import { fillCompletely } from './bulk.js';

/** The fractions of the rate that are tried in turn, until both sides sustain one. */
const RATE_FRACTIONS = [1, 0.5, 0.2];
const MAX_IN_FLIGHT = 4_000;

/** `plan` must have a rate. */
export function createTailProgram(plan: BenchPlan): Omit<Program, 'pairs'> {
  const rates = RATE_FRACTIONS.map(fraction => plan.ratePerSecond! * fraction);
  return {
    cells: rates.map(rate => ({
      row: `${count(rate)} puts/s`,
      clients: MAX_IN_FLIGHT,
      plan: { ...plan, ratePerSecond: rate },
    })),
    prepare: target => fillCompletely(plan, target),
    needsNextCell: cell => findOverloadedSides(cell).length > 0,
    toFigures: toTailFigures,
  };
}

/** Returns the sides that missed the rate in at least half of the pairs, which determines their medians. */
function findOverloadedSides({ pairs }: MeasuredCell): number[] {
  // The latency is the result here, not a criterion.
  const isSustained = (outcome: Outcome): boolean =>
    findShortfalls({ rate: outcome.rate!, maxP99Ms: Infinity }, outcome).length === 0;
  return [0, 1].filter(side => pairs.filter(pair => isSustained(pair[side]!)).length <= pairs.length / 2);
}

function toTailFigures(cell: MeasuredCell): Figure[] {
  const { row, pairs } = cell;
  const collect = (read: (outcome: Outcome) => Reading[]): Figure[] => toFigures(pairs.map(pair => pair.map(read)));
  const achieved = collect(({ perSecond }) => [{ row: `achieved rate at ${row}`, unit: '/s', value: perSecond }]);
  const atRate = collect(({ latencyMs, serverMicros }) => [
    { row: `p50 at ${row}`, unit: 'ms', value: latencyMs.p50 },
    { row: `p99 at ${row}`, unit: 'ms', value: latencyMs.p99 },
    { row: `p99.9 at ${row}`, unit: 'ms', value: latencyMs.p999 },
    { row: `CPU time per put at ${row}`, unit: 'µs', value: serverMicros ?? Number.NaN },
  ]);
  const overloaded = findOverloadedSides(cell);
  return [...achieved, ...atRate.map(figure => (overloaded.length > 0 ? { ...figure, overloaded } : figure))];
}
