/** The options of the KV calls, and the encoding of their requests. */

import { ProtoWriter } from '../../base/proto.js';
import { optionRules } from '../../runtime/option-rules.js';
import {
  BOOLEAN,
  BYTES,
  type Bytes,
  isBytes,
  isObject,
  LEASE,
  mustBe,
  NON_NEGATIVE_INTEGER,
  oneOf,
  orNull,
  UNCHECKED,
  UPPER_BOUND,
} from '../../runtime/value-rules.js';
import { SortOrder, SortTarget } from '../../wire/kv.js';
import { CALL_RULES, checkArgument, invalidArgument } from '../arguments.js';
import type { CallOptions } from '../channel.js';
import { checkText } from '../text.js';
import { Namespace } from './namespace.js';
import { parseRange, type Range, toBytes } from './ranges.js';

/** A lease, or its id. */
export type LeaseRef = bigint | { readonly id: bigint };

/** Returns the id of a lease. Throws a TypeError if the argument is neither a lease nor an id. */
export function toLeaseId(lease: LeaseRef): bigint {
  checkArgument(lease, 'lease', LEASE);
  return typeof lease === 'bigint' ? lease : lease.id;
}

/** The settings of a put, as a call or as an operation in a transaction. */
export interface PutSettings {
  /** The lease to attach the key to. Without it, the key is detached from any lease. */
  readonly lease?: LeaseRef;
  /**
   * Returns the previous key-value pair.
   *
   * @default false
   */
  readonly previous?: boolean;
  /**
   * Keeps the current value. The key must exist, and the value argument must be empty.
   *
   * @default false
   */
  readonly ignoreValue?: boolean;
  /**
   * Keeps the current lease. The key must exist.
   *
   * @default false
   */
  readonly ignoreLease?: boolean;
}

/** The settings for reading a key. */
export interface GetSettings {
  /** The revision to read at. By default, the current one. */
  readonly revision?: number;
  /**
   * Reads the connected member's local state without contacting a quorum. Faster, but possibly stale.
   *
   * @default false
   */
  readonly serializable?: boolean;
}

/** The settings for reading a range, as a call or as an operation in a transaction. */
export interface RangeSettings extends GetSettings {
  /** Maximum number of keys to return. By default, or if 0, there is no limit. */
  readonly limit?: number;
  /**
   * The field to sort by. Among more than twelve keys, the order of ties is unspecified.
   *
   * @default 'key'
   */
  readonly sortBy?: 'key' | 'version' | 'createRevision' | 'modRevision' | 'value';
  /**
   * Sorts in descending order.
   *
   * @default false
   */
  readonly descending?: boolean;
  /**
   * Omits the values. As in etcd 3.7, the leases are omitted too, unless you sort by value.
   *
   * @default false
   */
  readonly keysOnly?: boolean;
  /**
   * Returns only the number of keys.
   *
   * @default false
   */
  readonly countOnly?: boolean;
  /** Omits keys whose `modRevision` is lower than this. */
  readonly minModRevision?: number;
  /** Omits keys whose `modRevision` is higher than this. 0 means no maximum. */
  readonly maxModRevision?: number;
  /** Omits keys whose `createRevision` is lower than this. */
  readonly minCreateRevision?: number;
  /** Omits keys whose `createRevision` is higher than this. 0 means no maximum. */
  readonly maxCreateRevision?: number;
}

/** The settings of a delete, as a call or as an operation in a transaction. */
export interface DeleteSettings {
  /**
   * Returns the deleted key-value pairs.
   *
   * @default false
   */
  readonly previous?: boolean;
}

/** The options of `client.put()`. */
export interface PutOptions extends PutSettings, CallOptions {}
/** The options of `client.get()`. */
export interface GetOptions extends GetSettings, CallOptions {}
/** The options of `client.getAll()`. */
export interface RangeOptions extends RangeSettings, CallOptions {}
/** The options of `client.delete()`. */
export interface DeleteOptions extends DeleteSettings, CallOptions {}

const SORT_TARGETS = {
  key: SortTarget.Key,
  version: SortTarget.Version,
  createRevision: SortTarget.Create,
  modRevision: SortTarget.Mod,
  value: SortTarget.Value,
} as const;

/** The rule for a boolean option. */
export const FLAG = orNull(BOOLEAN);
/** The rule for an option that is a revision. */
export const REVISION = orNull(NON_NEGATIVE_INTEGER);
/** The rule for an option that is a limit or a maximum. */
export const LIMIT = orNull(UPPER_BOUND);

const PUT_RULES = { lease: orNull(LEASE), previous: FLAG, ignoreValue: FLAG, ignoreLease: FLAG } as const;
const RANGE_RULES = {
  revision: REVISION,
  serializable: FLAG,
  limit: LIMIT,
  sortBy: orNull(oneOf(Object.keys(SORT_TARGETS))),
  descending: FLAG,
  keysOnly: FLAG,
  countOnly: FLAG,
  minModRevision: REVISION,
  maxModRevision: LIMIT,
  minCreateRevision: REVISION,
  maxCreateRevision: LIMIT,
} as const;
const DELETE_RULES = { previous: FLAG } as const;

