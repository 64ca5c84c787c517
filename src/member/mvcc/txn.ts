/**
 * Single writes and transactions over the key space, in etcd's order of steps.
 *
 *   txn:  compares of all levels, against the state before ─> the branches taken are fixed
 *         ─> preconditions of every operation in them, in order ─> the first that fails ends it without any effect (V6)
 *         ─> operations in order, each seeing the changes of those before it ─> one revision for all
 *
 * Results are collected only for a client of this member, and only within the budget of the response. This must not
 * change what is stored, nor whether the transaction fails, because the members would diverge (S9, etcd #18667).
 */
import { assert } from '../../base/assert.js';
import { compareBytes, EMPTY_BYTES } from '../../base/bytes.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { type DeleteRangeRequest, decodeKeyValue, type PutRequest, type RangeRequest } from '../../wire/kv.js';
import {
  type Compare,
  CompareResult,
  CompareTarget,
  type OpResult,
  type RequestOp,
  type TxnRequest,
  type TxnResult,
} from '../../wire/txn.js';
import type { Mvcc } from './mvcc.js';
import { executeRange, rangeEndOf, revisionError } from './range.js';
import { copyRecord } from './record.js';
import type { ResponseBudget } from './response-budget.js';

/** Looks up leases. A key is attached to the lease that its record names. */
export interface LeaseLookup {
  has(id: bigint): boolean;
}

interface PutOutcome {
  readonly revision: number;
  /** A copy of the previous record, if it was requested and exists. */
  readonly prevKv: Uint8Array | undefined;
}

interface DeleteOutcome {
  readonly revision: number;
  readonly deleted: number;
  readonly prevKvs: readonly Uint8Array[];
}

interface TxnOutcome {
  readonly revision: number;
  /** Undefined if no client waits for the response, or if it is too large. */
  readonly result: TxnResult | undefined;
}

/** Applies a put outside of a transaction. */
export function applyPut(
  mvcc: Mvcc,
  leases: LeaseLookup,
  request: PutRequest,
  budget: ResponseBudget,
): PutOutcome | EtcdErrorCode {
  const error = putError(mvcc, leases, request);
  if (error !== undefined) return error;
  mvcc.begin();
  const outcome = put(mvcc, request, budget);
  mvcc.end();
  return outcome;
}

/** Applies a deletion outside of a transaction. */
export function applyDeleteRange(mvcc: Mvcc, request: DeleteRangeRequest, budget: ResponseBudget): DeleteOutcome {
  mvcc.begin();
  const outcome = deleteRange(mvcc, request, budget);
  mvcc.end();
  return outcome;
}

/** Applies a transaction with writes. */
export function applyTxn(
  mvcc: Mvcc,
  leases: LeaseLookup,
  request: TxnRequest,
  budget: ResponseBudget,
): TxnOutcome | EtcdErrorCode {
  const path = evaluatePath(mvcc, request);
  const error = checkPreconditions(mvcc, leases, request, new PathCursor(path));
  if (error !== undefined) return error;
  mvcc.begin();
  const result = execute(mvcc, request, new PathCursor(path), budget);
  return { revision: mvcc.end(), result };
}

/** Returns the branch that a read-only transaction takes in the current state, or the error of an unreadable range. */
export function chooseRanges(
  mvcc: Mvcc,
  request: TxnRequest,
): { readonly succeeded: boolean; readonly ranges: readonly RangeRequest[] } | EtcdErrorCode {
  const succeeded = request.compare.every(compare => evaluateCompare(mvcc, compare));
  const ranges: RangeRequest[] = [];
  for (const op of succeeded ? request.success : request.failure) {
    assert(op.kind === 'range', 'a transaction that only reads has no other operation');
    const error = innerRangeError(mvcc, op.request);
    if (error !== undefined) return error;
    ranges.push(op.request);
  }
  return { succeeded, ranges };
}

/** Steps through the outcomes of the compares in the order of the transactions. */
class PathCursor {
  readonly #path: readonly boolean[];
  #at = 0;

