/** Sizes and durations as etcd and etcdctl print them, and booleans as they read them. */

const TRUE = /^(1|t|T|true|TRUE|True)$/;
const FALSE = /^(0|f|F|false|FALSE|False)$/;

/** Parses a boolean as Go's strconv does. Returns undefined for any other text. */
export function parseGoBoolean(text: string): boolean | undefined {
  return FALSE.test(text) ? false : TRUE.test(text) || undefined;
}

/** Formats a size as etcdctl does: `3.6 MB`. */
export function humanSize(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB', 'EB'];
  const exponent = Math.min(Math.floor(Math.log10(bytes) / 3), units.length - 1);
  const scaled = Math.floor((bytes / 1000 ** exponent) * 10 + 0.5) / 10;
  return `${scaled < 10 ? scaled.toFixed(1) : roundHalfToEven(scaled)} ${units[exponent]}`;
}

/** Rounds as Go's `%.0f` does. `toFixed` would round halves up. */
function roundHalfToEven(value: number): number {
  const floor = Math.floor(value);
  return value - floor === 0.5 && floor % 2 === 0 ? floor : Math.round(value);
}

/** Formats a duration as Go does, rounded to milliseconds: `12ms`, `1.5s`, `1h0m0s`. */
export function formatGoDuration(durationMs: number): string {
  const ms = Math.round(durationMs);
  if (ms > 0 && ms < 1_000) return `${ms}ms`;
  const hours = ms < 3_600_000 ? '' : `${Math.floor(ms / 3_600_000)}h`;
  const minutes = ms < 60_000 ? '' : `${Math.floor(ms / 60_000) % 60}m`;
  return `${hours}${minutes}${(ms % 60_000) / 1_000}s`;
}

/**
 * Draws a table as etcdctl does, with centered headers and right-aligned cells, but always with ASCII borders. Cells other
 * than ASCII need `measureWidth`, which is a parameter so that a cluster's start does not load it.
 */
export function formatGoTable(
  heads: readonly string[],
  rows: readonly (readonly string[])[],
  measureWidth = (text: string): number => text.length,
): string {
  const widths = heads.map((head, at) => Math.max(head.length, ...rows.map(row => measureWidth(row[at]!))));
  const rule = `+${widths.map(width => '-'.repeat(width + 2)).join('+')}+`;
  const formatRow = (cells: readonly string[]) =>
    `| ${cells.map((cell, at) => ' '.repeat(widths[at]! - measureWidth(cell)) + cell).join(' | ')} |`;
  const centered = heads.map((head, at) => head + ' '.repeat(Math.ceil((widths[at]! - head.length) / 2)));
  return [rule, formatRow(centered), rule, ...rows.map(formatRow), rule, ''].join('\n');
}
