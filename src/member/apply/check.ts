/**
 * Checks of KV requests that do not depend on the store. They run before a request is proposed or read, in etcd's
 * order.
 *
 * Every function returns the first error; undefined if there is none. Keys are compared as latin1 strings: with one
 * character for each byte, the order of strings is that of the bytes.
 */
import { EtcdErrorCode } from '../../wire/errors.js';
import type { DeleteRangeRequest, PutRequest, RangeRequest } from '../../wire/kv.js';
import { SortOrder, SortTarget } from '../../wire/kv.js';
import { isFiltered } from '../../wire/range-order.js';
import type { RequestOp, TxnRequest } from '../../wire/txn.js';

export function checkRange(request: RangeRequest): EtcdErrorCode | undefined {
  if (request.key.length === 0) return EtcdErrorCode.EmptyKey;
  const { sortOrder, sortTarget } = request;
  const known =
    sortOrder >= SortOrder.None &&
    sortOrder <= SortOrder.Descend &&
    sortTarget >= SortTarget.Key &&
    sortTarget <= SortTarget.Value;
  return known ? undefined : EtcdErrorCode.InvalidSortOption;
}

/**
 * Checks a range that is streamed in chunks. Each chunk is a separate read, so the result cannot be sorted or filtered.
 */
export function checkRangeStream(request: RangeRequest): EtcdErrorCode | undefined {
  const error = checkRange(request);
  if (error !== undefined) return error;
  const { sortOrder, sortTarget } = request;
  const inKeyOrder = sortOrder === SortOrder.None || (sortOrder === SortOrder.Ascend && sortTarget === SortTarget.Key);
  if (!inKeyOrder) return EtcdErrorCode.StreamSorted;
  if (isFiltered(request)) return EtcdErrorCode.StreamFiltered;
  return sortTarget === SortTarget.Key ? undefined : EtcdErrorCode.StreamSortTarget;
}

export function checkPut(request: PutRequest): EtcdErrorCode | undefined {
  if (request.key.length === 0) return EtcdErrorCode.EmptyKey;
  if (request.ignoreValue && request.value.length !== 0) return EtcdErrorCode.ValueProvided;
  if (request.ignoreLease && request.lease !== 0n) return EtcdErrorCode.LeaseProvided;
  return undefined;
}

export function checkDeleteRange(request: DeleteRangeRequest): EtcdErrorCode | undefined {
  return request.key.length === 0 ? EtcdErrorCode.EmptyKey : undefined;
}

/** `maxTxnOps` is --max-txn-ops. Nested transactions share the limit of their parents. */
export function checkTxn(request: TxnRequest, maxTxnOps: number): EtcdErrorCode | undefined {
  return (
    checkTxnShape(request, maxTxnOps) ?? checkDuplicateKeys(request.success) ?? checkDuplicateKeys(request.failure)
  );
}

/** Whether the transaction only has ranges, at any depth. It is then not written to the log. */
export function isReadOnly(request: TxnRequest): boolean {
  return [...request.success, ...request.failure].every(op => op.kind === 'range');
}

/** Whether all ranges of a read-only transaction are serializable. It is then served without a ReadIndex. */
export function isSerializable(request: TxnRequest): boolean {
  return [...request.success, ...request.failure].every(op => op.kind === 'range' && op.request.serializable);
}

function checkTxnShape(request: TxnRequest, maxTxnOps: number): EtcdErrorCode | undefined {
  const { compare, success, failure } = request;
  const ops = Math.max(compare.length, success.length, failure.length);
  if (ops > maxTxnOps) return EtcdErrorCode.TooManyOps;
  if (compare.some(({ key }) => key.length === 0)) return EtcdErrorCode.EmptyKey;
  for (const op of [...success, ...failure]) {
    const error = checkOp(op, maxTxnOps - ops);
    if (error !== undefined) return error;
  }
  return undefined;
}

