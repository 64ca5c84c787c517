/** The charts of the Metrics view, with their series. */

import { plural } from '../../base/prose.js';
import type { ClusterState, MemberSample, MethodSample, MetricsSample, WriteSample } from '../../lab/responses.js';
import { formatQuotaUsage, formatSize, measureQuotaUsage } from '../../lab/space.js';
import { formatCount, formatMs } from '../format/numbers.js';
import { describeFailures, rankMethods, sum } from '../format/traffic.js';
import type { Chart, Series } from './plot.js';

/** Further methods share the palette's last color. */
const METHODS_MAX = 6;
/** Below this share, a line at the quota would flatten the sizes. */
const QUOTA_LINE_PERCENT_MIN = 10;

const formatRate = (value: number): string => formatCount(value < 10 ? Math.round(value * 10) / 10 : Math.round(value));

function createSeries<Sample extends { readonly at: number }>(
  label: string,
  samples: readonly Sample[],
  read: (sample: Sample) => number | null,
): Series {
  return { label, points: samples.map(sample => [sample.at, read(sample)]) };
}

export function listCharts(
  state: ClusterState,
  writes: readonly WriteSample[],
  metrics: readonly MetricsSample[],
): Chart[] {
  const byMember = (field: Exclude<keyof MemberSample, 'name'>): Series[] =>
    state.members.map(({ name }) =>
      createSeries(name, metrics, ({ members }) => members.find(member => member.name === name)?.[field] ?? null),
    );
  const single = (label: string, field: Exclude<keyof MetricsSample, 'methods' | 'members' | 'marks'>): Series[] => [
    createSeries(label, metrics, sample => sample[field]),
  ];
  const latency = { format: formatMs, scale: 'logarithmic' } as const;
  const usage = measureQuotaUsage(state);
  const quota = usage !== undefined && usage.percent >= QUOTA_LINE_PERCENT_MIN ? [usage.quotaBytes] : [];
  const elections = sum(metrics.map(sample => sample.elections));
  const term = Math.max(...state.members.map(member => member.term));
  return [
    {
      title: 'Writes',
      note: 'requests that write, per second',
      series: [createSeries('writes', writes, ({ rate }) => rate)],
      format: formatCount,
      isWide: true,
    },
    ...listRequestCharts(metrics),
    {
      title: 'Write latency',
      note: 'within a member',
      series: [createSeries('p50', writes, ({ p50Ms }) => p50Ms), createSeries('p99', writes, ({ p99Ms }) => p99Ms)],
      empty: 'No write has completed',
      ...latency,
    },
    {
      title: 'Failed comparisons',
      note: 'transactions per second',
      series: single('transactions', 'failedComparisons'),
      format: formatRate,
    },
    {
      title: 'Fsync time',
      note: 'p99 of the WAL',
      series: byMember('fsyncP99Ms'),
      empty: 'Nothing was written, or fsync is off',
      ...latency,
    },
    { title: 'Member lag', note: 'committed entries not applied', series: byMember('lag'), format: formatCount },
    {
      title: 'Elections',
      note: `${plural(elections, 'new term')}, now term ${term}`,
      series: single('new terms', 'elections'),
      format: formatCount,
    },
    { title: 'Watchers', note: 'on all members', series: single('watchers', 'watchers'), format: formatCount },
    { title: 'Leases', note: '', series: single('leases', 'leases'), format: formatCount },
    { title: 'Keys', note: '', series: single('keys', 'keys'), format: formatCount },
    {
      title: 'Store size',
      note: state.quotaBytes === null ? 'no quota' : usage === undefined ? '' : `quota: ${formatQuotaUsage(usage)}`,
      series: [
        ...byMember('sizeBytes'),
        ...quota.map(bytes => ({ ...createSeries('quota', metrics, () => bytes), color: 'limit' as const })),
      ],
      format: formatSize,
      scale: 'bytes',
    },
    {
      title: 'CPU',
      note: '100% is one core',
      series: single('process', 'cpuPercent'),
      format: value => `${formatRate(value)}%`,
    },
    {
      title: 'Memory',
      note: 'resident',
      series: single('process', 'residentBytes'),
      format: formatSize,
      scale: 'bytes',
    },
  ];
}

/** A method has the same color in all three charts. */
function listRequestCharts(metrics: readonly MetricsSample[]): Chart[] {
  const ranked = rankMethods(metrics);
  const groups = [
    ...ranked
      .slice(0, METHODS_MAX)
      .sort()
      .map(name => ({ label: name, names: [name] })),
    { label: 'others', names: ranked.slice(METHODS_MAX) },
  ];
  const byMethod = (read: (samples: readonly MethodSample[]) => number | null): Series[] =>
    groups
      .map(({ label, names }, color) => ({
        ...createSeries(label, metrics, ({ methods }) => read(methods.filter(({ method }) => names.includes(method)))),
        color,
      }))
      .filter(({ points }) => points.some(([, value]) => value !== null && value > 0));
  return [
    {
      title: 'Requests',
      note: 'started per second',
      series: byMethod(samples => sum(samples.map(({ rate }) => rate))),
      format: formatRate,
      empty: 'No request has started',
    },
    {
      title: 'Failures',
      note: describeFailures(metrics) || 'per second',
      series: byMethod(samples => sum(samples.map(({ failureRate }) => failureRate))),
      format: formatRate,
      empty: 'No request has failed',
    },
    {
      title: 'Request latency',
      note: 'p99 at the endpoint',
      series: byMethod(samples => Math.max(0, ...samples.map(({ p99Ms }) => p99Ms ?? 0)) || null),
      format: formatMs,
      scale: 'logarithmic',
      empty: 'No request has finished',
    },
  ];
}
