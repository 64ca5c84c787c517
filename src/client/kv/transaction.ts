/** The types of transactions and their results, with their validation, encoding and decoding. */

import { ProtoReader, ProtoWriter, WireType } from '../../base/proto.js';
import { optionRules } from '../../runtime/option-rules.js';
import {
  ARRAY,
  BYTES,
  type Bytes,
  INTEGER,
  isRecord,
  isThenable,
  LEASE,
  mustBe,
  oneOf,
  orNull,
  UNCHECKED,
} from '../../runtime/value-rules.js';
import { CompareResult, CompareTarget } from '../../wire/txn.js';
import { checkOptions, checkProperties, invalidArgument, within } from '../arguments.js';
import { withIterator } from '../display.js';
import { Namespace } from './namespace.js';
import { parseRange, type Range, toBytes } from './ranges.js';
import {
  type DeleteSettings,
  type LeaseRef,
  OPERATION_OPTIONS,
  type PutSettings,
  type RangeSettings,
  toLeaseId,
  writeDelete,
  writePut,
  writeRange,
} from './requests.js';
import {
  type DeleteResult,
  type PutResult,
  type RangeResult,
  readDeleteResult,
  readPutResult,
  readRangeResult,
  readRevision,
} from './results.js';

/**
 * A condition of a transaction. It compares one field of a key, or of every key in a range, with an operand. The
 * operator `is` defaults to `'='`. A key that does not exist has version 0.
 *
 * @example
 * const isAbsent: Comparison = { key: 'leader', version: 0 };
 * const hasChanged: Comparison = { key: 'config', is: '>', modRevision: 41 };
 */
export type Comparison = { readonly key: Range; readonly is?: '=' | '!=' | '<' | '>' } & (
  | { readonly version: number }
  | { readonly createRevision: number }
  | { readonly modRevision: number }
  | { readonly value: Bytes }
  | { readonly lease: LeaseRef }
);

/** An operation in a transaction: a put, get, delete or nested transaction, with the settings of the matching call. */
export type Operation =
  | ({ readonly put: Bytes; readonly value: Bytes } & PutSettings)
  | ({ readonly get: Range } & RangeSettings)
  | ({ readonly delete: Range } & DeleteSettings)
  | { readonly txn: Transaction };

/** An atomic if-then-else over keys, for `client.txn()`. */
export interface Transaction {
  /** The conditions, all of which must be true. An empty list is true. */
  readonly compare?: readonly Comparison[];
  /** The operations to apply if all conditions are true. */
  readonly success?: readonly Operation[];
  /** The operations to apply otherwise. */
  readonly failure?: readonly Operation[];
}

/** The result of one operation in a transaction. `kind` names the operation. */
export type OperationResult =
  | ({ readonly kind: 'put' } & PutResult)
  | ({ readonly kind: 'get' } & RangeResult)
  | ({ readonly kind: 'delete' } & DeleteResult)
  | ({ readonly kind: 'txn' } & TxnResult);

/** The result of a transaction. */
export interface TxnResult {
  /** True if all comparisons were true, so that the `success` branch ran. */
  readonly succeeded: boolean;
  /** One result for each operation of the branch that ran, in order. */
  readonly responses: readonly OperationResult[];
  /** The store's revision after the transaction. */
  readonly revision: number;
}

/** The result of the operation `Op`. */
export type OperationResultOf<Op> = Op extends { readonly put: unknown }
  ? Extract<OperationResult, { kind: 'put' }>
  : Op extends { readonly get: unknown }
    ? Extract<OperationResult, { kind: 'get' }>
    : Op extends { readonly delete: unknown }
      ? Extract<OperationResult, { kind: 'delete' }>
      : Op extends { readonly txn: infer Nested }
        ? { readonly kind: 'txn' } & TxnResultOf<Nested>
        : never;

/** The results of a branch. Positions that the compiler cannot know have the type {@link OperationResult}. */
export type BranchResults<Ops> = {
  readonly [At in keyof Ops as At extends `${number}` ? At : never]: OperationResultOf<Ops[At]>;
} & readonly OperationResult[];

/**
 * The result of the transaction `Txn`. Checking `succeeded` gives each response the type of its operation. A transaction
 * without comparisons always succeeds, so it needs no check.
 */
