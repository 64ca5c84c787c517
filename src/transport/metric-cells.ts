/**
 * The metrics of one member in shared memory. Its thread counts, and the host reads them for a scrape.
 *
 *     member's turn ─ plain stores ─> | scalars | histograms | applies by kind | peers, a block each | ─ loads ─> scrape
 *
 * A histogram has a cell for each bucket (only its own count), one for values above the last bound, and one for the
 * sum. There are no locks, so a scrape neither waits for a member nor delays one. It may see a histogram between the
 * updates of its bucket and its sum.
 *
 * A restarted member gets new cells, so its counters start at 0 like those of a restarted etcd.
 *
 * Invariant: one thread writes each cell: the host `Scalar.hostPublishedMs`, the member all others.
 */
import { assert } from '../base/assert.js';
import { InternalField } from '../wire/internal.js';
import { Cells } from './cells.js';
import {
  applySeconds,
  diskSeconds,
  exponential,
  fineSeconds,
  histogramMetrics,
  scalarMetrics,
  transferSeconds,
} from './member-metrics.js';

/** Counters and gauges that are no metrics by themselves: the host computes others from them. */
const otherScalars = ['hostBacklogBytes', 'hostPublishedMs', 'blockedMs'] as const;

const scalarMetricNames = Object.keys(scalarMetrics) as (keyof typeof scalarMetrics)[];

/** Histograms that are parts of a metric with labels. */
const otherHistograms = {
  rangeOk: applySeconds,
  rangeFailed: applySeconds,
  loopLag: exponential(1e-4, 2, 17),
  writeQueue: fineSeconds,
  writePropose: fineSeconds,
  writePersist: fineSeconds,
  writeCommit: fineSeconds,
  writeApply: fineSeconds,
  writeReply: fineSeconds,
  writeWhole: exponential(1e-5, Math.SQRT2, 40),
} as const;

