/** Draws one side of a run over time: the role of each member, the throughput with errors and gaps, and the latency. */
import type { Outcome } from '../measure.js';
import type { MemberHistory, MemberState } from '../monitor.js';
import { count } from '../numbers.js';
import { describeSide, listOutcomes, type Report } from './report.js';
import {
  area,
  type Box,
  type Chart,
  Color,
  createYAxis,
  fits,
  formatTick,
  line,
  type Point,
  polyline,
  rect,
  roundSteps,
  text,
  tooltip,
  WIDTH,
} from './svg.js';

const LEFT = 70;
const PLOT_WIDTH = WIDTH - LEFT - 24;
const LANE_HEIGHT = 22;
/** The space for the labels of the phases, which have up to two lines. */
const LANES_TOP = 38;
const LABEL_PADDING = 4;
/** Longer runs are drawn with wider intervals. */
const MAX_POINTS = 400;
const STATE_COLORS: Readonly<Record<MemberState, string>> = {
  leader: Color.good,
  follower: Color.neutral,
  'no leader': Color.second,
  'no response': Color.bad,
};

interface Sample {
  readonly atMs: number;
  readonly perSecond: number;
  readonly failedPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

type Scale = (value: number) => number;

export function drawTimeline(report: Report, side: number, unit: string): Chart {
  const outcomes = listOutcomes(report, side);
  const { history = [], name = '' } = report.clusters[side] ?? {};
  const originMs = listOutcomes(report)[0]?.fromMs ?? 0;
  const spanMs = Math.max(1, ...listOutcomes(report).map(({ fromMs, seconds }) => fromMs + seconds * 1000 - originMs));
  const x: Scale = atMs => LEFT + PLOT_WIDTH * Math.min(1, Math.max(0, (atMs - originMs) / spanMs));
  const series = outcomes.map(outcome => listSamples(outcome, spanMs / MAX_POINTS));
  const rates: Box = { left: LEFT, top: LANES_TOP + 32 + history.length * LANE_HEIGHT, width: PLOT_WIDTH, height: 170 };
  const latencies: Box = { ...rates, top: rates.top + rates.height + 40, height: 100 };
  const bottom = latencies.top + latencies.height;
  const phases = outcomes.map(({ row, fromMs, seconds }) => {
    const left = x(fromMs);
    return { row, box: { left, top: 4, width: x(fromMs + seconds * 1000) - left, height: bottom - 4 } };
  });
  const ticks = roundSteps(spanMs / 1000, 12).filter(seconds => seconds * 1000 <= spanMs);
  return {
    title: `Throughput and latency over time${describeSide(report, name)}`,
    height: bottom + 28,
    elements: [
      ...phases.flatMap(({ row, box }) => drawPhase(row, box)),
      ...history.flatMap((member, lane) => drawMember(member, LANES_TOP + lane * LANE_HEIGHT, x)),
      ...drawLegend(history, rates.top - 8),
      ...drawRates(rates, series, x, unit),
      ...drawGaps(rates, outcomes, x),
      ...drawLatencies(latencies, series, x),
      ...ticks.map(tick => text(x(originMs + tick * 1000), bottom + 18, `${formatTick(tick)} s`, { anchor: 'middle' })),
      // Last, so that no other element takes the pointer.
      ...phases.map(({ row, box }) => tooltip(box, row)),
    ],
  };
}

/** Draws the start of a phase, and those of the last two parts of its name that fit, such as its clients and its size. */
function drawPhase(row: string, { left, top, width, height }: Box): string[] {
  const isShort = (words: string): boolean => fits(words, width - 2 * LABEL_PADDING);
  const lines = isShort(row) ? [row] : row.split(', ').slice(-2);
  return [
    line([left, top], [left, top + height], Color.divider),
    ...lines.flatMap((words, at) =>
      isShort(words) ? text(left + LABEL_PADDING, top + 12 + 14 * at, words, { color: Color.text }) : [],
    ),
  ];
}

/** Merges the intervals of a timeline into samples of at least `minMs`. Latencies are the highest of the intervals. */
function listSamples({ timeline, fromMs, seconds }: Outcome, minMs: number): Sample[] {
  const size = Math.ceil(minMs / timeline.intervalMs);
  // An incomplete last interval would look like a drop in the rate.
  const complete = Math.max(1, Math.floor((seconds * 1000) / timeline.intervalMs));
  const intervals = Math.min(timeline.succeeded.length, complete);
  return Array.from({ length: Math.ceil(intervals / size) }, (_, at) => {
    const [from, to] = [at * size, Math.min(intervals, (at + 1) * size)];
    const toRate = (counts: readonly number[]): number =>
      (counts.slice(from, to).reduce((sum, more) => sum + more, 0) * 1000) / ((to - from) * timeline.intervalMs);
    return {
      atMs: fromMs + ((from + to) / 2) * timeline.intervalMs,
      perSecond: toRate(timeline.succeeded),
      failedPerSecond: toRate(timeline.failed),
      p50Ms: Math.max(...timeline.p50Ms.slice(from, to)),
      p99Ms: Math.max(...timeline.p99Ms.slice(from, to)),
    };
  });
}

function drawMember({ name, changes }: MemberHistory, top: number, x: Scale): string[] {
  const spans = changes.filter(({ state }, at) => state !== changes[at - 1]?.state);
  return [
    text(LEFT - 6, top + 14, name.slice(-9), { anchor: 'end' }),
    ...spans.flatMap(({ atMs, state }, at) => {
      const [left, right] = [x(atMs), x(spans[at + 1]?.atMs ?? Infinity)];
      const label = fits(state, right - left - 8) ? [text(left + 6, top + 14, state, { color: Color.background })] : [];
      return [rect({ left, top, width: right - left, height: LANE_HEIGHT - 3 }, STATE_COLORS[state]), ...label];
    }),
  ];
}

/** Explains the colors of the states that occur, because a short state has no label. */
function drawLegend(history: readonly MemberHistory[], y: number): string[] {
  const states = new Set(history.flatMap(({ changes }) => changes.map(({ state }) => state)));
  return [...states].flatMap((state, at) => {
    const left = LEFT + PLOT_WIDTH - (states.size - at) * 95;
    return [rect({ left, top: y - 9, width: 10, height: 10 }, STATE_COLORS[state]), text(left + 14, y, state)];
  });
}

function drawRates(box: Box, series: readonly Sample[][], x: Scale, unit: string): string[] {
  const values = series.flat().flatMap(({ perSecond, failedPerSecond }) => [perSecond, failedPerSecond]);
  const { y, elements } = createYAxis(box, values, false);
  const failures = series.flat().filter(({ failedPerSecond }) => failedPerSecond > 0);
  const lines = series.flatMap(samples => {
    const points = samples.map(({ atMs, perSecond }): Point => [x(atMs), y(perSecond)]);
    const [first, last] = [points[0], points.at(-1)];
    if (first === undefined || last === undefined) return [];
    return [area([[first[0], y(0)], ...points, [last[0], y(0)]], Color.first), polyline(points, Color.first)];
  });
  const bars = failures.map(({ atMs, failedPerSecond }) => {
    const height = Math.max(4, y(0) - y(failedPerSecond));
    return rect({ left: x(atMs) - 1.5, top: y(0) - height, width: 3, height }, Color.bad);
  });
  return [
    text(box.left + 4, box.top - 8, unit, { color: Color.first, isBold: true }),
    ...(bars.length > 0 ? [text(box.left + 150, box.top - 8, 'errors', { color: Color.bad, isBold: true })] : []),
    ...elements,
    ...lines,
    ...bars,
  ];
}

/** Shades every gap, and labels the longest. */
function drawGaps(box: Box, outcomes: readonly Outcome[], x: Scale): string[] {
  const gaps = outcomes
    .flatMap(({ gaps, fromMs }) => gaps.map(({ atMs, durationMs }) => ({ atMs: fromMs + atMs, durationMs })))
    .sort((one, other) => other.durationMs - one.durationMs);
  return gaps.flatMap(({ atMs, durationMs }, at) => {
    const [left, right] = [x(atMs), x(atMs + durationMs)];
    const shade = rect({ ...box, left, width: right - left }, Color.bad, 0.12);
    if (at > 0) return [shade];
    const middle = Math.min(Math.max((left + right) / 2, LEFT + 50), WIDTH - 50);
    return [shade, text(middle, box.top + 14, `gap: ${count(durationMs)} ms`, { color: Color.bad, anchor: 'middle' })];
  });
}

function drawLatencies(box: Box, series: readonly Sample[][], x: Scale): string[] {
  const values = series.flat().flatMap(({ p50Ms, p99Ms }) => [p50Ms, p99Ms]);
  const { y, elements } = createYAxis(box, values, true);
  const draw = (statistic: 'p50Ms' | 'p99Ms', color: string): string[] =>
    series.flatMap(samples => {
      const segments: Point[][] = [];
      for (const [at, sample] of samples.entries()) {
        if (sample.perSecond === 0) continue;
        // The line is interrupted where no request succeeded in three samples.
        if (samples.slice(Math.max(0, at - 3), at).every(({ perSecond }) => perSecond === 0)) segments.push([]);
        segments.at(-1)?.push([x(sample.atMs), y(sample[statistic])]);
      }
      return segments.map(points => polyline(points, color));
    });
  return [
    text(box.left + 4, box.top - 8, 'latency, ms', { isBold: true }),
    text(box.left + 100, box.top - 8, 'p50', { color: Color.first, isBold: true }),
    text(box.left + 135, box.top - 8, 'p99', { color: Color.second, isBold: true }),
    ...elements,
    ...draw('p99Ms', Color.second),
    ...draw('p50Ms', Color.first),
  ];
}
