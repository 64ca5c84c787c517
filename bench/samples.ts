/** Measurement helpers shared by several benchmarks. */

export { median } from '../src/cli/bench/numbers.js';

/** Returns the duration of `work` in milliseconds. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}
