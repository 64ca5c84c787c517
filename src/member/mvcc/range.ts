/**
 * Executes range requests with the semantics of etcd's RangeRequest.
 *
 *   candidates in key order ─> filters ─> sort ─> limit sets `more` ─> keys_only
 *
 * `count` is taken before all of that. Without sort order and filters the candidates are limited to limit + 1 up front;
 * a sort target without an order sorts only those, as etcd does.
 */
import { isOpenEnded } from '../../base/bytes.js';
import type { ProtoWriter } from '../../base/proto.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import {
  keyValueWithoutValue,
  type RangeRequest,
  type RangeResult,
  writeRangeKv,
  writeRangeSummary,
} from '../../wire/kv.js';
import { arrange, isArranged, isLimited } from '../../wire/range-order.js';
import type { RangeEnd, Selection } from './key-index.js';
import type { Mvcc } from './mvcc.js';
import { copyRecord } from './record.js';

/** Converts a request's range_end: empty means the single key, one zero byte means no upper bound. */
export function rangeEndOf(rangeEnd: Uint8Array): RangeEnd {
  if (rangeEnd.length === 0) return undefined;
  return isOpenEnded(rangeEnd) ? null : rangeEnd;
}

/** Returns the error for a read at `revision` (<= 0: newest), or undefined if it is readable. */
export function revisionError(mvcc: Mvcc, revision: number): EtcdErrorCode | undefined {
  if (revision > mvcc.readRevision) return EtcdErrorCode.FutureRev;
  if (revision > 0 && revision < mvcc.compactRevision) return EtcdErrorCode.Compacted;
  return undefined;
}

/** Executes a range whose revision is readable. The result's records are copies. */
export function executeRange(mvcc: Mvcc, request: RangeRequest): RangeResult {
  mvcc.countRange();
  const to = rangeEndOf(request.rangeEnd);
  const atMain = readMain(mvcc, request);
  if (request.countOnly) {
    return { kvs: [], more: false, count: mvcc.index.count(request.key, to, atMain) };
  }
  const selection = select(mvcc, request, to, atMain);
  const count = countOf(mvcc, request, to, atMain, selection);
  let kvs = selection.mains.map((main, at) => copyRecord(mvcc.record(main, selection.subs[at]!)));
  if (isArranged(request)) kvs = arrange(request, kvs);
  const more = request.limit > 0 && kvs.length > request.limit;
  if (more) kvs.length = request.limit;
  if (request.keysOnly) kvs = kvs.map(record => keyValueWithoutValue(record, request));
  // A record shares its memory with the candidates next to it, which it would keep alive.
  else if (kvs.length < selection.mains.length) kvs = kvs.map(copyRecord);
  return { kvs, more, count };
}

const EMPTY_SELECTION: Selection = { slots: [], mains: [], subs: [] };

/** Fixed cost per record, in byte equivalents: many small records take longer than one large one. */
const RECORD_OVERHEAD_BYTES = 128;

/**
 * Writes the body of a RangeResponse in chunks of bounded work directly from the store. Records are only
 * copied if the request sorts or filters.
 *
 *     const body = new RangeBody(mvcc, request);
 *     while (body.write(writer, bytesMax) === 0) ...send the contents of `writer` and reset it...
 *
 * The store may change between chunks; all of them reflect the revision at which the body began. Once `isLost` is
 * true, a compaction may have removed records of that revision, and the body must not be continued.
 */
export class RangeBody {
  readonly #mvcc: Mvcc;
  readonly #request: RangeRequest;
  readonly #atMain: number;
  readonly #selection: Selection;
  readonly #count: number;
  /** Copies of the records if the request sorts or filters. Nothing is written before all are there. */
  readonly #found: Uint8Array[] | undefined;
  #arranged: readonly Uint8Array[] | undefined;
  /** The number of records that were read, or written from `#arranged`. */
  #at = 0;

  /** `newest` is the revision that a request without one reads. */
  constructor(mvcc: Mvcc, request: RangeRequest, newest = mvcc.readRevision) {
    mvcc.countRange();
    const to = rangeEndOf(request.rangeEnd);
    this.#mvcc = mvcc;
    this.#request = request;
    this.#atMain = request.revision > 0 ? request.revision : newest;
    if (request.countOnly) {
      this.#selection = EMPTY_SELECTION;
      this.#count = mvcc.index.count(request.key, to, this.#atMain);
    } else {
      this.#selection = select(mvcc, request, to, this.#atMain);
      this.#count = countOf(mvcc, request, to, this.#atMain, this.#selection);
    }
    this.#found = isArranged(request) ? [] : undefined;
  }

  get isLost(): boolean {
    return this.#mvcc.compactRevision > this.#atMain;
  }

  /** Writes about `bytesMax` bytes. Returns the unused budget, which is above 0 once the body is complete. */
  write(writer: ProtoWriter, bytesMax: number): number {
    const { limit, keysOnly } = this.#request;
    let bytesLeft = bytesMax;
    if (this.#found !== undefined && this.#arranged === undefined) {
      bytesLeft = this.#find(this.#found, bytesLeft);
      if (bytesLeft === 0) return 0;
      this.#arranged = arrange(this.#request, this.#found);
      this.#at = 0;
    }
    const { mains, subs } = this.#selection;
    const found = this.#arranged?.length ?? mains.length;
    const more = limit > 0 && found > limit;
    const shown = more ? limit : found;
    for (; this.#at < shown; this.#at += 1) {
      if (bytesLeft <= 0) return 0;
      const record = this.#arranged?.[this.#at] ?? this.#mvcc.record(mains[this.#at]!, subs[this.#at]!);
      writeRangeKv(writer, keysOnly ? keyValueWithoutValue(record, this.#request) : record);
      bytesLeft -= record.length + RECORD_OVERHEAD_BYTES;
    }
    writeRangeSummary(writer, { more, count: this.#count });
    return Math.max(bytesLeft, 1);
  }

  /** Copies about `bytesMax` bytes of records. Returns the unused budget, which is above 0 once all are copied. */
  #find(found: Uint8Array[], bytesMax: number): number {
    const { mains, subs } = this.#selection;
    let bytesLeft = bytesMax;
    for (; this.#at < mains.length; this.#at += 1) {
      if (bytesLeft <= 0) return 0;
      const record = copyRecord(this.#mvcc.record(mains[this.#at]!, subs[this.#at]!));
      found.push(record);
      bytesLeft -= record.length + RECORD_OVERHEAD_BYTES;
    }
    return Math.max(bytesLeft, 1);
  }
}

function readMain(mvcc: Mvcc, request: RangeRequest): number {
  return request.revision > 0 ? request.revision : mvcc.readRevision;
}

function select(mvcc: Mvcc, request: RangeRequest, to: RangeEnd, atMain: number): Selection {
  return mvcc.index.select(request.key, to, atMain, isLimited(request) ? request.limit + 1 : 0);
}

function countOf(mvcc: Mvcc, request: RangeRequest, to: RangeEnd, atMain: number, selection: Selection): number {
  const found = selection.mains.length;
  const cut = isLimited(request) && found > request.limit;
  return cut ? mvcc.index.count(request.key, to, atMain) : found;
}