/** The options of the calls, and of the same operations in a transaction. */
export const PUT_OPTIONS = optionRules<PutOptions>({ ...PUT_RULES, ...CALL_RULES });
export const RANGE_OPTIONS = optionRules<RangeOptions>({ ...RANGE_RULES, ...CALL_RULES });
export const GET_OPTIONS = optionRules<RangeOptions>({
  ...RANGE_RULES,
  countOnly: value => (value === true ? 'makes get() return nothing; use getAll() and read its count' : FLAG(value)),
  ...CALL_RULES,
});
export const DELETE_OPTIONS = optionRules<DeleteOptions>({ ...DELETE_RULES, ...CALL_RULES });
export const OPERATION_OPTIONS = {
  put: optionRules<{ put: Bytes; value: Bytes } & PutSettings>({ put: UNCHECKED, value: UNCHECKED, ...PUT_RULES }),
  get: optionRules<{ get: Range } & RangeSettings>({ get: UNCHECKED, ...RANGE_RULES }),
  delete: optionRules<{ delete: Range } & DeleteSettings>({ delete: UNCHECKED, ...DELETE_RULES }),
} as const;

const NONE = {};

export function encodePut(
  key: Bytes,
  value: Bytes,
  settings: PutSettings | undefined,
  namespace = Namespace.ROOT,
): Uint8Array {
  writePut(scratch.reset(), namespace, key, value, settings);
  return scratch.finish();
}

/** Encodes the read of one key. Rejects a range, of which only the first key would be returned. */
export function encodeGet(key: Bytes, settings: GetSettings | undefined, namespace = Namespace.ROOT): Uint8Array {
  if (isBytes(key)) return encodeRange(key, settings, namespace);
  const isRange = isObject(key) && ('prefix' in key || 'from' in key);
  const problem = isRange ? mustBe('a string or Uint8Array', key, 'use getAll() to read a range') : BYTES(key);
  throw invalidArgument(`key ${problem}`);
}

export function encodeRange(range: Range, settings: RangeSettings | undefined, namespace = Namespace.ROOT): Uint8Array {
  writeRange(scratch.reset(), namespace, range, settings);
  return scratch.finish();
}

export function encodeDelete(
  range: Range,
  settings: DeleteSettings | undefined,
  namespace = Namespace.ROOT,
): Uint8Array {
  writeDelete(scratch.reset(), namespace, range, settings);
  return scratch.finish();
}

export function writePut(
  writer: ProtoWriter,
  namespace: Namespace,
  key: Bytes,
  value: Bytes,
  settings: PutSettings | undefined,
): void {
  writeBytes(writer, 1, namespace.isRoot ? key : namespace.toStoreKey(toBytes(key, 'key')), 'key');
  writeBytes(writer, 2, value, 'value');
  if (settings === undefined) return;
  if (settings.lease != null) writer.bigint64Field(3, toLeaseId(settings.lease));
  writer.boolField(4, settings.previous ?? false);
  writer.boolField(5, settings.ignoreValue ?? false);
  writer.boolField(6, settings.ignoreLease ?? false);
}

export function writeRange(
  writer: ProtoWriter,
  namespace: Namespace,
  range: Range,
  settings: RangeSettings = NONE,
): void {
  const isSorted = settings.sortBy !== undefined || settings.descending !== undefined;
  writeBounds(writer, namespace, range);
  writer.int64Field(3, settings.limit ?? 0);
  writer.int64Field(4, settings.revision ?? 0);
  if (isSorted) writer.int64Field(5, settings.descending === true ? SortOrder.Descend : SortOrder.Ascend);
  writer.int64Field(6, SORT_TARGETS[settings.sortBy ?? 'key']);
  writer.boolField(7, settings.serializable ?? false);
  writer.boolField(8, settings.keysOnly ?? false);
  writer.boolField(9, settings.countOnly ?? false);
  writer.int64Field(10, settings.minModRevision ?? 0);
  writer.int64Field(11, settings.maxModRevision ?? 0);
  writer.int64Field(12, settings.minCreateRevision ?? 0);
  writer.int64Field(13, settings.maxCreateRevision ?? 0);
}

export function writeDelete(
  writer: ProtoWriter,
  namespace: Namespace,
  range: Range,
  settings: DeleteSettings = NONE,
): void {
  writeBounds(writer, namespace, range);
  writer.boolField(3, settings.previous ?? false);
}

function writeBounds(writer: ProtoWriter, namespace: Namespace, range: Range): void {
  // Most keys are strings, which can be written without an intermediate array.
  if (typeof range === 'string' && namespace.isRoot) return writer.stringField(1, checkText(range, 'key'));
  const { key, rangeEnd } = namespace.toStoreBounds(parseRange(range));
  writer.bytesField(1, key);
  writer.bytesField(2, rangeEnd);
}

function writeBytes(writer: ProtoWriter, field: number, text: Bytes, argument: string): void {
  if (typeof text === 'string') return writer.stringField(field, checkText(text, argument));
  writer.bytesField(field, checkArgument(text, argument, BYTES));
}

const scratch = new ProtoWriter();
