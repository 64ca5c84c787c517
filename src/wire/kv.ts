/**
 * Hand-written codecs for the hot path of the KV service: requests, responses and mvccpb.KeyValue.
 *
 * Everything is proto3: fields ascend, zero values are omitted, and the last occurrence of a singular field wins.
 * Unknown fields are skipped. Byte fields of decoded messages are views of the input. Integers are numbers (see
 * base/proto.ts), except lease ids, which are signed 64-bit bigints.
 *
 * The store persists the KeyValue encoding and HashKV hashes it, so it must match etcd's bit for bit.
 */
import { EMPTY_BYTES } from '../base/bytes.js';
import { ProtoReader, ProtoWriter } from '../base/proto.js';
import type { ResponseHeaderTemplate } from './header.js';
import { etcdserverpb } from './schema/etcdserverpb.js';

/** `mvccpb.KeyValue` */
export interface KeyValue {
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly value: Uint8Array;
  /** 0n if the key has no lease. */
  readonly lease: bigint;
}

/** `etcdserverpb.RangeRequest` */
export interface RangeRequest {
  readonly key: Uint8Array;
  /** Empty for a single key; one zero byte for all keys from `key` on. */
  readonly rangeEnd: Uint8Array;
  /** Zero or negative for no limit. */
  readonly limit: number;
  /** Zero or negative for the current revision. */
  readonly revision: number;
  /** Not validated here. Unknown values result in InvalidSortOption. */
  readonly sortOrder: number;
  readonly sortTarget: number;
  readonly serializable: boolean;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
}

export const SortOrder = { None: 0, Ascend: 1, Descend: 2 } as const;
export const SortTarget = { Key: 0, Version: 1, Create: 2, Mod: 3, Value: 4 } as const;

/** `etcdserverpb.PutRequest` */
export interface PutRequest {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly prevKv: boolean;
  readonly ignoreValue: boolean;
  readonly ignoreLease: boolean;
}

/** `etcdserverpb.DeleteRangeRequest` */
export interface DeleteRangeRequest {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly prevKv: boolean;
}

/** `etcdserverpb.CompactionRequest` */
export interface CompactionRequest {
  readonly revision: number;
  readonly physical: boolean;
}

export function decodeKeyValue(bytes: Uint8Array): KeyValue {
  return readKeyValue(new ProtoReader(bytes));
}

/** Reads a KeyValue up to the reader's end. */
export function readKeyValue(reader: ProtoReader): KeyValue {
  let key = EMPTY_BYTES;
  let createRevision = 0;
  let modRevision = 0;
  let version = 0;
  let value = EMPTY_BYTES;
  let lease = 0n;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) key = reader.bytes();
    else if (tag === 0x10) createRevision = reader.int64();
    else if (tag === 0x18) modRevision = reader.int64();
    else if (tag === 0x20) version = reader.int64();
    else if (tag === 0x2a) value = reader.bytes();
    else if (tag === 0x30) lease = reader.bigint64();
    else reader.skip(tag);
  }
  return { key, createRevision, modRevision, version, value, lease };
}

/** Encodes a KeyValue, the record that a put stores. */
export function encodeKeyValue(kv: KeyValue): Uint8Array {
  return writeKeyValue(records.reset(), kv).finish();
}

/** Like encodeKeyValue, but returns a view that is valid until the next call. Creates no garbage for large values. */
export function viewKeyValue(kv: KeyValue): Uint8Array {
  return writeKeyValue(viewWriter.reset(), kv).view();
}

const viewWriter = new ProtoWriter(1_024);

function writeKeyValue(writer: ProtoWriter, kv: KeyValue): ProtoWriter {
  writer.bytesField(1, kv.key);
  writer.int64Field(2, kv.createRevision);
  writer.int64Field(3, kv.modRevision);
  writer.int64Field(4, kv.version);
  writer.bytesField(5, kv.value);
  writer.bigint64Field(6, kv.lease);
  return writer;
}

