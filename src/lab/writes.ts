/**
 * Write throughput, latency and time per stage, sampled once per second from the members' metrics.
 *
 * Only the member that a client has called counts and times a write, so the histograms of all members are added. Every
 * member applies every write, so the rates of puts and deletes come from one member. That member must have been up to
 * date at the previous sample: the counters of any other also grow by the older writes with which it catches up.
 */
import type { Cluster } from '../host/cluster/cluster.js';
import { realClock } from '../runtime/real-clock.js';
import { Histogram, type HistogramValue, type MetricCells, Scalar } from '../transport/metric-cells.js';
import { computeStats, subtractHistogram } from './histogram-windows.js';
import type { WriteSample } from './responses.js';
import { listMembers } from './state.js';

const STAGES = {
  queue: Histogram.writeQueue,
  propose: Histogram.writePropose,
  persist: Histogram.writePersist,
  commit: Histogram.writeCommit,
  apply: Histogram.writeApply,
  reply: Histogram.writeReply,
  /** The part of `persist` that is spent in fsync. */
  fsync: Histogram.walFsyncFine,
} as const satisfies Record<keyof WriteSample['stages'], unknown>;
const HISTOGRAMS = { ...STAGES, latency: Histogram.writeLatency };
type HistogramName = keyof typeof HISTOGRAMS;

/** The cumulative metrics of one member. */
interface Totals {
  readonly applied: number;
  readonly puts: number;
  readonly deletes: number;
  readonly failed: number;
  readonly histograms: Readonly<Record<HistogramName, HistogramValue>>;
}

export class WriteSampler {
  /** By member and incarnation, because a restart resets the metrics. */
  #previous = new Map<string, Totals>();
  #previousMs = 0;
  /** The highest index that a member had applied at any sample. */
  #applied = 0;
  readonly #stages = { queue: 0, propose: 0, persist: 0, commit: 0, apply: 0, reply: 0, fsync: 0 };

  /** Returns the statistics since the previous call. */
  read(cluster: Cluster): WriteSample {
    const current = new Map<string, Totals>();
    for (const { id, handle } of listMembers(cluster))
      current.set(`${id} ${handle.starts}`, readTotals(handle.metrics));
    const previous = this.#previous;
    const nowMs = realClock.nowMs();
    const seconds = Math.max(1, nowMs - this.#previousMs) / 1000;
    this.#previous = current;
    this.#previousMs = nowMs;

    const sources = [...current].flatMap(([key, now]) => {
      const before = previous.get(key);
      return before?.applied === this.#applied ? [{ now, before }] : [];
    });
    for (const { applied } of current.values()) this.#applied = Math.max(this.#applied, applied);
    const rateOf = (name: 'puts' | 'deletes'): number | null => {
      const increases = sources.map(({ now, before }) => now[name] - before[name]);
      return increases.length === 0 ? null : Math.round(Math.max(...increases) / seconds);
    };
    const windowsOf = (name: HistogramName): HistogramValue[] =>
      [...current].map(([key, { histograms }]) =>
        subtractHistogram(histograms[name], previous.get(key)?.histograms[name]),
      );
    for (const name of Object.keys(STAGES) as (keyof typeof STAGES)[]) {
      this.#stages[name] = computeStats(windowsOf(name))?.meanMs ?? this.#stages[name];
    }
    const latencies = windowsOf('latency');
    const latency = computeStats(latencies);
    const writes = latencies.flatMap(({ counts }) => counts).reduce((sum, count) => sum + count, 0);
    return {
      at: realClock.wallMs(),
      rate: Math.round(writes / seconds),
      puts: rateOf('puts'),
      deletes: rateOf('deletes'),
      failed: [...current].reduce((sum, [key, { failed }]) => sum + failed - (previous.get(key)?.failed ?? 0), 0),
      p50Ms: latency?.p50Ms ?? null,
      p99Ms: latency?.p99Ms ?? null,
      stages: { ...this.#stages },
    };
  }
}

function readTotals(metrics: MetricCells): Totals {
  const histograms = Object.entries(HISTOGRAMS).map(([name, layout]) => [name, metrics.read(layout)]);
  return {
    applied: metrics.get(Scalar.proposalsApplied),
    puts: metrics.get(Scalar.puts),
    deletes: metrics.get(Scalar.deletes),
    failed: metrics.get(Scalar.proposalsFailed),
    histograms: Object.fromEntries(histograms) as Totals['histograms'],
  };
}
