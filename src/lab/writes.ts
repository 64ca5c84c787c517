/** Write throughput, latency and time per stage, sampled once per second from the leader's metrics. */
import type { Cluster } from '../host/cluster/cluster.js';
import { realClock } from '../runtime/real-clock.js';
import { Histogram, Scalar } from '../transport/metric-cells.js';
import type { HistogramWindows, WindowStats } from './histogram-windows.js';
import type { WriteSample } from './responses.js';
import { findLeader } from './state.js';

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

interface Counters {
  /** The member and the incarnation that the counters belong to. */
  readonly source: string;
  readonly atMs: number;
  readonly puts: number;
  readonly failed: number;
}

export class WriteSampler {
  readonly #windows: HistogramWindows;
  #previous: Counters | undefined;
  #total: WindowStats | undefined;

  constructor(windows: HistogramWindows) {
    this.#windows = windows;
  }

  /** Takes a sample. Returns undefined if there is no leader. */
  read(cluster: Cluster): WriteSample | undefined {
    const member = findLeader(cluster);
    if (member === undefined) return undefined;
    const { metrics, starts } = member.handle;
    const source = `${member.name} ${starts}`;
    const now = {
      source,
      atMs: realClock.nowMs(),
      puts: metrics.get(Scalar.puts),
      failed: metrics.get(Scalar.proposalsFailed),
    };
    const previous = this.#previous?.source === source ? this.#previous : undefined;
    this.#previous = now;
    const seconds = previous === undefined ? 0 : (now.atMs - previous.atMs) / 1000;
    const puts = previous === undefined ? null : Math.round((now.puts - previous.puts) / seconds);
    const total = this.#windows.since(`${source} total`, metrics.read(Histogram.writeTotal));
    // The same object as last time means that there are no new samples.
    const isIdle = puts === 0 || total === undefined || total === this.#total;
    this.#total = total;
    const means = Object.entries(STAGES).map(([name, histogram]) => [
      name,
      this.#windows.since(`${source} ${name}`, metrics.read(histogram))?.meanMs ?? 0,
    ]);
    return {
      at: realClock.wallMs(),
      puts,
      failed: previous === undefined ? null : now.failed - previous.failed,
      p50Ms: isIdle ? null : total.p50Ms,
      p99Ms: isIdle ? null : total.p99Ms,
      stages: Object.fromEntries(means) as WriteSample['stages'],
    };
  }
}
