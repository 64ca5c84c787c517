/**
 * One member's metrics in shared memory. Its thread updates them, and the host reads them for a scrape.
 *
 *     member's turn ─ stores ─> | scalars | histograms | applies by kind | peers, a block each | ─ loads ─> scrape
 *
 * A histogram has one cell per bucket (not cumulative), one for values above the last bound, and one for the sum. There
 * are no locks, so a scrape neither waits for a member nor delays it. A scrape may see a histogram between the updates
 * of its bucket and its sum.
 *
 * Counters and histograms change several times for each request. Their increments are therefore collected in private
 * memory, and `flush` stores each changed cell once.
 *
 * A restarted member gets new cells, so its counters start at 0 like those of a restarted etcd.
 *
 * Invariant: one thread writes each cell: the host `Scalar.hostPublishedMs`, the member all others.
 */
import { assert } from '../base/assert.js';
import { InternalField } from '../wire/internal.js';
import { Cells } from './cells.js';
import {
  APPLY_SECONDS,
  DISK_SECONDS,
  exponential,
  FINE_SECONDS,
  HISTOGRAM_METRICS,
  SCALAR_METRICS,
  TRANSFER_SECONDS,
} from './member-metrics.js';

/** Values that are not exported directly. The host derives other metrics from them. */
const OTHER_SCALARS = ['hostBacklogBytes', 'hostPublishedMs', 'busyMs', 'tickedMs', 'isOutOfSpace'] as const;

const SCALAR_METRIC_NAMES = Object.keys(SCALAR_METRICS) as (keyof typeof SCALAR_METRICS)[];

/** Histograms that are exported as series of a labeled metric. */
const OTHER_HISTOGRAMS = {
  rangeOk: APPLY_SECONDS,
  rangeFailed: APPLY_SECONDS,
  loopLag: exponential(1e-4, 2, 17),
  writeQueue: FINE_SECONDS,
  writePropose: FINE_SECONDS,
  writePersist: FINE_SECONDS,
  writeCommit: FINE_SECONDS,
  writeApply: FINE_SECONDS,
  writeReply: FINE_SECONDS,
  /** For the lab: Put, DeleteRange and Txn in etcd_server_request_duration_seconds, with finer buckets. */
  writeLatency: exponential(5e-5, Math.SQRT2, 36),
} as const;

const PEER_SCALAR_NAMES = [
  /** The peer's id in two halves. Both are 0 if the block is free. */
  'idHigh',
  'idLow',
  'active',
  'disconnections',
  'sentBytes',
  'receivedBytes',
  'sendFailures',
  'backlogBytes',
  'snapshotsSent',
  'snapshotSendFailures',
  'snapshotSendsInflight',
  'snapshotsReceived',
  'snapshotReceiveFailures',
  'snapshotReceivesInflight',
] as const;

const PEER_HISTOGRAM_BOUNDS = {
  roundTrip: exponential(0.0001, 2, 16),
  roundTripFine: exponential(1e-5, 2, 16),
  snapshotSend: TRANSFER_SECONDS,
  snapshotReceive: TRANSFER_SECONDS,
} as const;

/** The offset of a histogram's cells, and its upper bounds. */
export interface HistogramLayout {
  readonly at: number;
  readonly bounds: readonly number[];
}

/** A snapshot of a histogram. `counts` has one more element than `bounds`. */
export interface HistogramValue {
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
  readonly sum: number;
}

/** The request types whose apply time is measured, with their field numbers in a log entry. */
const APPLIED_REQUESTS: readonly (readonly [name: string, field: number])[] = Object.entries(InternalField);

const OUTCOMES = ['false', 'true'] as const;

let end = 0;

function allocateScalars<Name extends string>(names: readonly Name[]): Readonly<Record<Name, number>> {
  const first = end;
  end += names.length;
  return Object.fromEntries(names.map((name, at) => [name, first + at])) as Record<Name, number>;
}

function allocateHistogram(bounds: readonly number[]): HistogramLayout {
  const at = end;
  end += bounds.length + 2;
  return { at, bounds };
}

function allocateHistograms<Name extends string>(
  bounds: Readonly<Record<Name, readonly number[]>>,
): Readonly<Record<Name, HistogramLayout>> {
  const layouts = Object.entries<readonly number[]>(bounds).map(([name, each]) => [name, allocateHistogram(each)]);
  return Object.fromEntries(layouts) as Record<Name, HistogramLayout>;
}