/**
 * Returns a copy of an encoded KeyValue for `keys_only`. etcd reads such a range from its key index, which has no leases,
 * unless it needs the values to sort.
 */
export function keyValueWithoutValue(bytes: Uint8Array, { sortTarget }: RangeRequest): Uint8Array {
  const kv = decodeKeyValue(bytes);
  return encodeKeyValue({ ...kv, value: EMPTY_BYTES, lease: sortTarget === SortTarget.Value ? kv.lease : 0n });
}

export function decodeRangeRequest(bytes: Uint8Array): RangeRequest {
  return readRangeRequest(new ProtoReader(bytes));
}

/** Reads a RangeRequest up to the end of the input or of the embedded message that was entered. */
export function readRangeRequest(reader: ProtoReader): RangeRequest {
  const request = {
    key: EMPTY_BYTES,
    rangeEnd: EMPTY_BYTES,
    limit: 0,
    revision: 0,
    sortOrder: 0,
    sortTarget: 0,
    serializable: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) request.key = reader.bytes();
    else if (tag === 0x12) request.rangeEnd = reader.bytes();
    else if (tag === 0x18) request.limit = reader.int64();
    else if (tag === 0x20) request.revision = reader.int64();
    else if (tag === 0x28) request.sortOrder = reader.int32();
    else if (tag === 0x30) request.sortTarget = reader.int32();
    else if (tag === 0x38) request.serializable = reader.bool();
    else if (tag === 0x40) request.keysOnly = reader.bool();
    else if (tag === 0x48) request.countOnly = reader.bool();
    else if (tag === 0x50) request.minModRevision = reader.int64();
    else if (tag === 0x58) request.maxModRevision = reader.int64();
    else if (tag === 0x60) request.minCreateRevision = reader.int64();
    else if (tag === 0x68) request.maxCreateRevision = reader.int64();
    else reader.skip(tag);
  }
  return request;
}

/** Decodes bytes[start, end). */
export function decodePutRequest(bytes: Uint8Array, start = 0, end = bytes.length): PutRequest {
  return readPutRequest(new ProtoReader(bytes, start, end));
}

export function readPutRequest(reader: ProtoReader): PutRequest {
  let key = EMPTY_BYTES;
  let value = EMPTY_BYTES;
  let lease = 0n;
  let prevKv = false;
  let ignoreValue = false;
  let ignoreLease = false;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) key = reader.bytes();
    else if (tag === 0x12) value = reader.bytes();
    else if (tag === 0x18) lease = reader.bigint64();
    else if (tag === 0x20) prevKv = reader.bool();
    else if (tag === 0x28) ignoreValue = reader.bool();
    else if (tag === 0x30) ignoreLease = reader.bool();
    else reader.skip(tag);
  }
  return { key, value, lease, prevKv, ignoreValue, ignoreLease };
}

/** Decodes bytes[start, end). */
export function decodeDeleteRangeRequest(bytes: Uint8Array, start = 0, end = bytes.length): DeleteRangeRequest {
  return readDeleteRangeRequest(new ProtoReader(bytes, start, end));
}

export function readDeleteRangeRequest(reader: ProtoReader): DeleteRangeRequest {
  let key = EMPTY_BYTES;
  let rangeEnd = EMPTY_BYTES;
  let prevKv = false;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) key = reader.bytes();
    else if (tag === 0x12) rangeEnd = reader.bytes();
    else if (tag === 0x18) prevKv = reader.bool();
    else reader.skip(tag);
  }
  return { key, rangeEnd, prevKv };
}

/** Decodes bytes[start, end). */
export function decodeCompactionRequest(bytes: Uint8Array, start = 0, end = bytes.length): CompactionRequest {
  const reader = new ProtoReader(bytes, start, end);
  let revision = 0;
  let physical = false;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x08) revision = reader.int64();
    else if (tag === 0x10) physical = reader.bool();
    else reader.skip(tag);
  }
  return { revision, physical };
}

/** The schema of the RangeResponse fields that follow the keys. */
const { header: _header, kvs: _kvs, ...summaryFields } = etcdserverpb['etcdserverpb.RangeResponse'];
type SummaryFields = typeof summaryFields;

