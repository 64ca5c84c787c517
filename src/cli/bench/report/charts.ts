/** Chooses and draws the charts of a report. */

import { plural } from '../../../base/prose.js';
import { OPTIONS } from '../../../host/config/schema.js';
import { compareSides, ratioOf } from '../figures.js';
import type { Outcome } from '../measure.js';
import { spreadOf } from '../method.js';
import { count } from '../numbers.js';
import { describeSize } from '../programs.js';
import { type BenchReport, describeSide, type MatrixReport, type Report } from './report.js';
import type { Summary } from './summary.js';
import {
  type Box,
  type Chart,
  Color,
  createYAxis,
  dot,
  drawChart,
  formatTick,
  line,
  type Point,
  polyline,
  rect,
  roundSteps,
  SIDE_COLORS,
  text,
  WIDTH,
} from './svg.js';
import { describeUnit, formatSpread } from './tables.js';
import { drawTimeline } from './timeline-chart.js';
import { describeOffered } from './verdicts.js';

/** Returns the charts of a report, the main one first. */
export function listCharts(report: Report, { mode }: Summary): Chart[] {
  if (!('plan' in report)) return [drawRatios(report, mode === 'matrix')];
  const { verdicts, clusters, outcomes } = report;
  const unit = `${describeUnit(report)} per second`;
  const timelines = clusters.map((_, side) => drawTimeline(report, side, unit));
  if (verdicts !== undefined) {
    return [...timelines, ...verdicts.map(each => drawHistogram(report, each.offered, describeOffered(each)))];
  }
  const histograms = outcomes.map(outcome =>
    drawHistogram(report, outcome, `with ${plural(outcome.clients, 'client')}`),
  );
  return [...listOverviews(report, unit), ...timelines, ...histograms];
}

function listOverviews(report: BenchReport, unit: string): Chart[] {
  const { plan, clusters, outcomes } = report;
  if (plan.clients.length > 1) {
    return plan.valueSizes.map(size => {
      const own = outcomes.filter(({ valueBytes }) => valueBytes === size);
      const title = `number of clients${describeSize(report.plan, size)}`;
      return drawCurves({ ...report, outcomes: own }, unit, {
        title,
        label: 'clients',
        read: ({ clients }) => clients,
      });
    });
  }
  if (plan.valueSizes.length === 1) return clusters.length > 1 ? [drawRatios(report, false)] : [];
  return [drawCurves(report, unit, { title: 'value size', label: 'bytes', read: ({ valueBytes }) => valueBytes })];
}

/** Returns the main chart as an SVG document, with a title and the conditions of the run. */
export function formatSvg(report: Report, summary: Summary): string {
  const { title, height, elements } = listCharts(report, summary)[0] as Chart;
  const values =
    'plan' in report && report.plan.script === undefined
      ? `, ${listChartSizes(report).join('-byte and ')}-byte values`
      : '';
  const members = [...new Set(report.clusters.flatMap(({ members }) => members ?? []))];
  const size = members.every(number => number === OPTIONS.members.default) ? '' : `, members: ${members.join(' and ')}`;
  const fsync = report.clusters.some(cluster => cluster.fsync?.isOn === false) ? ', fsync off' : '';
  const heading = `kvorum bench ${summary.subject}${summary.warning === undefined ? '' : ' (the machine was busy)'}`;
  return drawChart({
    title,
    height: height + 60,
    elements: [
      text(70, 22, heading, { color: Color.text, isBold: true }),
      '<g transform="translate(0 32)">',
      ...elements,
      '</g>',
      text(
        70,
        height + 48,
        `kvorum ${report.kvorum}, Node ${report.node}, ${report.machine.cpus} CPUs${size}${fsync}${values}`,
      ),
    ],
  });
}

/** Returns the value sizes in the main chart. A chart by number of clients has only the first. */
function listChartSizes({ plan, verdicts }: BenchReport): readonly number[] {
  return verdicts === undefined && plan.clients.length > 1 ? plan.valueSizes.slice(0, 1) : plan.valueSizes;
}

/** The setting on the horizontal axis of a chart. */
interface Axis {
  readonly title: string;
  readonly label: string;
  readonly read: (outcome: Outcome) => number;
}

