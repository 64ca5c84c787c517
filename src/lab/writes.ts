/**
 * How fast the cluster writes, and where a write's time goes: once a second, from the leader's own figures.
 */
import type { Cluster } from '../host/cluster/cluster.js';
import { realClock } from '../runtime/real-clock.js';
import { Histogram, Scalar } from '../transport/metric-cells.js';
import type { Observed, Recent } from './recent.js';
import { leadingSeat } from './state.js';

const stages = {
  queue: Histogram.writeQueue,
  propose: Histogram.writePropose,
  persist: Histogram.writePersist,
  commit: Histogram.writeCommit,
  apply: Histogram.writeApply,
  reply: Histogram.writeReply,
  /** A part of persist: what the disk takes. */
  fsync: Histogram.walFsyncFine,
} as const;

export interface Writes {
  readonly at: number;
  /** A second; null: another member leads since the last time. */
  readonly puts: number | null;
  readonly failed: number | null;
  /** From the host's ring to the answer; null: there was no write. */
  readonly p50Ms: number | null;
  readonly p99Ms: number | null;
  /** Mean milliseconds. */
  readonly stages: Readonly<Record<keyof typeof stages, number>>;
}

interface Counted {
  /** Whose figures they are, and of which start. */
  readonly source: string;
  readonly atMs: number;
  readonly puts: number;
  readonly failed: number;
}

export class WriteFigures {
  readonly #recent: Recent;
  #before: Counted | undefined;
  #whole: Observed | undefined;

  constructor(recent: Recent) {
    this.#recent = recent;
  }

  /** Undefined: nobody leads. */
  read(cluster: Cluster): Writes | undefined {
    const seat = leadingSeat(cluster);
    if (seat === undefined) return undefined;
    const { metrics, starts } = seat.handle;
    const source = `${seat.name} ${starts}`;
    const now = {
      source,
      atMs: realClock.nowMs(),
      puts: metrics.get(Scalar.puts),
      failed: metrics.get(Scalar.proposalsFailed),
    };
    const before = this.#before?.source === source ? this.#before : undefined;
    this.#before = now;
    const seconds = before === undefined ? 0 : (now.atMs - before.atMs) / 1000;
    const puts = before === undefined ? null : Math.round((now.puts - before.puts) / seconds);
    const whole = this.#recent.since(`${source} whole`, metrics.read(Histogram.writeTotal));
    // The same as before: nothing was measured since.
    const isQuiet = puts === 0 || whole === undefined || whole === this.#whole;
    this.#whole = whole;
    const means = Object.entries(stages).map(([name, place]) => [
      name,
      this.#recent.since(`${source} ${name}`, metrics.read(place))?.meanMs ?? 0,
    ]);
    return {
      at: realClock.wallMs(),
      puts,
      failed: before === undefined ? null : now.failed - before.failed,
      p50Ms: isQuiet ? null : whole.p50Ms,
      p99Ms: isQuiet ? null : whole.p99Ms,
      stages: Object.fromEntries(means) as Writes['stages'],
    };
  }
}