/** The RangeResponse fields that follow the keys. */
export type RangeSummary = {
  -readonly [Name in keyof SummaryFields]: SummaryFields[Name][1] extends 'bool' ? boolean : number;
};

/** The result of a range. `kvs` are encoded KeyValues in response order. */
export interface RangeResult extends Readonly<RangeSummary> {
  readonly kvs: readonly Uint8Array[];
}

/** Encodes a PutResponse. `prevKv` is the encoded previous KeyValue, if it exists and was requested. */
export function encodePutResponse(
  header: ResponseHeaderTemplate,
  revision: number,
  raftTerm: number,
  prevKv?: Uint8Array,
): Uint8Array {
  header.write(scratch.reset(), revision, raftTerm);
  writePutBody(scratch, prevKv);
  return scratch.finish();
}

/** Encodes a DeleteRangeResponse. `prevKvs` are the encoded deleted KeyValues, if they were requested. */
export function encodeDeleteRangeResponse(
  header: ResponseHeaderTemplate,
  revision: number,
  raftTerm: number,
  deleted: number,
  prevKvs: readonly Uint8Array[],
): Uint8Array {
  header.write(scratch.reset(), revision, raftTerm);
  writeDeleteRangeBody(scratch, deleted, prevKvs);
  return scratch.finish();
}

export function encodeCompactionResponse(
  header: ResponseHeaderTemplate,
  revision: number,
  raftTerm: number,
): Uint8Array {
  header.write(scratch.reset(), revision, raftTerm);
  return scratch.finish();
}

/** Writes the fields of a PutResponse after its header. */
export function writePutBody(writer: ProtoWriter, prevKv: Uint8Array | undefined): void {
  if (prevKv !== undefined) writer.messageField(2, prevKv);
}

/** Writes the fields of a RangeResponse after its header. */
export function writeRangeBody(writer: ProtoWriter, result: RangeResult): void {
  for (const kv of result.kvs) writeRangeKv(writer, kv);
  writeRangeSummary(writer, result);
}

/** Writes one encoded KeyValue of a RangeResponse. */
export function writeRangeKv(writer: ProtoWriter, kv: Uint8Array): void {
  writer.messageField(2, kv);
}

const SUMMARY_NAMES = Object.keys(summaryFields) as (keyof RangeSummary)[];

/** Returns a summary with proto3's zero values. */
export function emptyRangeSummary(): RangeSummary {
  const zeros = SUMMARY_NAMES.map(name => [name, summaryFields[name][1] === 'bool' ? false : 0]);
  return Object.fromEntries(zeros) as RangeSummary;
}

/** Writes the RangeResponse fields that follow the keys. */
export function writeRangeSummary(writer: ProtoWriter, summary: Readonly<RangeSummary>): void {
  for (const name of SUMMARY_NAMES) {
    const value = summary[name];
    const number = summaryFields[name][0];
    if (typeof value === 'boolean') writer.boolField(number, value);
    else writer.int64Field(number, value);
  }
}

/** Reads the field with this tag into `summary`. Returns false if it is not a summary field. */
export function readRangeSummary(reader: ProtoReader, tag: number, summary: RangeSummary): boolean {
  const name = SUMMARY_NAMES.find(each => summaryFields[each][0] << 3 === tag);
  if (name === undefined) return false;
  const values: Record<string, boolean | number> = summary;
  values[name] = summaryFields[name][1] === 'bool' ? reader.bool() : reader.int64();
  return true;
}

/** Writes the fields of a DeleteRangeResponse after its header. */
export function writeDeleteRangeBody(writer: ProtoWriter, deleted: number, prevKvs: readonly Uint8Array[]): void {
  writer.int64Field(2, deleted);
  for (const kv of prevKvs) writer.messageField(3, kv);
}

/** Shared, because a thread encodes one response at a time. */
const scratch = new ProtoWriter();

/** Records outlive responses, so they use separate slabs: neither retains the other's memory. */
const records = new ProtoWriter();