function allocateMetrics(): Readonly<Record<keyof typeof HISTOGRAM_METRICS, HistogramLayout>> {
  const layouts = Object.entries(HISTOGRAM_METRICS).map(([name, { bounds }]) => [name, allocateHistogram(bounds)]);
  return Object.fromEntries(layouts) as Record<keyof typeof HISTOGRAM_METRICS, HistogramLayout>;
}

/** Cells of counters and gauges. */
export const Scalar = allocateScalars([...SCALAR_METRIC_NAMES, ...OTHER_SCALARS]);
/** Cells of histograms. */
export const Histogram = { ...allocateMetrics(), ...allocateHistograms(OTHER_HISTOGRAMS) };

/** Stands in for the field number of a read-only transaction, which never becomes a log entry. */
const READONLY_TXN = -1;
/** The request types whose latency is measured from arrival to response. */
const TIMED_REQUESTS = [...APPLIED_REQUESTS, ['ReadonlyTxn', READONLY_TXN]] as const;

/** The histograms of failed and of successful requests, by request type. */
type LayoutsByRequest = ReadonlyMap<number, readonly [failed: HistogramLayout, succeeded: HistogramLayout]>;

function allocateByRequest(requests: typeof APPLIED_REQUESTS, bounds: readonly number[]): LayoutsByRequest {
  return new Map(requests.map(([, field]) => [field, [allocateHistogram(bounds), allocateHistogram(bounds)]]));
}

const APPLY_LATENCIES = allocateByRequest(APPLIED_REQUESTS, APPLY_SECONDS);
const REQUEST_LATENCIES = allocateByRequest(TIMED_REQUESTS, DISK_SECONDS);

/** Maximum number of alarms with a series. Active ones displace cleared ones. */
const ALARMS_MAX = 64;
/** The cells of each alarm. `type` is 0 if they are unused. */
const ALARM_CELLS = Array.from({ length: ALARMS_MAX }, () => allocateScalars(['idHigh', 'idLow', 'type', 'isActive']));

/** An alarm that is or was active. */
interface AlarmValue {
  readonly memberID: bigint;
  readonly alarm: number;
  readonly isActive: boolean;
}

const PEERS_OFFSET = end;
/** Cells of a peer's counters and gauges, from the beginning of its block. */
end = 0;
export const PeerScalar = allocateScalars(PEER_SCALAR_NAMES);
export const PeerHistogram = allocateHistograms(PEER_HISTOGRAM_BOUNDS);
const PEER_CELLS = end;

/** Maximum number of peers with metrics. Samples for additional peers are dropped. */
export const PEERS_MAX = 16;
const CELLS_TOTAL = PEERS_OFFSET + PEERS_MAX * PEER_CELLS;

/** The histogram for one request type and outcome. */
interface RequestValue {
  readonly request: string;
  readonly success: (typeof OUTCOMES)[number];
  readonly value: HistogramValue;
}

