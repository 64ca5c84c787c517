/** The elements and axes of the charts. A chart is an SVG without scripts or embedded fonts. */
import { escapeHtml } from '../../../host/endpoint/browser-page.js';

export const WIDTH = 900;
/** The colors of an SVG file. In the HTML report, a style sheet replaces each with one of the console. */
export const Color = {
  background: '#ffffff',
  text: '#111827',
  muted: '#4b5563',
  grid: '#e5e7eb',
  divider: '#d1d5db',
  neutral: '#64748b',
  first: '#2563eb',
  second: '#b45309',
  good: '#15803d',
  bad: '#b91c1c',
} as const;
export const SIDE_COLORS = [Color.first, Color.second] as const;

export interface Chart {
  readonly title: string;
  readonly height: number;
  readonly elements: readonly string[];
}

export interface Box {
  readonly left: number;
  readonly top: number;
  readonly width: number;
  readonly height: number;
}

export type Point = readonly [x: number, y: number];

interface TextStyle {
  readonly color?: string;
  readonly anchor?: 'middle' | 'end';
  readonly isBold?: boolean;
}

/** Returns the SVG element of a chart. */
export function drawChart({ title, height, elements }: Chart): string {
  const attributes = `viewBox="0 0 ${WIDTH} ${height}" font-family="sans-serif" font-size="12"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${attributes} role="img" aria-label="${escapeHtml(title)}">`,
    `<rect width="${WIDTH}" height="${height}" fill="${Color.background}"/>`,
    ...elements,
    '</svg>\n',
  ].join('\n');
}

export function text(
  x: number,
  y: number,
  words: string,
  { color = Color.muted, anchor, isBold }: TextStyle = {},
): string {
  const attributes = `${anchor === undefined ? '' : ` text-anchor="${anchor}"`}${isBold ? ' font-weight="bold"' : ''}`;
  return `<text x="${x.toFixed(1)}" y="${y.toFixed(1)}" fill="${color}"${attributes}>${escapeHtml(words)}</text>`;
}

/** Returns true if `words` fit into `width`, by an estimate of the font's width. */
export function fits(words: string, width: number): boolean {
  return words.length * 6.6 <= width;
}

export function rect({ left, top, width, height }: Box, color: string, opacity = 1): string {
  const [x, y, w, h] = [left, top, width, height].map(value => value.toFixed(1));
  return `<rect x="${x}" y="${y}" width="${w}" height="${h}" fill="${color}" fill-opacity="${opacity}"/>`;
}

/** Returns an invisible area with a tooltip. */
export function tooltip(box: Box, words: string): string {
  return rect(box, Color.background, 0).replace(/\/>$/, () => `><title>${escapeHtml(words)}</title></rect>`);
}

export function line(from: Point, to: Point, color: string): string {
  return `<path d="M${formatPoints([from])}L${formatPoints([to])}" stroke="${color}"/>`;
}

export function polyline(points: readonly Point[], color: string, isDashed = false): string {
  const style = `fill="none" stroke="${color}" stroke-width="1.5"${isDashed ? ' stroke-dasharray="5 4"' : ''}`;
  return `<polyline ${style} stroke-linejoin="round" points="${formatPoints(points)}"/>`;
}

export function area(points: readonly Point[], color: string): string {
  return `<polygon fill="${color}" fill-opacity="0.15" points="${formatPoints(points)}"/>`;
}

export function dot([x, y]: Point, color: string): string {
  return `<circle cx="${x.toFixed(1)}" cy="${y.toFixed(1)}" r="3" fill="${color}"/>`;
}

/** Returns the grid lines and labels of a vertical axis that spans `values`, and the position of a value on it. */
export function createYAxis(box: Box, values: readonly number[], isLogarithmic: boolean) {
  const positive = values.filter(value => value > 0);
  const highest = positive.reduce((max, value) => Math.max(max, value), 1);
  const lowest = positive.reduce((min, value) => Math.min(min, value), 1);
  const ticks = isLogarithmic ? powersAround(lowest, highest) : roundSteps(highest, 5);
  const [low, high] = [ticks[0] as number, ticks.at(-1) as number];
  const scale = (value: number): number => (isLogarithmic ? Math.log10(Math.max(value, low)) : value);
  const y = (value: number): number =>
    box.top + box.height * (1 - (scale(value) - scale(low)) / (scale(high) - scale(low)));
  const elements = ticks.flatMap(tick => [
    line([box.left, y(tick)], [box.left + box.width, y(tick)], Color.grid),
    text(box.left - 6, y(tick) + 4, formatTick(tick), { anchor: 'end' }),
  ]);
  return { y, elements };
}

/** Returns axis ticks from 0 to a round number of at least `max`, in at most `steps` steps. */
export function roundSteps(max: number, steps: number): number[] {
  const power = 10 ** Math.floor(Math.log10(max / steps));
  const step = [1, 2, 2.5, 5, 10].map(factor => factor * power).find(size => size * steps >= max) ?? 10 * power;
  return Array.from({ length: Math.ceil(max / step) + 1 }, (_, at) => at * step);
}

export function formatTick(value: number): string {
  if (value >= 1e6) return `${value / 1e6}M`;
  return value >= 1e3 ? `${value / 1e3}k` : String(Number(value.toPrecision(3)));
}

function powersAround(lowest: number, highest: number): number[] {
  const low = Math.floor(Math.log10(lowest));
  const high = Math.max(low + 1, Math.ceil(Math.log10(highest)));
  return Array.from({ length: high - low + 1 }, (_, at) => 10 ** (low + at));
}

function formatPoints(points: readonly Point[]): string {
  return points.map(([x, y]) => `${x.toFixed(1)},${y.toFixed(1)}`).join(' ');
}