function checkOp(op: RequestOp, opsLeft: number): EtcdErrorCode | undefined {
  if (op.kind === 'range') return checkRange(op.request);
  if (op.kind === 'put') return checkPut(op.request);
  if (op.kind === 'deleteRange') return checkDeleteRange(op.request);
  return op.kind === 'txn' ? checkTxnShape(op.request, opsLeft) : EtcdErrorCode.KeyNotFound;
}

/** The write set of a list of operations: the keys that it may put and the ranges that it may delete. */
interface Writes {
  readonly puts: ReadonlySet<string>;
  readonly deletes: KeyRanges;
}

function checkDuplicateKeys(ops: readonly RequestOp[]): EtcdErrorCode | undefined {
  return collectWrites(ops) === undefined ? EtcdErrorCode.DuplicateKey : undefined;
}

/**
 * Collects what `ops` may write. Returns undefined if a key is put twice, or put and deleted. Deletes may overlap, and
 * so may the two branches of a nested transaction, because only one of them runs.
 *
 * Two gaps in etcd's check remain, because members must agree with etcd on what gets into the log. Puts of an earlier
 * nested transaction do not conflict with deletes of a later one. A delete without an upper bound (a range_end of one
 * zero byte) conflicts with nothing, because its end is taken literally.
 */
function collectWrites(ops: readonly RequestOp[]): Writes | undefined {
  const puts = new Set<string>();
  const deletes = new KeyRanges();
  for (const op of ops) if (op.kind === 'deleteRange') deletes.add(...boundsOf(op.request));
  for (const op of ops) {
    if (op.kind !== 'txn') continue;
    const success = collectWrites(op.request.success);
    const failure = success === undefined ? undefined : collectWrites(op.request.failure);
    if (success === undefined || failure === undefined) return undefined;
    const either = new Set([...success.puts, ...failure.puts]);
    for (const key of either) if (puts.has(key) || deletes.covers(key)) return undefined;
    for (const key of either) puts.add(key);
    deletes.addAll(success.deletes);
    deletes.addAll(failure.deletes);
  }
  for (const op of ops) {
    if (op.kind !== 'put') continue;
    const key = latin1(op.request.key);
    if (puts.has(key) || deletes.covers(key)) return undefined;
    puts.add(key);
  }
  return { puts, deletes };
}

/** The range [start, end) of a delete. For a single key, `end` is its immediate successor. */
function boundsOf(request: DeleteRangeRequest): [start: string, end: string] {
  const start = latin1(request.key);
  return [start, request.rangeEnd.length === 0 ? `${start}\0` : latin1(request.rangeEnd)];
}

/** A set of keys as ranges. They are sorted and disjoint, so that a lookup takes one binary search. */
class KeyRanges {
  readonly #starts: string[] = [];
  readonly #ends: string[] = [];

  /** Adds [start, end). */
  add(start: string, end: string): void {
    if (end <= start) return;
    const first = firstAbove(this.#ends, start, true);
    let last = first;
    while (last < this.#starts.length && this.#starts[last]! <= end) last += 1;
    const merged = last - first;
    const from = merged > 0 && this.#starts[first]! < start ? this.#starts[first]! : start;
    const to = merged > 0 && this.#ends[last - 1]! > end ? this.#ends[last - 1]! : end;
    this.#starts.splice(first, merged, from);
    this.#ends.splice(first, merged, to);
  }

  addAll(others: KeyRanges): void {
    others.#starts.forEach((start, at) => {
      this.add(start, others.#ends[at]!);
    });
  }

  covers(key: string): boolean {
    const at = firstAbove(this.#ends, key, false);
    return at < this.#starts.length && this.#starts[at]! <= key;
  }
}

/** Returns the position of the first string greater than `bound`, or equal to it if `inclusive`. */
function firstAbove(texts: readonly string[], bound: string, inclusive: boolean): number {
  let low = 0;
  let high = texts.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const text = texts[middle]!;
    if (text < bound || (text === bound && !inclusive)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function latin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1');
}
