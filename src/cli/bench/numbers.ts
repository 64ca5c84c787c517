/** Number formatting and statistics for the benchmarks. */

/** Formats a count like `38,411`, with one decimal below 10. */
export function count(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: value < 10 ? 1 : 0 });
}

/** Formats a duration like `2.11 ms`, with about three significant digits. */
export function milliseconds(value: number): string {
  return `${value >= 100 ? value.toFixed(0) : value >= 10 ? value.toFixed(1) : value.toFixed(2)} ms`;
}

/** Returns the median, which is the mean of the middle two for an even count, or NaN for no values. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((left, right) => left - right);
  return ((sorted[(values.length - 1) >> 1] ?? Number.NaN) + (sorted[values.length >> 1] ?? Number.NaN)) / 2;
}

/** Formats a CPU quota, such as `0.5 CPUs`. */
export function formatCpus(cpus: number): string {
  return `${Number(cpus.toFixed(3))} ${cpus === 1 ? 'CPU' : 'CPUs'}`;
}

/** Formats a fraction like `85%`. Measured fractions can exceed 1 slightly. */
export function percent(fraction: number): string {
  return `${Math.min(100, Math.round(100 * fraction))}%`;
}

/** Formats the ISO time of a report like `2027-01-03 12:23 UTC`. */
export function formatTime(at: string): string {
  return `${at.slice(0, 16).replace('T', ' ')} UTC`;
}
