/** Durations in Go's syntax. */

/** Go accepts both the micro sign and the Greek letter. */
const UNIT_MS = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1, us: 1e-3, µs: 1e-3, μs: 1e-3, ns: 1e-6 } as const;
/** Go counts nanoseconds in 64 bits. */
const MAX_DURATION_MS = 2 ** 63 / 1e6;

/** Parses `100ms`, `1m30s` or `-1.5h` into milliseconds; 0 needs no unit. Returns undefined for any other text. */
export function parseDurationMs(text: string): number | undefined {
  const unsigned = text.replace(/^[+-]/, '');
  if (unsigned === '0') return 0;
  const parts = [...unsigned.matchAll(/(\d+(?:\.\d*)?|\.\d+)(ms|us|µs|μs|ns|h|m|s)/gy)];
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== unsigned) return undefined;
  const ms = parts.reduce((sum, [, number, unit]) => sum + Number(number) * UNIT_MS[unit as keyof typeof UNIT_MS], 0);
  if (ms > MAX_DURATION_MS) return undefined;
  return text.startsWith('-') && ms > 0 ? -ms : ms;
}

/** Formats a duration in the largest unit that divides it: `2h`, `90s`, `100ms`. */
export function formatDuration(durationMs: number): string {
  if (durationMs === 0) return '0s';
  const unit = (['h', 'm', 's'] as const).find(each => durationMs % UNIT_MS[each] === 0) ?? 'ms';
  return `${durationMs / UNIT_MS[unit]}${unit}`;
}