export type TxnResultOf<Txn> = { readonly revision: number } & ('compare' extends keyof Txn
  ?
      | { readonly succeeded: true; readonly responses: BranchResults<Txn[keyof Txn & 'success']> }
      | { readonly succeeded: false; readonly responses: BranchResults<Txn[keyof Txn & 'failure']> }
  : { readonly succeeded: boolean; readonly responses: BranchResults<Txn[keyof Txn & 'success']> });

/** Matches a transaction without misspelled properties, which the compiler does not check for an inferred type. */
export type ExactTransaction<Txn> = {
  readonly [Part in keyof Txn]: Part extends keyof Transaction
    ? ExactElements<Txn[Part], NonNullable<Transaction[Part]>[number]>
    : never;
};

/** Matches a list whose elements have only the properties that some member of the union `Known` has. */
export type ExactElements<List, Known> = {
  readonly [At in keyof List]: {
    readonly [Name in keyof List[At]]: Name extends (Known extends unknown ? keyof Known : never) ? unknown : never;
  };
};

const RESULTS = {
  '=': CompareResult.Equal,
  '!=': CompareResult.NotEqual,
  '<': CompareResult.Less,
  '>': CompareResult.Greater,
} as const;

const TRANSACTION_PROPERTIES = optionRules<Transaction>({ compare: ARRAY, success: ARRAY, failure: ARRAY });
const NESTED_TXN_OPTIONS = optionRules({ txn: UNCHECKED });
const OPERAND_RULES = { version: INTEGER, createRevision: INTEGER, modRevision: INTEGER, value: BYTES, lease: LEASE };
const OPERANDS = Object.keys(OPERAND_RULES) as readonly Operand[];
const COMPARISON_PROPERTIES = optionRules({
  key: UNCHECKED,
  is: orNull(oneOf(Object.keys(RESULTS))),
  ...OPERAND_RULES,
});

type Operand = keyof typeof OPERAND_RULES;
type Operands = Readonly<
  Record<'version' | 'createRevision' | 'modRevision', number> & { value: Bytes; lease: LeaseRef }
>;

const scratch = new ProtoWriter();

/** Encodes a TxnRequest. Throws a TypeError for an invalid transaction. */
export function encodeTxn(transaction: Transaction, namespace = Namespace.ROOT): Uint8Array {
  writeTxn(scratch.reset(), namespace, transaction);
  return scratch.finish();
}

function writeTxn(writer: ProtoWriter, namespace: Namespace, transaction: Transaction): void {
  checkProperties(transaction, 'transaction', TRANSACTION_PROPERTIES);
  const { compare = [], success = [], failure = [] } = transaction;
  for (const [at, comparison] of compare.entries()) {
    const start = writer.open(1);
    within(`compare[${at}]`, () => writeComparison(writer, namespace, comparison));
    writer.close(start);
  }
  for (const [at, operation] of success.entries()) {
    within(`success[${at}]`, () => writeOperation(writer, namespace, 2, operation));
  }
  for (const [at, operation] of failure.entries()) {
    within(`failure[${at}]`, () => writeOperation(writer, namespace, 3, operation));
  }
}

function writeComparison(writer: ProtoWriter, namespace: Namespace, comparison: Comparison): void {
  checkProperties(comparison, 'comparison', COMPARISON_PROPERTIES);
  const { key, rangeEnd } = namespace.toStoreBounds(parseRange(comparison.key, 'key'));
  const operands = comparison as Comparison & Operands;
  const operand = findOperand(operands);
  writer.int64Field(1, RESULTS[comparison.is ?? '=']);
  if (operand === 'version') {
    writeOperand(writer, CompareTarget.Version, key, 4, operands.version);
  } else if (operand === 'createRevision') {
    writeOperand(writer, CompareTarget.Create, key, 5, operands.createRevision);
  } else if (operand === 'modRevision') {
    writeOperand(writer, CompareTarget.Mod, key, 6, operands.modRevision);
  } else if (operand === 'value') {
    writer.int64Field(2, CompareTarget.Value);
    writer.bytesField(3, key);
    writer.messageField(7, toBytes(operands.value, 'value'));
  } else {
    writer.int64Field(2, CompareTarget.Lease);
    writer.bytesField(3, key);
    writer.tag(8, WireType.Varint);
    writer.bigint64(toLeaseId(operands.lease));
  }
  writer.bytesField(64, rangeEnd);
}

