/**
 * Renders a report as charts of throughput and latency by number of clients, with one line per target.
 *
 * The SVG has no scripts or embedded fonts. The client and latency axes are logarithmic; p50 is solid and p99 is
 * dashed.
 */
import type { BenchReport } from './report.js';

const WIDTH = 900;
const HEIGHT = 420;
const PLOT = { top: 70, bottom: 350, leftWidth: 330 } as const;
const LEFT_EDGES = [80, 530] as const;
const COLORS = ['#2563eb', '#d97706'] as const;

interface Line {
  readonly color: string;
  readonly isDashed: boolean;
  readonly points: readonly (readonly [clients: number, value: number])[];
}

/** Returns the charts as an SVG document. */
export function drawChart({ plan, targets, outcomes, cpus, node, kvorum }: BenchReport): string {
  const of = (at: number, isDashed: boolean, value: (outcome: (typeof outcomes)[number]) => number): Line => ({
    color: COLORS[at] as string,
    isDashed,
    points: outcomes.filter(({ target }) => target === targets[at]?.name).map(one => [one.clients, value(one)]),
  });
  const throughput = targets.map((_, at) => of(at, false, ({ perSecond }) => perSecond));
  const latency = targets.flatMap((_, at) => [
    of(at, false, ({ latencyMs }) => latencyMs.p50),
    of(at, true, ({ latencyMs }) => latencyMs.p99),
  ]);
  const unit = plan.operation.startsWith('watch') ? 'events per second' : 'calls per second';
  const legend = targets.map(({ name }, at) =>
    text(80 + at * 260, 46, name, { color: COLORS[at] as string, isBold: true }),
  );
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="12">`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#ffffff"/>`,
    text(80, 26, `kvorum bench ${plan.operation}`, { isBold: true }),
    ...legend,
    ...chart(LEFT_EDGES[0], unit, throughput, false),
    ...chart(LEFT_EDGES[1], 'latency, ms: p50 (line), p99 (dashed)', latency, true),
    text(80, HEIGHT - 14, `kvorum ${kvorum}, Node ${node}, ${cpus} CPUs, ${plan.valueBytes}-byte values`, {
      color: '#6b7280',
    }),
    '</svg>',
    '',
  ].join('\n');
}

function chart(left: number, title: string, lines: readonly Line[], isLogarithmic: boolean): string[] {
  const clients = [...new Set(lines.flatMap(({ points }) => points.map(([x]) => x)))].sort((a, b) => a - b);
  const values = lines.flatMap(({ points }) => points.map(([, y]) => y)).filter(value => value > 0);
  const ticks = isLogarithmic ? powersAround(values) : roundSteps(Math.max(...values, 1));
  const [low, high] = [ticks[0] as number, ticks.at(-1) as number];
  const scale = (value: number): number => (isLogarithmic ? Math.log10(Math.max(value, low)) : value);
  const y = (value: number): number =>
    PLOT.bottom - ((scale(value) - scale(low)) / (scale(high) - scale(low) || 1)) * (PLOT.bottom - PLOT.top);
  const [first, last] = [Math.log10(clients[0] ?? 1), Math.log10(clients.at(-1) ?? 1)];
  const x = (count: number): number =>
    last === first ? left + PLOT.leftWidth / 2 : left + ((Math.log10(count) - first) / (last - first)) * PLOT.leftWidth;
  return [
    text(left, PLOT.top - 8, title, { color: '#374151' }),
    ...ticks.map(tick => `<path d="M${left} ${y(tick)}h${PLOT.leftWidth}" stroke="#e5e7eb"/>`),
    ...ticks.map(tick => text(left - 6, y(tick) + 4, formatTick(tick), { color: '#6b7280', anchor: 'end' })),
    ...clients.map(count =>
      text(x(count), PLOT.bottom + 18, formatTick(count), { color: '#6b7280', anchor: 'middle' }),
    ),
    text(left + PLOT.leftWidth / 2, PLOT.bottom + 36, 'clients', { color: '#6b7280', anchor: 'middle' }),
    ...lines.flatMap(({ color, isDashed, points }) => [
      `<polyline fill="none" stroke="${color}" stroke-width="2"${isDashed ? ' stroke-dasharray="5 4"' : ''} ` +
        `points="${points.map(([count, value]) => `${x(count).toFixed(1)},${y(value).toFixed(1)}`).join(' ')}"/>`,
      ...points.map(
        ([count, value]) => `<circle cx="${x(count).toFixed(1)}" cy="${y(value).toFixed(1)}" r="3" fill="${color}"/>`,
      ),
    ]),
  ];
}

/** Returns axis ticks from 0 to a round number of at least `max`, in four or five steps. */
function roundSteps(max: number): number[] {
  const power = 10 ** Math.floor(Math.log10(max / 4));
  const step = [1, 2, 2.5, 5, 10].map(factor => factor * power).find(size => size * 5 >= max) as number;
  return Array.from({ length: Math.ceil(max / step) + 1 }, (_, at) => at * step);
}

/** Returns the powers of ten that span all values. */
function powersAround(values: readonly number[]): number[] {
  const low = Math.floor(Math.log10(Math.min(...values, 1)));
  const high = Math.max(low + 1, Math.ceil(Math.log10(Math.max(...values, 1e-3))));
  return Array.from({ length: high - low + 1 }, (_, at) => 10 ** (low + at));
}

function formatTick(value: number): string {
  if (value >= 1e6) return `${value / 1e6}M`;
  return value >= 1e3 ? `${value / 1e3}k` : String(Number(value.toPrecision(3)));
}

interface TextStyle {
  readonly color?: string;
  readonly anchor?: 'middle' | 'end';
  readonly isBold?: boolean;
}

function text(x: number, y: number, words: string, { color = '#111827', anchor, isBold }: TextStyle): string {
  const attributes = `${anchor === undefined ? '' : ` text-anchor="${anchor}"`}${isBold ? ' font-weight="bold"' : ''}`;
  return `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" fill="${color}"${attributes}>${escapeXml(words)}</text>`;
}

function escapeXml(words: string): string {
  return words.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}