const peerScalarNames = [
  /** The member's id as two halves; both 0: the block is free. */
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

const peerHistogramBounds = {
  roundTrip: exponential(0.0001, 2, 16),
  roundTripFine: exponential(1e-5, 2, 16),
  snapshotSend: transferSeconds,
  snapshotReceive: transferSeconds,
} as const;

/** Where a histogram's cells begin, and its upper bounds. */
export interface HistogramPlace {
  readonly at: number;
  readonly bounds: readonly number[];
}

/** A histogram as it was read. `counts` has one more than `bounds`. */
export interface HistogramValue {
  readonly bounds: readonly number[];
  readonly counts: readonly number[];
  readonly sum: number;
}

/** The requests whose applies are timed, by their number in a log entry. */
const appliedRequests: readonly (readonly [name: string, field: number])[] = Object.entries(InternalField);

const ratings = ['false', 'true'] as const;

let end = 0;

function placeScalars<Name extends string>(names: readonly Name[]): Readonly<Record<Name, number>> {
  const first = end;
  end += names.length;
  return Object.fromEntries(names.map((name, at) => [name, first + at])) as Record<Name, number>;
}

function placeHistogram(bounds: readonly number[]): HistogramPlace {
  const at = end;
  end += bounds.length + 2;
  return { at, bounds };
}

function placeHistograms<Name extends string>(
  bounds: Readonly<Record<Name, readonly number[]>>,
): Readonly<Record<Name, HistogramPlace>> {
  const places = Object.entries<readonly number[]>(bounds).map(([name, each]) => [name, placeHistogram(each)]);
  return Object.fromEntries(places) as Record<Name, HistogramPlace>;
}

function placeMetrics(): Readonly<Record<keyof typeof histogramMetrics, HistogramPlace>> {
  const places = Object.entries(histogramMetrics).map(([name, { bounds }]) => [name, placeHistogram(bounds)]);
  return Object.fromEntries(places) as Record<keyof typeof histogramMetrics, HistogramPlace>;
}

/** Cells of counters and gauges. */
export const Scalar = placeScalars([...scalarMetricNames, ...otherScalars]);
/** Cells of histograms. */
export const Histogram = { ...placeMetrics(), ...placeHistograms(otherHistograms) };

/** A transaction that only reads: it never is an entry, but it is a request. */
const READONLY_TXN = -1;
/** The requests that are timed from their arrival to their answer. */
const answeredRequests = [...appliedRequests, ['ReadonlyTxn', READONLY_TXN]] as const;

/** By kind of request: of those that failed, and of those that succeeded. */
type Places = ReadonlyMap<number, readonly [failed: HistogramPlace, succeeded: HistogramPlace]>;

function placeByRequest(requests: typeof appliedRequests, bounds: readonly number[]): Places {
  return new Map(requests.map(([, field]) => [field, [placeHistogram(bounds), placeHistogram(bounds)]]));
}

const applies = placeByRequest(appliedRequests, applySeconds);
const answers = placeByRequest(answeredRequests, diskSeconds);

const peersAt = end;
/** Cells of a peer's counters and gauges, from the beginning of its block. */
end = 0;
export const PeerScalar = placeScalars(peerScalarNames);
export const PeerHistogram = placeHistograms(peerHistogramBounds);
const peerCells = end;

/** Peers that have cells at a time; what is counted of more is lost. */
export const peersMax = 16;
const cellsTotal = peersAt + peersMax * peerCells;

/** What was counted of requests of one kind and outcome. */
export interface RequestValue {
  readonly request: string;
  readonly success: (typeof ratings)[number];
  readonly value: HistogramValue;
}

export class MetricCells extends Cells {
  constructor(buffer: SharedArrayBuffer = new SharedArrayBuffer(cellsTotal * 8)) {
    super(buffer);
  }

  add(cell: number, amount = 1): void {
    this.cells[cell] = (this.cells[cell] as number) + amount;
  }

  /** Counts a value, `times` over, in a histogram of this member, or of a peer's block that begins at `from`. */
  observe({ at, bounds }: HistogramPlace, value: number, from = 0, times = 1): void {
    const cells = this.cells;
    const last = bounds.length;
    let bucket = 0;
    while (bucket < last && value > (bounds[bucket] as number)) bucket += 1;
    cells[from + at + bucket] = (cells[from + at + bucket] as number) + times;
    cells[from + at + last + 1] = (cells[from + at + last + 1] as number) + value * times;
  }

  /** Counts the apply of a request of this kind (InternalField). */
  applied(field: number, succeeded: boolean, seconds: number): void {
    const places = applies.get(field);
    if (places !== undefined) this.observe(places[succeeded ? 1 : 0], seconds);
  }

  read({ at, bounds }: HistogramPlace, from = 0): HistogramValue {
    const first = from + at;
    const counts = Array.from(this.cells.subarray(first, first + bounds.length + 1));
    return { bounds, counts, sum: this.get(first + bounds.length + 1) };
  }

  /** A request of this kind was answered so long after its arrival; without a kind: a transaction that only reads. */
  answered(field: number | undefined, succeeded: boolean, seconds: number): void {
    const places = answers.get(field ?? READONLY_TXN);
    if (places !== undefined) this.observe(places[succeeded ? 1 : 0], seconds);
  }

  /** Applies by kind and outcome, those that there were. */
  readApplies(): RequestValue[] {
    return this.#readByRequest(appliedRequests, applies);
  }

  /** Answered requests, likewise. */
  readAnswers(): RequestValue[] {
    return this.#readByRequest(answeredRequests, answers);
  }

  #readByRequest(requests: typeof appliedRequests, places: Places): RequestValue[] {
    const found: RequestValue[] = [];
    for (const [request, field] of requests) {
      ratings.forEach((success, at) => {
        const value = this.read(places.get(field)?.[at] as HistogramPlace);
        if (value.counts.some(count => count > 0)) found.push({ request, success, value });
      });
    }
    return found;
  }

  /** The block of a peer, taken for it if it has none; undefined when all are taken. */
  takePeer(id: bigint): number | undefined {
    assert(id !== 0n, 'a peer has an id');
    const taken = this.#findPeer(id);
    if (taken !== undefined) return taken;
    const from = this.#findPeer(0n);
    if (from === undefined) return undefined;
    this.freePeer(from);
    this.set(from + PeerScalar.idHigh, Number(id >> 32n));
    this.set(from + PeerScalar.idLow, Number(id & 0xffff_ffffn));
    return from;
  }

  /** The peer is gone for good: its block is another's. */
  freePeer(from: number): void {
    this.cells.fill(0, from, from + peerCells);
  }

  /** The blocks that are taken, with whose they are. */
  peers(): { readonly id: bigint; readonly from: number }[] {
    const found: { id: bigint; from: number }[] = [];
    for (let peer = 0; peer < peersMax; peer += 1) {
      const from = peersAt + peer * peerCells;
      const id = this.#idAt(from);
      if (id !== 0n) found.push({ id, from });
    }
    return found;
  }

  #findPeer(id: bigint): number | undefined {
    for (let peer = 0; peer < peersMax; peer += 1) {
      const from = peersAt + peer * peerCells;
      if (this.#idAt(from) === id) return from;
    }
    return undefined;
  }

  #idAt(from: number): bigint {
    return (BigInt(this.get(from + PeerScalar.idHigh)) << 32n) | BigInt(this.get(from + PeerScalar.idLow));
  }
}
