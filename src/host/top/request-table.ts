/**
 * Sums trace records by group and method, in bounded memory. Pure.
 *
 * When the table is full, it keeps its busiest rows. As in the Space-Saving algorithm, a new row's rank begins at the
 * highest rank that was evicted, so a key that becomes hot late displaces the older rows. The figures of a row cover only
 * the calls since it last entered the table.
 */
import { selectBusiest, type TopGrouping, type TopRow } from '../../base/top-sample.js';
import { isFailure, type RequestKey, type RequestMethod, type TraceRecord } from '../../base/trace-record.js';
import { findKeyId, findPrefixId, formatClient, formatKeyId } from './groups.js';

const ROWS_MAX = 4_000;
const ROWS_KEPT = 500;
/** The logarithm of the ratio between the bounds of a latency bucket. */
const BUCKET_WIDTH = Math.log(1.03);
const DURATION_MS_MIN = 0.01;

interface Row {
  readonly id: string;
  readonly method: RequestMethod;
  readonly initialRank: number;
  /** The one key that all calls of a prefix have named, if there is one and the table has no depth. */
  onlyKey: string | undefined;
  /** The numbers of the last call that the row has counted, and of the last one that has compared a key of it. */
  lastCall: number;
  lastCompare: number;
  calls: number;
  errors: number;
  compares: number;
  comparesFailed: number;
  keysRead: number;
  bytes: number;
  totalMs: number;
  maxMs: number;
  /** The calls in each latency bucket. Absent for a single call, which is all that most keys get. */
  buckets: Map<number, number> | undefined;
}

export class RequestTable {
  /** Number of records that were added. */
  calls = 0;
  readonly #by: TopGrouping;
  readonly #depth: number | undefined;
  readonly #rowsByMethod = new Map<RequestMethod, Map<string, Row>>();
  #size = 0;
  #evictedRank = 0;

  constructor(by: TopGrouping, depth?: number) {
    this.#by = by;
    this.#depth = depth;
  }

  /** Counts a call once in each of its groups. */
  add(record: TraceRecord): void {
    this.calls += 1;
    if (this.#size >= ROWS_MAX) this.#evict();
    if (this.#by === 'client') {
      this.#count(this.#findRow(record.method, formatClient(record)), record, record.keys.some(isCompare));
    } else if (record.keys.length === 0) this.#count(this.#findRow(record.method, ''), record, false);
    else for (const key of record.keys) this.#count(this.#findKeyRow(record.method, key), record, isCompare(key));
  }

  /** Returns the `count` busiest rows of a sample that has lasted `seconds`. */
  summarize(seconds: number, count: number): { rows: TopRow[]; hasMoreRows: boolean } {
    const rows = selectBusiest(this.#listRows(), count).map(row => ({
      group: this.#by === 'client' ? row.id : formatKeyId(row.onlyKey ?? row.id),
      method: row.method,
      calls: row.calls,
      callsPerSecond: row.calls / seconds,
      errors: row.errors,
      compares: row.compares,
      comparesFailed: row.comparesFailed,
      p99Ms: findP99(row),
      totalMs: row.totalMs,
      keysReadPerCall: row.keysRead / row.calls,
      bytesPerSecond: row.bytes / seconds,
    }));
    return { rows, hasMoreRows: this.#size > rows.length };
  }

  #findKeyRow(method: RequestMethod, key: RequestKey): Row {
    if (this.#by === 'key') return this.#findRow(method, findKeyId(key));
    const row = this.#findRow(method, findPrefixId(key, this.#depth));
    if (this.#depth !== undefined) return row;
    if (row.calls === 0) row.onlyKey = key.rangeEnd.length === 0 ? findKeyId(key) : undefined;
    else if (row.onlyKey !== undefined && row.onlyKey !== findKeyId(key)) row.onlyKey = undefined;
    return row;
  }

  #findRow(method: RequestMethod, id: string): Row {
    return this.#rowsByMethod.get(method)?.get(id) ?? this.#insert(createRow(method, id, this.#evictedRank));
  }

  #insert(row: Row): Row {
    const rows = this.#rowsByMethod.get(row.method) ?? new Map<string, Row>();
    this.#rowsByMethod.set(row.method, rows.set(row.id, row));
    this.#size += 1;
    return row;
  }

  #count(row: Row, record: TraceRecord, isCompared: boolean): void {
    const { code, succeeded, durationMs, keysRead = 0, requestBytes = 0, responseBytes = 0 } = record;
    if (isCompared && succeeded !== undefined && row.lastCompare !== this.calls) {
      row.lastCompare = this.calls;
      row.compares += 1;
      if (!succeeded) row.comparesFailed += 1;
    }
    if (row.lastCall === this.calls) return;
    row.lastCall = this.calls;
    if (row.calls > 0) {
      row.buckets ??= new Map([[bucketOf(row.maxMs), 1]]);
      const bucket = bucketOf(durationMs);
      row.buckets.set(bucket, (row.buckets.get(bucket) ?? 0) + 1);
    }
    row.calls += 1;
    if (isFailure(row.method, code)) row.errors += 1;
    row.keysRead += keysRead;
    row.bytes += requestBytes + responseBytes;
    row.totalMs += durationMs;
    row.maxMs = Math.max(row.maxMs, durationMs);
  }

  #evict(): void {
    const rows = this.#listRows();
    const kept = new Set(selectBusiest(rows, ROWS_KEPT, rankOf));
    this.#rowsByMethod.clear();
    this.#size = 0;
    for (const row of rows) {
      if (kept.has(row)) this.#insert(row);
      else this.#evictedRank = Math.max(this.#evictedRank, rankOf(row));
    }
  }

  #listRows(): Row[] {
    return [...this.#rowsByMethod.values()].flatMap(rows => [...rows.values()]);
  }
}

function createRow(method: RequestMethod, id: string, initialRank: number): Row {
  return {
    id,
    method,
    initialRank,
    onlyKey: undefined,
    lastCall: 0,
    lastCompare: 0,
    calls: 0,
    errors: 0,
    compares: 0,
    comparesFailed: 0,
    keysRead: 0,
    bytes: 0,
    totalMs: 0,
    maxMs: 0,
    buckets: undefined,
  };
}

function rankOf({ initialRank, calls }: Row): number {
  return initialRank + calls;
}

function isCompare({ operation }: RequestKey): boolean {
  return operation === 'compare';
}

function bucketOf(durationMs: number): number {
  return Math.ceil(Math.log(Math.max(durationMs, DURATION_MS_MIN)) / BUCKET_WIDTH);
}

function findP99({ buckets = new Map(), calls, maxMs }: Row): number {
  let slower = 0;
  for (const [bucket, count] of [...buckets].sort(([left], [right]) => right - left)) {
    slower += count;
    if (slower > calls / 100) return Math.min(maxMs, Math.exp(bucket * BUCKET_WIDTH));
  }
  return maxMs;
}