  constructor(path: readonly boolean[]) {
    this.#path = path;
  }

  next(): boolean {
    const succeeded = this.#path[this.#at];
    assert(succeeded !== undefined, 'every transaction of the path was compared');
    this.#at += 1;
    return succeeded;
  }
}

/**
 * The outcome of the transaction's compares, followed by those of the nested transactions in the chosen branch, in
 * order.
 */
function evaluatePath(mvcc: Mvcc, request: TxnRequest, path: boolean[] = []): boolean[] {
  const succeeded = request.compare.every(compare => evaluateCompare(mvcc, compare));
  path.push(succeeded);
  for (const op of succeeded ? request.success : request.failure) {
    if (op.kind === 'txn') evaluatePath(mvcc, op.request, path);
  }
  return path;
}

/** Whether every key of the compare's range satisfies it; without any key, a missing key is compared. */
function evaluateCompare(mvcc: Mvcc, compare: Compare): boolean {
  const { index } = mvcc;
  const { slots } = index.select(compare.key, rangeEndOf(compare.rangeEnd), mvcc.currentRevision, 0);
  if (slots.length === 0) return compare.target !== CompareTarget.Value && evaluateForMissingKey(compare);
  return slots.every(slot => evaluateForKey(mvcc, compare, slot));
}

function evaluateForMissingKey(compare: Compare): boolean {
  if (compare.target === CompareTarget.Lease) return decide(compare, compareIntegers(0n, leaseOperand(compare)));
  return decide(compare, compareIntegers(0, integerOperand(compare)));
}

function evaluateForKey(mvcc: Mvcc, compare: Compare, slot: number): boolean {
  const { table } = mvcc.index;
  switch (compare.target) {
    case CompareTarget.Version:
      return decide(compare, compareIntegers(table.version(slot), integerOperand(compare)));
    case CompareTarget.Create:
      return decide(compare, compareIntegers(table.createdMain(slot), integerOperand(compare)));
    case CompareTarget.Mod:
      return decide(compare, compareIntegers(table.newestMain(slot), integerOperand(compare)));
    case CompareTarget.Value: {
      const { value } = decodeKeyValue(mvcc.record(table.newestMain(slot), table.newestSub(slot)));
      const operand = compare.operand === CompareTarget.Value ? compare.value : EMPTY_BYTES;
      return decide(compare, compareBytes(value, operand));
    }
    case CompareTarget.Lease: {
      const { lease } = decodeKeyValue(mvcc.record(table.newestMain(slot), table.newestSub(slot)));
      return decide(compare, compareIntegers(lease, leaseOperand(compare)));
    }
    default:
      return decide(compare, 0);
  }
}

function integerOperand(compare: Compare): number {
  return compare.operand === compare.target ? compare.integer : 0;
}

function leaseOperand(compare: Compare): bigint {
  return compare.operand === CompareTarget.Lease ? compare.lease : 0n;
}

function compareIntegers<T extends number | bigint>(left: T, right: T): number {
  if (left === right) return 0;
  return left < right ? -1 : 1;
}

/** An unknown result number is true, as in etcd. */
function decide(compare: Compare, order: number): boolean {
  switch (compare.result) {
    case CompareResult.Equal:
      return order === 0;
    case CompareResult.Greater:
      return order > 0;
    case CompareResult.Less:
      return order < 0;
    case CompareResult.NotEqual:
      return order !== 0;
    default:
      return true;
  }
}

function branch(request: TxnRequest, path: PathCursor): readonly RequestOp[] {
  return path.next() ? request.success : request.failure;
}

/** The error of the first precondition that fails; undefined if all operations can run. */
function checkPreconditions(
  mvcc: Mvcc,
  leases: LeaseLookup,
  request: TxnRequest,
  path: PathCursor,
): EtcdErrorCode | undefined {
  for (const op of branch(request, path)) {
    let error: EtcdErrorCode | undefined;
    if (op.kind === 'range') error = innerRangeError(mvcc, op.request);
    else if (op.kind === 'put') error = putError(mvcc, leases, op.request);
    else if (op.kind === 'txn') error = checkPreconditions(mvcc, leases, op.request, path);
    if (error !== undefined) return error;
  }
  return undefined;
}

