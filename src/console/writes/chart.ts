/** Draws the charts: the page's two colors, a label at the end of each line, and actions as annotations. */
import uPlot from 'uplot';
import type { WriteSample } from '../../lab/responses.js';
import { marks, writes } from '../lab/store.js';

export type Series = readonly [read: (sample: WriteSample) => number | null, label: string];

const FONT = '13px Atkinson, system-ui, sans-serif';
const LINE_HEIGHT = 16;
/** Number of rows for annotation labels. An annotation whose label does not fit is drawn as a line only. */
const MARK_ROWS = 3;

const readColor = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue(name).trim();

export function draw(
  element: HTMLElement,
  size: { readonly width: number; readonly height: number },
  series: readonly Series[],
  isLogarithmic: boolean,
  data: uPlot.AlignedData,
): uPlot {
  // Read the colors on every draw, because the color scheme may change.
  const axis: uPlot.Axis = {
    stroke: () => readColor('--faint'),
    font: FONT,
    grid: { stroke: () => readColor('--line'), width: 1 },
    ticks: { show: false },
  };
  const scale: uPlot.Scale = isLogarithmic
    ? { distr: 3, range: (_, min, max) => [10 ** Math.floor(Math.log10(min || 0.1)), (max || 1) * 8] }
    : { range: (_, __, max) => [0, Math.max(1, max * 1.5)] };
  const options: uPlot.Options = {
    ...size,
    legend: { show: false },
    cursor: { show: false },
    scales: { x: { time: false, range: (_, min) => [Math.min(-30, min), 0] }, y: scale },
    axes: [
      {
        ...axis,
        grid: { show: false },
        size: 30,
        incrs: [10, 30, 60],
        values: (_, seconds) => seconds.map(at => (at === 0 ? 'now' : `${-at} s`)),
      },
      { ...axis, size: 56, ...(isLogarithmic ? { filter: decades, grid: { ...axis.grid, filter: decades } } : {}) },
    ],
    padding: [8, 56, 0, 0],
    series: [
      {},
      ...series.map(([, label], at) => ({
        label,
        stroke: () => readColor(at === 0 ? '--accent' : '--foreground'),
        width: 1.5,
        points: { show: false },
      })),
    ],
    hooks: { draw: [drawMarks, plot => drawLabels(plot, series)] },
  };
  return new uPlot(options, data, element);
}

const decades = (_: uPlot, splits: number[]): (number | null)[] =>
  splits.map(at => (Number.isInteger(Math.round(Math.log10(at) * 1e6) / 1e6) ? at : null));

/** Draws the actions and leader changes at the time when they occurred. */
function drawMarks(plot: uPlot): void {
  const { ctx, bbox } = plot;
  const ratio = devicePixelRatio;
  const now = writes.value.at(-1)?.at ?? 0;
  const [foreground, background, line] = [readColor('--foreground'), readColor('--background'), readColor('--faint')];
  ctx.save();
  ctx.textAlign = 'left';
  ctx.textBaseline = 'alphabetic';
  ctx.font = FONT.replace('13', `${13 * ratio}`);
  const visible = marks.value
    .map(({ at, text }) => ({ x: Math.round(plot.valToPos((at - now) / 1000, 'x', true)), text }))
    .filter(({ x }) => x >= bbox.left && x <= bbox.left + bbox.width);
  ctx.fillStyle = line;
  for (const { x } of visible) ctx.fillRect(x, bbox.top, ratio, bbox.height);
  // Draw the labels over the lines, on an opaque background.
  const free = new Array<number>(MARK_ROWS).fill(0);
  for (const { x, text } of visible) {
    const width = ctx.measureText(text).width;
    const from = Math.min(x + 4 * ratio, bbox.left + bbox.width + 50 * ratio - width);
    const row = free.findIndex(edge => edge <= from);
    if (row === -1) continue;
    free[row] = from + width + 10 * ratio;
    const top = bbox.top + row * LINE_HEIGHT * ratio;
    ctx.fillStyle = background;
    ctx.fillRect(from - 2 * ratio, top, width + 4 * ratio, LINE_HEIGHT * ratio);
    ctx.fillStyle = foreground;
    ctx.fillText(text, from, top + 12 * ratio);
  }
  ctx.restore();
}

/** Labels each line at its end, so that no color legend is needed. */
function drawLabels({ ctx, data, valToPos, bbox }: uPlot, series: readonly Series[]): void {
  const ratio = devicePixelRatio;
  ctx.save();
  ctx.textAlign = 'left';
  ctx.textBaseline = 'middle';
  ctx.font = FONT.replace('13', `${13 * ratio}`);
  let lowest = Number.POSITIVE_INFINITY;
  series.forEach(([, label], at) => {
    const last = (data[at + 1] as (number | null)[]).findLast(value => value !== null);
    if (last == null) return;
    // Later series have higher values: p99 is above p50.
    const y = Math.min(valToPos(last, 'y', true), lowest - LINE_HEIGHT * ratio);
    lowest = y;
    ctx.fillStyle = readColor(at === 0 ? '--accent' : '--foreground');
    ctx.fillText(label, bbox.left + bbox.width + 8 * ratio, y);
  });
  ctx.restore();
}
