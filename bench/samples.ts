/** Measurement helpers shared by several benchmarks. */
import { median } from '../src/cli/bench/numbers.js';
import { formatMarkdownTable } from '../src/cli/bench/report/text.js';

export { median };

/** Returns the duration of `work` in milliseconds. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}

/** Formats the median and the range, like `5.4 ms (5.0–6.0)`. */
export function formatSamples(samples: readonly number[], format: (value: number) => string): string {
  const toDigits = (value: number): string => format(value).replace(/\D+$/, '');
  return `${format(median(samples))} (${toDigits(Math.min(...samples))}–${toDigits(Math.max(...samples))})`;
}

/** Prints a Markdown table. `npm run measure` copies the tables of its programs to the manual. */
export function printTable(head: readonly string[], rows: readonly (readonly string[])[]): void {
  console.log(`${formatMarkdownTable({ head, rows }).join('\n')}\n`);
}
