/** Formats numbers, durations and times for display. */

const numberFormat = new Intl.NumberFormat('en-US');

export const formatCount = (value: number | null | undefined): string =>
  value == null ? '–' : numberFormat.format(value);

export function formatMs(value: number | null | undefined): string {
  if (value == null) return '–';
  if (value >= 1000) return `${(value / 1000).toFixed(1)} s`;
  if (value < 0.095) return `${Math.round(value * 1000)} µs`;
  return `${value < 9.95 ? value.toFixed(1) : Math.round(value)} ms`;
}

/** Formats seconds as `45 s`, `1 min 30 s` or `2 h`. */
export function formatDuration(seconds: number): string {
  const whole = Math.max(0, Math.round(seconds));
  if (whole < 60) return `${whole} s`;
  const [size, unit, rest] = whole < 3600 ? [60, 'min', 's'] : [3600, 'h', 'min'];
  const left = Math.floor((whole % size) / (unit === 'h' ? 60 : 1));
  return `${Math.floor(whole / size)} ${unit}${left > 0 ? ` ${left} ${rest}` : ''}`;
}

const TIME_FIELDS = { hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' } as const;
const secondsFormat = new Intl.DateTimeFormat('en-US', TIME_FIELDS);
const msFormat = new Intl.DateTimeFormat('en-US', { ...TIME_FIELDS, fractionalSecondDigits: 3 });

/** Formats milliseconds since 1970 as the local time of day: `14:03:09` or `14:03:09.120`. */
export const formatTime = (atMs: number, { hasMs = false } = {}): string =>
  (hasMs ? msFormat : secondsFormat).format(atMs);