/** Within a transaction only 0 means the newest revision. A negative one is older than any. */
function innerRangeError(mvcc: Mvcc, { revision }: RangeRequest): EtcdErrorCode | undefined {
  if (revision < 0 && revision < mvcc.compactRevision) return EtcdErrorCode.Compacted;
  return revisionError(mvcc, revision);
}

function putError(mvcc: Mvcc, leases: LeaseLookup, request: PutRequest): EtcdErrorCode | undefined {
  if (request.lease !== 0n && !leases.has(request.lease)) return EtcdErrorCode.LeaseNotFound;
  return hasPrevious(mvcc, request) ? undefined : EtcdErrorCode.KeyNotFound;
}

/** Whether the previous record that ignore_value and ignore_lease refer to exists. */
function hasPrevious(mvcc: Mvcc, request: PutRequest): boolean {
  if (!request.ignoreValue && !request.ignoreLease) return true;
  const slot = mvcc.index.find(request.key);
  return slot !== -1 && mvcc.index.table.live(slot);
}

function execute(mvcc: Mvcc, request: TxnRequest, path: PathCursor, budget: ResponseBudget): TxnResult | undefined {
  const succeeded = path.next();
  const responses: OpResult[] = [];
  for (const op of succeeded ? request.success : request.failure) {
    if (op.kind === 'put') {
      const { revision, prevKv } = put(mvcc, op.request, budget);
      if (budget.collects) responses.push({ kind: 'put', revision, prevKv });
    } else if (op.kind === 'deleteRange') {
      const { revision, deleted, prevKvs } = deleteRange(mvcc, op.request, budget);
      if (budget.collects) responses.push({ kind: 'deleteRange', revision, deleted, prevKvs });
    } else if (op.kind === 'txn') {
      const result = execute(mvcc, op.request, path, budget);
      if (result !== undefined) responses.push({ kind: 'txn', result });
    } else if (op.kind === 'range' && budget.collects) {
      const revision = mvcc.readRevision;
      const result = executeRange(mvcc, op.request);
      for (const record of result.kvs) budget.add(record);
      responses.push({ kind: 'range', revision, result });
    }
  }
  return budget.collects ? { succeeded, responses } : undefined;
}

/** Executes a put within an open write. The previous record must exist if ignore_value or ignore_lease is set. */
function put(mvcc: Mvcc, request: PutRequest, budget: ResponseBudget): PutOutcome {
  let { value, lease } = request;
  let prevKv: Uint8Array | undefined;
  if (request.ignoreValue || request.ignoreLease || (budget.collects && request.prevKv)) {
    const previous = mvcc.get(request.key);
    if (previous !== undefined) {
      // `value` also uses the copy, because the record is a view that the next store call invalidates.
      prevKv = copyRecord(previous);
      const kv = decodeKeyValue(prevKv);
      if (request.ignoreValue) value = kv.value;
      if (request.ignoreLease) lease = kv.lease;
    }
  }
  const revision = mvcc.put(request.key, value, lease);
  if (!request.prevKv || prevKv === undefined || !budget.collects) return { revision, prevKv: undefined };
  budget.add(prevKv);
  return { revision, prevKv };
}

/** Executes a deletion within an open write. */
function deleteRange(mvcc: Mvcc, request: DeleteRangeRequest, budget: ResponseBudget): DeleteOutcome {
  const prevKvs: Uint8Array[] = [];
  const collect = (main: number, sub: number): void => {
    if (!budget.collects) return;
    const record = copyRecord(mvcc.record(main, sub));
    budget.add(record);
    prevKvs.push(record);
  };
  const deleted = mvcc.deleteRange(request.key, rangeEndOf(request.rangeEnd), request.prevKv ? collect : undefined);
  return { revision: mvcc.readRevision, deleted, prevKvs };
}