function drawCurves({ outcomes, clusters }: BenchReport, unit: string, axis: Axis): Chart {
  const ticks = [...new Set(outcomes.map(axis.read))].sort((a, b) => a - b);
  const [first, last] = [Math.log10(ticks[0] ?? 1), Math.log10(ticks.at(-1) ?? 1)];
  const panel = (left: number, title: string, values: readonly ((outcome: Outcome) => number)[], isLog: boolean) => {
    const box: Box = { left, top: 50, width: 340, height: 260 };
    const x = (n: number): number =>
      left + box.width * (last === first ? 0.5 : (Math.log10(n) - first) / (last - first));
    const all = values.flatMap(value => outcomes.map(value));
    const { y, elements } = createYAxis(box, all, isLog);
    const lines = SIDE_COLORS.slice(0, clusters.length).flatMap((color, side) =>
      values.flatMap((value, at) => {
        const own = outcomes.filter((_, index) => index % clusters.length === side);
        const points = own
          .map((outcome): Point => [x(axis.read(outcome)), y(value(outcome))])
          .sort(([a], [b]) => a - b);
        return [polyline(points, color, at > 0), ...points.map(point => dot(point, color))];
      }),
    );
    return [
      text(left, box.top - 10, title),
      ...elements,
      ...ticks.map(n => text(x(n), 328, formatTick(n), { anchor: 'middle' })),
      text(left + box.width / 2, 346, axis.label, { anchor: 'middle' }),
      ...lines,
    ];
  };
  return {
    title: `Throughput and latency by ${axis.title}`,
    height: 356,
    elements: [
      ...clusters.map(({ name }, side) =>
        text(70, 10 + side * 14, `● ${name}`, { color: SIDE_COLORS[side]!, isBold: true }),
      ),
      ...panel(70, unit, [({ perSecond }) => perSecond], false),
      ...panel(
        520,
        'latency, ms: p50 (line), p99 (dashed)',
        [one => one.latencyMs.p50, one => one.latencyMs.p99],
        true,
      ),
    ],
  };
}

function drawHistogram(report: BenchReport, { histogram, target, valueBytes }: Outcome, condition: string): Chart {
  const box: Box = { left: 70, top: 24, width: WIDTH - 94, height: 140 };
  const counts = histogram.map(bucket => bucket.count);
  const { y, elements } = createYAxis(box, counts, false);
  const width = box.width / Math.max(histogram.length, 1);
  const bars = histogram.flatMap((bucket, at) => {
    const middle = box.left + (at + 0.5) * width;
    const height = bucket.count === 0 ? 0 : Math.max(1, y(0) - y(bucket.count));
    return [
      rect({ left: middle - width * 0.42, top: y(0) - height, width: width * 0.84, height }, Color.first),
      text(middle, y(0) - height - 5, count(bucket.count), { color: Color.text, anchor: 'middle' }),
      text(middle, y(0) + 18, `≤ ${formatTick(bucket.upToMs)}`, { anchor: 'middle' }),
    ];
  });
  const label = text(WIDTH / 2, y(0) + 36, bars.length === 0 ? 'no request succeeded' : 'latency, ms', {
    anchor: 'middle',
  });
  return {
    title: `Latency ${condition}${describeSize(report.plan, valueBytes)}${describeSide(report, target)}`,
    height: 208,
    elements: [...elements, ...bars, label],
  };
}

/** Returns a row for each figure of a comparison, or else for the throughput of each cell. */
function listRatios({ cells, groups }: Pick<MatrixReport, 'cells' | 'groups'>, namesClients: boolean) {
  if (groups === undefined) {
    return cells.map(({ row, clients, pairs }) => ({
      label: namesClients ? `${row}, ${count(clients)} in flight` : row,
      spread: spreadOf(pairs.map(ratioOf)),
      isUndecided: false,
    }));
  }
  const compared = groups.flatMap(({ figures }) => figures).filter(({ overloaded }) => overloaded === undefined);
  return compared.map(figure => {
    const { ratio, spread, ahead } = compareSides(figure);
    const label = `${figure.row}${figure.unit === '/s' ? '' : ' ↓'}`;
    return { label, spread: { ...spread, median: ratio }, isUndecided: ahead === undefined };
  });
}

/** Draws the median ratio of each cell as a bar, and the range as a line. */
function drawRatios(report: Pick<MatrixReport, 'cells' | 'groups' | 'clusters'>, namesClients: boolean): Chart {
  const rows = listRatios(report, namesClients);
  const legend =
    (rows.some(({ label }) => label.endsWith('↓')) ? '; ↓ lower is better' : '') +
    (rows.some(({ isUndecided }) => isUndecided) ? '; pale bars are undecided' : '');
  const ticks = roundSteps(Math.max(1, ...rows.map(({ spread }) => spread.max).filter(Number.isFinite)), 6);
  const x = (ratio: number): number => 340 + (400 * (Number.isFinite(ratio) ? Math.max(0, ratio) : 0)) / ticks.at(-1)!;
  const bottom = 30 + rows.length * 26;
  const title = `Ratio of ${report.clusters.map(({ name }) => name).join(' to ')}: median and range${legend}`;
  const bars = rows.flatMap(({ label, spread, isUndecided }, at) => {
    const top = 34 + at * 26;
    return [
      text(x(0) - 8, top + 13, label, { color: Color.text, anchor: 'end' }),
      rect({ left: x(0), top, width: x(spread.median) - x(0), height: 18 }, Color.first, isUndecided ? 0.15 : 0.5),
      line([x(spread.min), top + 9], [x(spread.max), top + 9], Color.text),
      text(756, top + 13, formatSpread(spread), { color: Color.text }),
    ];
  });
  const grid = ticks.flatMap(tick => [
    line([x(tick), 26], [x(tick), bottom], Color.grid),
    text(x(tick), bottom + 16, `${formatTick(tick)}x`, { anchor: 'middle' }),
  ]);
  const equal = [line([x(1), 22], [x(1), bottom], Color.second), text(x(1), 16, 'equal', { anchor: 'middle' })];
  return { title, height: bottom + 26, elements: [...grid, ...bars, ...equal] };
}
