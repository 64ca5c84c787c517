/**
 * Controls the size of randomized tests: few seeds in `npm test`, and many in `npm run test:all`, which reruns the
 * files whose names begin with `random` or `etcdctl`.
 *
 *   SEEDS=17 node --test dist/test/…        one seed, as reported by a failure
 *   SEEDS=1000-1999 node --test dist/test/… a range other than the default
 *   SEEDS=many node --test dist/test/…      as `npm run test:all` does
 */
import { randomInt } from 'node:crypto';
import type { TestContext } from 'node:test';

const wanted = process.env.SEEDS ?? '';
const [, from, to = from] = /^(\d+)(?:-(\d+))?$/.exec(wanted) ?? [];
if (from === undefined && !['', 'many'].includes(wanted))
  throw new Error(`SEEDS must be many, a number or a range such as 1-99, got ${wanted}`);

/** True in `npm run test:all`, which uses more seeds and adds etcd 3.4. */
export const isThorough = wanted === 'many';

/** The first number in `npm test`, the second in `npm run test:all`. */
export function fewOrMany(few: number, many: number): number {
  return isThorough ? many : few;
}

/** Returns the seeds in SEEDS, or else the seeds from 1 to `fewOrMany(few, many)`. */
export function seeds(few: number, many: number): readonly number[] {
  const first = Number(from ?? 1);
  const count = from === undefined ? fewOrMany(few, many) : Number(to) - first + 1;
  return Array.from({ length: count }, (_, i) => first + i);
}

/** Returns the seed in SEEDS, or else a random one, and prints it as a test diagnostic. */
export function newSeed(t: TestContext): number {
  const seed = from === undefined ? randomInt(2 ** 31) : Number(from);
  t.diagnostic(`SEEDS=${seed}`);
  return seed;
}
