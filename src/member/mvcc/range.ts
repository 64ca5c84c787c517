/**
 * Executes range requests with the semantics of etcd's RangeRequest.
 *
 *   candidates in key order ─> filters ─> sort ─> limit sets `more` ─> keys_only
 *
 * `count` is taken before all of that. Without sort order and filters the candidates are limited to limit + 1 up front;
 * a sort target without an order sorts only those, as etcd does.
 *
 * Filters, sorts and keys_only use the key index, so that their cost does not depend on the values. They read a record
 * only to sort by value, or if its key was deleted after the revision of the range.
 */
import { EMPTY_BYTES, isOpenEnded } from '../../base/bytes.js';
import type { ProtoWriter } from '../../base/proto.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import {
  decodeKeyValue,
  keyValueWithoutValue,
  type RangeRequest,
  type RangeResult,
  SortTarget,
  viewKeyValue,
  writeRangeKv,
  writeRangeSummary,
} from '../../wire/kv.js';
import { isArranged, isLimited, RangeOrder, type SortFields } from '../../wire/range-order.js';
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
  return new RangeBody(mvcc, request).readAll();
}

const EMPTY_SELECTION: Selection = { slots: [], mains: [], subs: [] };

/** Fixed cost per record, in byte equivalents: many small records take longer than one large one. */
const RECORD_OVERHEAD_BYTES = 128;
/** Cost of a candidate that is sorted or filtered by what the index has. */
const CANDIDATE_BYTES = 16;

/** A key of a range that sorts or filters. */
interface Candidate extends SortFields {
  readonly slot: number;
  readonly sub: number;
}

/**
 * Writes the body of a RangeResponse in chunks of bounded work directly from the store.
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
  /** The keys of the result. If the limit has excluded keys, one of those may follow. */
  #selection = EMPTY_SELECTION;
  #count = 0;
  #more = false;
  /** Set while candidates are sorted or filtered, with the key from which they continue. Nothing is written before. */
  #search: { readonly order: RangeOrder<Candidate>; from: Uint8Array; left: number } | undefined;
  /** The number of records that were written. */
  #at = 0;
  /** What the current chunk may still cost. */
  #bytesLeft = 0;

  /** `newest` is the revision that a request without one reads. */
  constructor(mvcc: Mvcc, request: RangeRequest, newest = mvcc.readRevision) {
    const { key, limit, countOnly } = request;
    const to = rangeEndOf(request.rangeEnd);
    const atMain = request.revision > 0 ? request.revision : newest;
    const candidatesMax = isLimited(request) ? limit + 1 : 0;
    this.#mvcc = mvcc;
    this.#request = request;
    this.#atMain = atMain;
    if (countOnly || isArranged(request)) {
      this.#count = mvcc.index.count(key, to, atMain);
      if (!countOnly) this.#search = { order: new RangeOrder(request), from: key, left: candidatesMax || this.#count };
    } else {
      this.#selection = mvcc.index.select(key, to, atMain, candidatesMax);
      const found = this.#selection.slots.length;
      this.#more = limit > 0 && found > limit;
      this.#count = this.#more ? mvcc.index.count(key, to, atMain) : found;
    }
    mvcc.countRange(this.#count);
  }

  get isLost(): boolean {
    return this.#mvcc.compactRevision > this.#atMain;
  }

  /** Writes about `bytesMax` bytes. Returns the unused budget, which is above 0 once the body is complete. */
  write(writer: ProtoWriter, bytesMax: number): number {
    this.#bytesLeft = bytesMax;
    if (!this.#arrange()) return 0;
    for (const length = this.#length; this.#at < length; this.#at += 1) {
      if (this.#bytesLeft <= 0) return 0;
      writeRangeKv(writer, this.#resultAt(this.#at));
    }
    writeRangeSummary(writer, { more: this.#more, count: this.#count });
    return Math.max(this.#bytesLeft, 1);
  }

  /** Returns the whole result at once, instead of writing it. Its records are copies. */
  readAll(): RangeResult {
    this.#bytesLeft = Number.POSITIVE_INFINITY;
    this.#arrange();
    const kvs = Array.from({ length: this.#length }, (_, at) => copyRecord(this.#resultAt(at)));
    return { kvs, more: this.#more, count: this.#count };
  }

  /** The number of records in the result. */
  get #length(): number {
    return this.#more ? this.#request.limit : this.#selection.slots.length;
  }

  /** Continues to sort and filter the candidates. Returns whether the keys of the result are known. */
  #arrange(): boolean {
    const search = this.#search;
    if (search === undefined) return true;
    const { index } = this.#mvcc;
    let next: Uint8Array | undefined;
    index.visitLive(search.from, rangeEndOf(this.#request.rangeEnd), this.#atMain, (slot, main, sub) => {
      if (this.#bytesLeft <= 0) {
        next = index.table.key(slot).slice();
        return false;
      }
      search.order.add(this.#readCandidate(slot, main, sub));
      search.left -= 1;
      return search.left > 0;
    });
    if (next !== undefined) {
      search.from = next;
      return false;
    }
    const { candidates, more } = search.order.finish();
    this.#selection = {
      slots: candidates.map(({ slot }) => slot),
      mains: candidates.map(({ modRevision }) => modRevision),
      subs: candidates.map(({ sub }) => sub),
    };
    this.#more = more;
    this.#search = undefined;
    return true;
  }

  #readCandidate(slot: number, modRevision: number, sub: number): Candidate {
    const { table } = this.#mvcc.index;
    const version = this.#findVersion(slot, modRevision);
    if (version > 0) {
      this.#bytesLeft -= CANDIDATE_BYTES;
      return { slot, sub, createRevision: table.createdMain(slot), modRevision, version, value: EMPTY_BYTES };
    }
    const kv = decodeKeyValue(this.#readRecord(modRevision, sub));
    const value = this.#request.sortTarget === SortTarget.Value ? copyRecord(kv.value) : EMPTY_BYTES;
    return { slot, sub, createRevision: kv.createRevision, modRevision, version: kv.version, value };
  }

  /** Returns a record of the result, as a view that is valid until the next one is read. */
  #resultAt(at: number): Uint8Array {
    const { slots, mains, subs } = this.#selection;
    const modRevision = mains[at]!;
    if (!this.#request.keysOnly) return this.#readRecord(modRevision, subs[at]!);
    const slot = slots[at]!;
    const version = this.#findVersion(slot, modRevision);
    if (version === 0) return keyValueWithoutValue(this.#readRecord(modRevision, subs[at]!), this.#request);
    const { table } = this.#mvcc.index;
    const key = table.key(slot);
    this.#bytesLeft -= key.length + RECORD_OVERHEAD_BYTES;
    const createRevision = table.createdMain(slot);
    return viewKeyValue({ key, createRevision, modRevision, version, value: EMPTY_BYTES, lease: 0n });
  }

  /** Returns the version of a put from the index, or 0 if the request needs its record. */
  #findVersion(slot: number, main: number): number {
    return this.#request.sortTarget === SortTarget.Value ? 0 : this.#mvcc.index.table.versionAt(slot, main);
  }

  #readRecord(main: number, sub: number): Uint8Array {
    const record = this.#mvcc.record(main, sub);
    this.#bytesLeft -= record.length + RECORD_OVERHEAD_BYTES;
    return record;
  }
}
