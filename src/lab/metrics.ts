/** Samples the counters behind /metrics for the console. It has no timer: metrics-history.ts reads it. */
import type { Cluster } from '../host/cluster/cluster.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';
import { CODES_COUNT, fineHandlingSeconds, READ_ONLY_TXN_SLOT } from '../host/grpc/counts.js';
import { realClock } from '../runtime/real-clock.js';
import { Histogram, type HistogramValue, Scalar } from '../transport/metric-cells.js';
import { GrpcCode } from '../wire/errors.js';
import { METHODS, Method, type MethodInfo, MethodKind } from '../wire/methods.js';
import { computeStats, subtractHistogram } from './histogram-windows.js';
import type { MemberSample, MethodSample, MetricsSample } from './responses.js';
import { listMembers, readSizeBytes } from './state.js';

/** Health checks and kvorum's own methods are not requests of an application. */
const APPLICATION_METHODS = METHODS.filter(({ service }) => /^(etcdserverpb|v3lockpb|v3electionpb)\./.test(service));

/** A copy of one member's cumulative counters. */
interface Totals {
  readonly started: Float64Array;
  readonly handled: Float64Array;
  readonly durations: ReadonlyMap<number, HistogramValue>;
  readonly fsyncs: HistogramValue;
  readonly failedComparisons: number;
  /** The member's incarnation. A restart resets the counters of its thread. */
  readonly starts: number;
}

/** The counters of one member at both ends of a sample. A new member has no `before`. */
interface Interval {
  readonly now: Totals;
  readonly before: Totals | undefined;
}

export class MetricsSampler {
  #previous = new Map<MemberSupervisor, Totals>();
  #previousMs = 0;
  #cpuMicros = 0;
  /** The highest term so far. A member that starts reports 0 at first. */
  #term = 0;

  /** Returns the metrics since the previous call. The first call only starts the interval. */
  read(cluster: Pick<Cluster, 'members'>): Omit<MetricsSample, 'marks'> {
    const members = listMembers(cluster);
    const intervals = new Map(
      members.map(member => [member, { now: readTotals(member), before: this.#previous.get(member) }]),
    );
    const { user, system } = process.cpuUsage();
    const nowMs = realClock.nowMs();
    const seconds = Math.max(1, nowMs - this.#previousMs) / 1000;
    const term = Math.max(this.#term, ...readGauge(members, Scalar.raftTerm));
    const committed = Math.max(0, ...readGauge(members, Scalar.proposalsCommitted));
    const running = members.filter(member => member.running);
    // A member has no gauges until its first tick.
    const [mostRecent] = running
      .filter(member => readSizeBytes(member, Scalar.dbSizeBytes) !== null)
      .sort((a, b) => readApplied(b) - readApplied(a));
    const sample = {
      at: realClock.wallMs(),
      methods: APPLICATION_METHODS.flatMap(info => sampleMethod(info, [...intervals.values()], seconds) ?? []),
      members: [...intervals].map(([member, interval]) => sampleMember(member, interval, committed)),
      failedComparisons: round(sum([...intervals.values()].map(countFailedComparisons)) / seconds),
      elections: term - this.#term,
      watchers: sum(readGauge(running, Scalar.watchers)),
      leases: mostRecent?.handle.metrics.get(Scalar.leases) ?? null,
      keys: mostRecent?.handle.metrics.get(Scalar.keys) ?? null,
      cpuPercent: round((user + system - this.#cpuMicros) / 10_000 / seconds),
      residentBytes: readResidentBytes(),
    };
    this.#previous = new Map([...intervals].map(([member, { now }]) => [member, now]));
    this.#previousMs = nowMs;
    this.#cpuMicros = user + system;
    this.#term = term;
    return sample;
  }
}

function readTotals({ grpcCounts, handle }: MemberSupervisor): Totals {
  const durations = [...grpcCounts.durations].map(
    ([slot, { counts, sum }]) => [slot, { bounds: fineHandlingSeconds, counts: [...counts], sum }] as const,
  );
  return {
    started: grpcCounts.started.slice(),
    handled: grpcCounts.handled.slice(),
    durations: new Map(durations),
    fsyncs: handle.metrics.read(Histogram.walFsyncFine),
    failedComparisons: handle.metrics.get(Scalar.failedComparisons),
    starts: handle.starts,
  };
}

/** Returns undefined for a method without any activity. */
function sampleMethod(
  { method: slot, name, kind }: MethodInfo,
  intervals: readonly Interval[],
  seconds: number,
): MethodSample | undefined {
  const totalStarted = sum(intervals.map(({ now }) => now.started[slot] ?? 0));
  if (totalStarted === 0) return undefined;
  const increase = (counter: 'started' | 'handled', at: number): number =>
    sum(intervals.map(({ now, before }) => (now[counter][at] ?? 0) - (before?.[counter][at] ?? 0)));
  const isUnary = kind === MethodKind.Unary;
  const first = slot * CODES_COUNT;
  const failures = Object.entries(GrpcCode)
    .filter(([, code]) => code !== GrpcCode.Ok && (isUnary || code !== GrpcCode.Canceled))
    .map(([codeName, code]) => [codeName, increase('handled', first + code)] as const)
    .filter(([, count]) => count > 0);
  const totalHandled = sum(intervals.flatMap(({ now }) => [...now.handled.subarray(first, first + CODES_COUNT)]));
  const pending = isUnary ? totalStarted - totalHandled : 0;
  const timedSlots = slot === Method.KvTxn ? [slot, READ_ONLY_TXN_SLOT] : [slot];
  const durations = intervals.flatMap(({ now, before }) =>
    timedSlots.flatMap(timed => {
      const value = isUnary ? now.durations.get(timed) : undefined;
      return value === undefined ? [] : [subtractHistogram(value, before?.durations.get(timed))];
    }),
  );
  const p99Ms = computeStats(durations)?.p99Ms ?? null;
  const started = increase('started', slot);
  if (started === 0 && failures.length === 0 && pending === 0 && p99Ms === null) return undefined;
  return {
    method: name,
    rate: round(started / seconds),
    failureRate: round(sum(failures.map(([, count]) => count)) / seconds),
    failures: Object.fromEntries(failures),
    pending,
    p99Ms,
  };
}

function sampleMember(member: MemberSupervisor, { now, before }: Interval, committed: number): MemberSample {
  const applied = readApplied(member);
  // With fsync off, the histogram has the durations of the skipped calls.
  const fsyncs = member.handle.bootConfig.settings.durable ? [subtractHistogram(now.fsyncs, before?.fsyncs)] : [];
  return {
    name: member.name,
    fsyncP99Ms: computeStats(fsyncs)?.p99Ms ?? null,
    lag: applied === 0 ? null : Math.max(0, committed - applied),
    sizeBytes: readSizeBytes(member, Scalar.dbSizeBytes),
  };
}

/** Linux has the size in a file, and a failure to open it must not end the process that runs the cluster. */
function readResidentBytes(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    return null;
  }
}

const countFailedComparisons = ({ now, before }: Interval): number =>
  now.failedComparisons - (before?.starts === now.starts ? before.failedComparisons : 0);

const readApplied = ({ handle }: MemberSupervisor): number => handle.metrics.get(Scalar.proposalsApplied);

const readGauge = (members: readonly MemberSupervisor[], scalar: number): number[] =>
  members.map(({ handle }) => handle.metrics.get(scalar));

const sum = (values: readonly number[]): number => values.reduce((all, each) => all + each, 0);

const round = (value: number): number => Math.round(value * 10) / 10;
