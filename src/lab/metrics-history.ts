/**
 * Samples the metrics once per second, and keeps the last ten minutes, so that a spike can be examined afterward. The
 * samples need no login, so they never contain a key.
 */
import type { Cluster } from '../host/cluster/cluster.js';
import type { Timer } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { Cell } from '../transport/control.js';
import { type ActionName, type AnyBody, formatCommand } from './actions.js';
import { MetricsSampler } from './metrics.js';
import { METRICS_SAMPLES_MAX } from './queries.js';
import type { LabEventListener, Mark, MetricsPage, MetricsSample, WriteSample } from './responses.js';
import { findLeader } from './state.js';
import { WriteSampler } from './writes.js';

const SAMPLE_INTERVAL_MS = 1_000;
/** Maximum number of actions that one sample has a mark for, and the maximum length of a mark. */
const ACTION_MARKS_MAX = 10;
const MARK_LENGTH_MAX = 100;

export class MetricsHistory {
  readonly #cluster: Cluster;
  readonly #emit: LabEventListener;
  readonly #writeSampler = new WriteSampler();
  readonly #metricsSampler = new MetricsSampler();
  readonly #samples: { readonly writes: WriteSample; readonly metrics: MetricsSample }[] = [];
  #timer: Timer;
  /** The actions since the previous sample. */
  readonly #marks: Mark[] = [];
  /** The leader at the previous sample, as the text of its mark. Undefined until the first sample. */
  #leadership: string | undefined;

  /** Begins after one interval, so that the lab of a short test never takes a sample. `emit` gets each sample. */
  constructor(cluster: Cluster, emit: LabEventListener) {
    this.#cluster = cluster;
    this.#emit = emit;
    this.#timer = realClock.setTimeout(() => this.start(), SAMPLE_INTERVAL_MS).unref();
  }

  /** Takes the sample from which the first rates are computed, unless the sampling has already begun. */
  start(): void {
    if (this.#leadership !== undefined) return;
    this.#timer.close();
    this.#timer = realClock.setInterval(() => this.sample(), SAMPLE_INTERVAL_MS).unref();
    this.#leadership = describeLeadership(this.#cluster);
    this.#writeSampler.read(this.#cluster);
    this.#metricsSampler.read(this.#cluster);
  }

  close(): void {
    this.#timer.close();
  }

  read(): MetricsPage {
    return { writes: this.#samples.map(({ writes }) => writes), metrics: this.#samples.map(({ metrics }) => metrics) };
  }

  /** Marks the start of an action. The mark omits keys, because authentication may be enabled while it is kept. */
  markAction(name: ActionName, { key, key64, prefix, prefix64, keep, expire, ...body }: AnyBody): void {
    if (this.#marks.length >= ACTION_MARKS_MAX) return;
    const text = formatCommand(name, body).replace('kvorum lab ', '').slice(0, MARK_LENGTH_MAX);
    this.#marks.push({ at: realClock.wallMs(), text });
  }

  /** Takes a sample of the time since the previous one. */
  sample(): void {
    if (this.#cluster.closed) return this.close();
    const writes = this.#writeSampler.read(this.#cluster);
    const leadership = describeLeadership(this.#cluster);
    if (leadership !== this.#leadership) this.#marks.push({ at: writes.at, text: leadership });
    this.#leadership = leadership;
    const metrics = { ...this.#metricsSampler.read(this.#cluster), marks: this.#marks.splice(0) };
    if (this.#samples.push({ writes, metrics }) > METRICS_SAMPLES_MAX) this.#samples.shift();
    this.#emit('writes', writes);
    this.#emit('metrics', metrics);
  }
}

function describeLeadership(cluster: Cluster): string {
  const leader = findLeader(cluster);
  return leader === undefined ? 'no leader' : `${leader.name} leads term ${leader.handle.cells.get(Cell.term)}`;
}