/** Returns the name of the comparison's operand. Throws unless exactly one is defined. */
function findOperand(comparison: Partial<Operands>): Operand {
  const [operand, second] = OPERANDS.filter(name => comparison[name] !== undefined);
  if (second !== undefined) {
    throw invalidArgument(`a comparison cannot have both ${operand} and ${second}; write one comparison for each`);
  }
  if (operand !== undefined) return operand;
  const missing = OPERANDS.find(name => name in comparison);
  if (missing === undefined) throw invalidArgument(`a comparison needs an operand; add one of ${OPERANDS.join(', ')}`);
  const remedy = missing === 'value' || missing === 'lease' ? 'version: 0' : `${missing}: 0`;
  throw invalidArgument(`${missing} is undefined; to test that a key does not exist, compare with ${remedy}`);
}

/** Writes an integer operand. It belongs to a oneof, so it is written even if it is zero. */
function writeOperand(writer: ProtoWriter, target: number, key: Uint8Array, field: number, operand: number): void {
  writer.int64Field(2, target);
  writer.bytesField(3, key);
  writer.tag(field, WireType.Varint);
  writer.int64(operand);
}

function writeOperation(writer: ProtoWriter, namespace: Namespace, branch: number, operation: Operation): void {
  if (!isRecord(operation)) throw invalidOperation(operation);
  const outer = writer.open(branch);
  if ('put' in operation) {
    checkOptions(operation, OPERATION_OPTIONS.put);
    const start = writer.open(2);
    writePut(writer, namespace, operation.put, operation.value, operation);
    writer.close(start);
  } else if ('get' in operation) {
    checkOptions(operation, OPERATION_OPTIONS.get);
    const start = writer.open(1);
    writeRange(writer, namespace, operation.get, operation);
    writer.close(start);
  } else if ('delete' in operation) {
    checkOptions(operation, OPERATION_OPTIONS.delete);
    const start = writer.open(3);
    writeDelete(writer, namespace, operation.delete, operation);
    writer.close(start);
  } else if ('txn' in operation) {
    checkOptions(operation, NESTED_TXN_OPTIONS);
    const start = writer.open(4);
    writeTxn(writer, namespace, operation.txn);
    writer.close(start);
  } else {
    throw invalidOperation(operation);
  }
  writer.close(outer);
}

function invalidOperation(operation: unknown): TypeError {
  const expected = '{ put, value }, { get }, { delete } or { txn }';
  // Awaiting `client.put(...)` here would run it outside the transaction.
  if (isThenable(operation)) return invalidArgument(`an operation must be ${expected}, not the Promise of a call`);
  if (isRecord(operation)) return invalidArgument(`an operation must be ${expected}; add one of these properties`);
  return invalidArgument(`an operation ${mustBe(expected, operation)}`);
}

export function decodeTxnResult(response: Uint8Array, namespace = Namespace.ROOT): TxnResult {
  return readTxnResult(new ProtoReader(response), namespace);
}

function readTxnResult(reader: ProtoReader, namespace: Namespace): TxnResult {
  const responses: OperationResult[] = [];
  let succeeded = false;
  let revision = 0;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) revision = readRevision(reader);
    else if (tag === 0x10) succeeded = reader.bool();
    else if (tag === 0x1a) responses.push(...readOperationResults(reader, namespace));
    else reader.skip(tag);
  }
  return { succeeded, responses, revision };
}

/** Reads one ResponseOp. Returns its result, or an empty array if this client does not know its type. */
function readOperationResults(reader: ProtoReader, namespace: Namespace): OperationResult[] {
  const results: OperationResult[] = [];
  const outer = reader.enter();
  while (reader.more()) {
    const tag = reader.tag();
    if (tag !== 0x0a && tag !== 0x12 && tag !== 0x1a && tag !== 0x22) {
      reader.skip(tag);
      continue;
    }
    const end = reader.enter();
    if (tag === 0x0a) results.push(withIterator({ kind: 'get' as const, ...readRangeResult(reader, namespace) }));
    else if (tag === 0x12) results.push({ kind: 'put', ...readPutResult(reader, namespace) });
    else if (tag === 0x1a) results.push({ kind: 'delete', ...readDeleteResult(reader, namespace) });
    else results.push({ kind: 'txn', ...readTxnResult(reader, namespace) });
    reader.leave(end);
  }
  reader.leave(outer);
  return results;
}
