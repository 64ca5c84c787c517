/**
 * The KV calls' options, and their requests encoded.
 */

import { SortOrder, SortTarget } from '../wire/kv.js';
import { ProtoWriter } from '../wire/proto.js';
import { CALL_RULES, checkArgument, invalidArgument, optionRules } from './arguments.js';
import type { CallOptions } from './channel.js';
import { boundsOf, type Range } from './ranges.js';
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
} from './rules.js';

/** A lease, or its id. */
export type LeaseRef = bigint | { readonly id: bigint };

/** Throws TypeError for what is no lease. */
export function leaseIdOf(lease: LeaseRef): bigint {
  checkArgument(lease, 'lease', LEASE);
  return typeof lease === 'bigint' ? lease : lease.id;
}

/** How a key is put; the same alone and in a transaction. */
export interface PutSettings {
  /** The lease to hang the key on; without it the key hangs on none. */
  readonly lease?: LeaseRef;
  /** Answer what was there before. */
  readonly previous?: boolean;
  /** Keep the present value (pass an empty one); the key must exist. */
  readonly ignoreValue?: boolean;
  /** Keep the present lease; the key must exist. */
  readonly ignoreLease?: boolean;
}

/** How one key is read. */
export interface GetSettings {
  /** Read the store as it was at this revision; default: now. */
  readonly revision?: number;
  /** Answer from the member asked, without a round to the quorum: faster, possibly stale. */
  readonly serializable?: boolean;
}

/** How a range is read. */
export interface RangeSettings extends GetSettings {
  readonly limit?: number;
  readonly sortBy?: 'key' | 'version' | 'createRevision' | 'modRevision' | 'value';
  readonly descending?: boolean;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
}

export interface DeleteSettings {
  /** Answer what was deleted. */
  readonly previous?: boolean;
}

export interface PutOptions extends PutSettings, CallOptions {}
export interface GetOptions extends GetSettings, CallOptions {}
export interface RangeOptions extends RangeSettings, CallOptions {}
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

export function encodePut(key: Bytes, value: Bytes, settings: PutSettings | undefined): Uint8Array {
  writePut(scratch.reset(), key, value, settings);
  return scratch.finish();
}

/** Encodes the read of one key. Rejects a range, of which only the first key would be returned. */
export function encodeGet(key: Bytes, settings: GetSettings | undefined): Uint8Array {
  if (isBytes(key)) return encodeRange(key, settings);
  const isRange = isObject(key) && ('prefix' in key || 'from' in key);
  const problem = isRange ? mustBe('a string or Uint8Array', key, 'use getAll() to read a range') : BYTES(key);
  throw invalidArgument(`key ${problem}`);
}

export function encodeRange(range: Range, settings: RangeSettings | undefined): Uint8Array {
  writeRange(scratch.reset(), range, settings);
  return scratch.finish();
}

export function encodeDelete(range: Range, settings: DeleteSettings | undefined): Uint8Array {
  writeDelete(scratch.reset(), range, settings);
  return scratch.finish();
}

export function writePut(writer: ProtoWriter, key: Bytes, value: Bytes, settings: PutSettings | undefined): void {
  writeBytes(writer, 1, key, 'key');
  writeBytes(writer, 2, value, 'value');
  if (settings === undefined) return;
  if (settings.lease != null) writer.bigint64Field(3, leaseIdOf(settings.lease));
  writer.boolField(4, settings.previous ?? false);
  writer.boolField(5, settings.ignoreValue ?? false);
  writer.boolField(6, settings.ignoreLease ?? false);
}

export function writeRange(writer: ProtoWriter, range: Range, settings: RangeSettings = NONE): void {
  const isSorted = settings.sortBy !== undefined || settings.descending !== undefined;
  writeBounds(writer, range);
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

export function writeDelete(writer: ProtoWriter, range: Range, settings: DeleteSettings = NONE): void {
  writeBounds(writer, range);
  writer.boolField(3, settings.previous ?? false);
}

function writeBounds(writer: ProtoWriter, range: Range): void {
  // A key that is text, which most are, takes no bytes of its own.
  if (typeof range === 'string') return writer.stringField(1, range);
  const { key, rangeEnd } = boundsOf(range);
  writer.bytesField(1, key);
  writer.bytesField(2, rangeEnd);
}

function writeBytes(writer: ProtoWriter, field: number, text: Bytes, argument: string): void {
  if (typeof text === 'string') return writer.stringField(field, text);
  writer.bytesField(field, checkArgument(text, argument, BYTES));
}

const scratch = new ProtoWriter();
