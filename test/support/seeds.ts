/**
 * The seeds of randomized tests. They are fixed, so a commit's result is repeatable; only `npm run soak` draws new ones.
 *
 *   SEEDS unset      a few seeds from 1, as in the quick and system tiers
 *   SEEDS=many       the integration tier: many seeds, without those few
 *   SEEDS=17         one seed, as reported by a failure
 *   SEEDS=1000-1999  a range
 *   SEEDS=1000-      as many seeds as `many`, from 1000, as in `npm run soak`
 */
import type { TestContext } from 'node:test';
import { isInNpmOnlyFile } from './tier.js';

const wanted = process.env.SEEDS ?? '';
const [, from, to = from] = /^(\d+)(?:-(\d*))?$/.exec(wanted) ?? [];
if (from === undefined && !['', 'many'].includes(wanted))
  throw new Error(`SEEDS must be many, a number or a range such as 1-99 or 100-, got ${wanted}`);

/** True in the integration tier and in the soak, which use more seeds. */
export const isThorough = wanted === 'many' || to === '';

/** Whether the seeds are the fixed ones of the integration tier. */
export const hasCiSeeds = wanted === 'many';

/** Whether SEEDS names one seed or a closed range, as in the rerun of a failure. */
export const hasExplicitSeeds = from !== undefined && to !== '';

/** Returns `many` in the integration tier and in the soak, and `few` otherwise. */
export function fewOrMany(few: number, many: number): number {
  return isThorough ? many : few;
}

/** Returns the seeds of a test: from 1 to `few` and then up to `many`, unless SEEDS names others. */
export function seeds(few: number, many: number): readonly number[] {
  if (from !== undefined) return range(Number(from), to === '' ? Number(from) + many - 1 : Number(to));
  return range(isThorough && isInNpmOnlyFile ? few + 1 : 1, fewOrMany(few, many));
}

/** Returns the seed of a test that has only one, and prints it as a test diagnostic. */
export function singleSeed(t: TestContext): number {
  const seed = Number(from ?? fewOrMany(1, 2));
  t.diagnostic(`SEEDS=${seed}`);
  return seed;
}

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}