export class MetricCells extends Cells {
  /** The increments since the last flush, and the cells that have one. */
  readonly #increments = new Float64Array(CELLS_TOTAL);
  readonly #changed: number[] = [];

  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(CELLS_TOTAL * 8)) {
    super(buffer);
  }

  /** Increments a counter. Readers see it after the next `flush`. */
  add(cell: number, amount = 1): void {
    const before = this.#increments[cell] as number;
    if (before === 0 && amount !== 0) this.#changed.push(cell);
    this.#increments[cell] = before + amount;
  }

  /** Records `value` `times` times in a member histogram, or in the peer block that starts at `from`. See `add`. */
  observe({ at, bounds }: HistogramLayout, value: number, from = 0, times = 1): void {
    const last = bounds.length;
    let bucket = 0;
    while (bucket < last && value > (bounds[bucket] as number)) bucket += 1;
    this.add(from + at + bucket, times);
    this.add(from + at + last + 1, value * times);
  }

  /** Publishes the increments of counters and histograms. */
  flush(): void {
    for (let cell = this.#changed.pop(); cell !== undefined; cell = this.#changed.pop()) {
      this.set(cell, this.lastWritten(cell) + (this.#increments[cell] as number));
      this.#increments[cell] = 0;
    }
  }

  /** Records the apply time of a request of type `field` (an InternalField). */
  applied(field: number, succeeded: boolean, seconds: number): void {
    const layouts = APPLY_LATENCIES.get(field);
    if (layouts !== undefined) this.observe(layouts[succeeded ? 1 : 0], seconds);
  }

  read({ at, bounds }: HistogramLayout, from = 0): HistogramValue {
    const first = from + at;
    const counts: number[] = [];
    for (let bucket = 0; bucket <= bounds.length; bucket += 1) counts.push(this.get(first + bucket));
    return { bounds, counts, sum: this.get(first + bounds.length + 1) };
  }

  /** Records the latency of a request from arrival to response. `field` is undefined for a read-only transaction. */
  observeResponse(field: number | undefined, succeeded: boolean, seconds: number): void {
    const layouts = REQUEST_LATENCIES.get(field ?? READONLY_TXN);
    if (layouts !== undefined) this.observe(layouts[succeeded ? 1 : 0], seconds);
  }

  /** Returns the non-empty apply time histograms, by request type and outcome. */
  readApplies(): RequestValue[] {
    return this.#readByRequest(APPLIED_REQUESTS, APPLY_LATENCIES);
  }

  /** Returns the non-empty request latency histograms, by request type and outcome. */
  readResponses(): RequestValue[] {
    return this.#readByRequest(TIMED_REQUESTS, REQUEST_LATENCIES);
  }

  #readByRequest(requests: typeof APPLIED_REQUESTS, layouts: LayoutsByRequest): RequestValue[] {
    const found: RequestValue[] = [];
    for (const [request, field] of requests) {
      OUTCOMES.forEach((success, at) => {
        const value = this.read(layouts.get(field)?.[at] as HistogramLayout);
        if (value.counts.some(count => count > 0)) found.push({ request, success, value });
      });
    }
    return found;
  }

  /** Publishes the active alarms. As in etcd, the earlier ones remain as inactive. */
  setAlarms(active: readonly Omit<AlarmValue, 'isActive'>[]): void {
    const all = this.readAlarms().map(each => ({ ...each, isActive: false }));
    for (const { memberID, alarm } of active) {
      const known = all.find(each => each.memberID === memberID && each.alarm === alarm);
      if (known === undefined) all.push({ memberID, alarm, isActive: true });
      else known.isActive = true;
    }
    // Otherwise an alarm keeps its cells, so that a concurrent reader never sees it twice.
    if (all.length > ALARMS_MAX) all.sort((left, right) => Number(right.isActive) - Number(left.isActive));
    for (const [at, { memberID, alarm, isActive }] of all.slice(0, ALARMS_MAX).entries()) {
      const cells = ALARM_CELLS[at]!;
      this.set(cells.idHigh, Number(memberID >> 32n));
      this.set(cells.idLow, Number(memberID & 0xffff_ffffn));
      this.set(cells.isActive, Number(isActive));
      this.set(cells.type, alarm);
    }
  }

  readAlarms(): AlarmValue[] {
    return ALARM_CELLS.filter(({ type }) => this.get(type) !== 0).map(({ idHigh, idLow, type, isActive }) => ({
      memberID: (BigInt(this.get(idHigh)) << 32n) | BigInt(this.get(idLow)),
      alarm: this.get(type),
      isActive: this.get(isActive) === 1,
    }));
  }

  /** Returns the offset of a peer's block, allocating one if necessary. Returns undefined if none is free. */
  allocatePeer(id: bigint): number | undefined {
    assert(id !== 0n, 'a peer id must not be 0');
    const existing = this.#findPeer(id);
    if (existing !== undefined) return existing;
    const from = this.#findPeer(0n);
    if (from === undefined) return undefined;
    this.freePeer(from);
    this.set(from + PeerScalar.idHigh, Number(id >> 32n));
    this.set(from + PeerScalar.idLow, Number(id & 0xffff_ffffn));
    return from;
  }

  /** Frees the block of a removed peer for reuse. */
  freePeer(from: number): void {
    this.flush();
    for (let cell = from; cell < from + PEER_CELLS; cell += 1) this.set(cell, 0);
  }

  /** Returns the allocated blocks with their peer ids. */
  peers(): { readonly id: bigint; readonly from: number }[] {
    const found: { id: bigint; from: number }[] = [];
    for (let peer = 0; peer < PEERS_MAX; peer += 1) {
      const from = PEERS_OFFSET + peer * PEER_CELLS;
      const id = this.#idAt(from);
      if (id !== 0n) found.push({ id, from });
    }
    return found;
  }

  #findPeer(id: bigint): number | undefined {
    for (let peer = 0; peer < PEERS_MAX; peer += 1) {
      const from = PEERS_OFFSET + peer * PEER_CELLS;
      if (this.#idAt(from) === id) return from;
    }
    return undefined;
  }

  #idAt(from: number): bigint {
    return (BigInt(this.get(from + PeerScalar.idHigh)) << 32n) | BigInt(this.get(from + PeerScalar.idLow));
  }
}
