/** The results of KV calls and their decoding. Revisions are numbers. */

import { ProtoReader } from '../../base/proto.js';
import type { KeyValue as WireKeyValue } from '../../wire/kv.js';
import { readKeyValue } from '../../wire/kv.js';
import { displayBytes, formatInstance, INSPECT_CUSTOM, toJsonObject, withIterator } from '../display.js';
import { defineText } from '../text.js';
import { Namespace } from './namespace.js';

/**
 * A key-value pair with its metadata.
 *
 * A spread and `structuredClone` copy `key` and `value` if they are valid UTF-8, and the bytes in any case.
 */
export class KeyValue {
  /**
   * The key, as text.
   *
   * @throws {@link KvorumError} with the code `KVORUM_INVALID_UTF8` if the key is not UTF-8. Use `keyBytes` then.
   */
  declare readonly key: string;
  /**
   * The value, as text.
   *
   * @throws {@link KvorumError} with the code `KVORUM_INVALID_UTF8` if the value is not UTF-8. Use `valueBytes` then.
   */
  declare readonly value: string;
  /** The key, as bytes. */
  readonly keyBytes: Uint8Array;
  /** The value, as bytes. */
  readonly valueBytes: Uint8Array;
  /** The revision of the put that created the key. */
  readonly createRevision: number;
  /** The revision of the last put. */
  readonly modRevision: number;
  /** The number of puts since the key was created, starting at 1. */
  readonly version: number;
  /** The id of the lease that the key is attached to, or `0n` if there is none. */
  readonly lease: bigint;

  /** @internal */
  constructor(kv: WireKeyValue) {
    this.keyBytes = kv.key;
    this.valueBytes = kv.value;
    this.createRevision = kv.createRevision;
    this.modRevision = kv.modRevision;
    this.version = kv.version;
    this.lease = kv.lease;
    defineText(this, 'key', kv.key);
    defineText(this, 'value', kv.value);
  }

  /** Returns the pair for `JSON.stringify`: UTF-8 as text, other bytes as `{ base64 }`, the lease id in decimal. */
  toJSON(): object {
    const { keyBytes: key, valueBytes: value, createRevision, modRevision, version, lease } = this;
    return toJsonObject({ key, value, createRevision, modRevision, version, lease });
  }

  /** Formats the pair for `console.log`. */
  [INSPECT_CUSTOM](_depth: number, options: object, inspect: (value: unknown, options: object) => string): string {
    const { createRevision, modRevision, version, lease } = this;
    const [key, value] = [displayBytes(this.keyBytes), displayBytes(this.valueBytes)];
    const shown = { key, value, createRevision, modRevision, version, ...(lease === 0n ? {} : { lease }) };
    return formatInstance('KeyValue', shown, options, inspect);
  }
}

/** Returns the pair as a client in `namespace` sees it. */
export function toLocalKv(kv: KeyValue, namespace: Namespace): KeyValue {
  return namespace.isRoot ? kv : withBytes(kv, namespace.toLocalKey(kv.keyBytes), kv.valueBytes);
}

/** Returns a pair with the metadata of `kv`. A spread would decode a long value. */
export function withBytes(kv: KeyValue, key: Uint8Array, value: Uint8Array): KeyValue {
  const { createRevision, modRevision, version, lease } = kv;
  return new KeyValue({ key, createRevision, modRevision, version, value, lease });
}

/** The result of a put. */
export interface PutResult {
  /** The store's revision after the put. */
  readonly revision: number;
  /** The previous key-value pair, if the key existed and the `previous` option was set. */
  readonly previous: KeyValue | undefined;
}

/** The result of reading a range. Iterating over it yields the elements of `kvs`. */
export interface RangeResult extends Iterable<KeyValue> {
  /** The key-value pairs that were read. */
  readonly kvs: readonly KeyValue[];
  /** The number of keys in the range, regardless of the limit and the filters. */
  readonly count: number;
  /** True if the limit excluded some keys. */
  readonly more: boolean;
  /** The store's revision when the range was read. */
  readonly revision: number;
}

/** The result of a delete. */
export interface DeleteResult {
  /** The number of deleted keys. */
  readonly deleted: number;
  /** The deleted key-value pairs. Empty unless the `previous` option was set. */
  readonly previous: readonly KeyValue[];
  /** The store's revision after the delete. */
  readonly revision: number;
}

export function decodePutResult(response: Uint8Array, namespace = Namespace.ROOT): PutResult {
  const reader = new ProtoReader(response);
  return readPutResult(reader, namespace);
}

export function readPutResult(reader: ProtoReader, namespace = Namespace.ROOT): PutResult {
  let revision = 0;
  let previous: KeyValue | undefined;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) revision = readRevision(reader);
    else if (tag === 0x12) previous = readKv(reader, namespace);
    else reader.skip(tag);
  }
  return { revision, previous };
}

export function decodeRangeResult(response: Uint8Array, namespace = Namespace.ROOT): RangeResult {
  return withIterator(readRangeResult(new ProtoReader(response), namespace));
}

/** Reads a RangeResponse. The caller adds the iterator, because copying the properties would drop it. */
export function readRangeResult(
  reader: ProtoReader,
  namespace = Namespace.ROOT,
): Omit<RangeResult, typeof Symbol.iterator> {
  const kvs: KeyValue[] = [];
  let count = 0;
  let more = false;
  let revision = 0;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) revision = readRevision(reader);
    else if (tag === 0x12) kvs.push(readKv(reader, namespace));
    else if (tag === 0x18) more = reader.bool();
    else if (tag === 0x20) count = reader.int64();
    else reader.skip(tag);
  }
  return { kvs, count, more, revision };
}

export function decodeDeleteResult(response: Uint8Array, namespace = Namespace.ROOT): DeleteResult {
  return readDeleteResult(new ProtoReader(response), namespace);
}

export function readDeleteResult(reader: ProtoReader, namespace = Namespace.ROOT): DeleteResult {
  const previous: KeyValue[] = [];
  let deleted = 0;
  let revision = 0;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) revision = readRevision(reader);
    else if (tag === 0x10) deleted = reader.int64();
    else if (tag === 0x1a) previous.push(readKv(reader, namespace));
    else reader.skip(tag);
  }
  return { deleted, previous, revision };
}

/** The header of a response. */
export interface ResponseHeader {
  /** The id of the cluster. */
  readonly clusterId: bigint;
  /** The id of the member that responded. */
  readonly memberId: bigint;
  /** The store's revision at the time of the response. */
  readonly revision: number;
  /** The member's Raft term at the time of the response. */
  readonly raftTerm: number;
}

export const EMPTY_HEADER: ResponseHeader = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };

/** Reads all fields of a response header. */
export function readHeader(reader: ProtoReader): ResponseHeader {
  const outer = reader.enter();
  let { clusterId, memberId, revision, raftTerm } = EMPTY_HEADER;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x08) clusterId = reader.uint64();
    else if (tag === 0x10) memberId = reader.uint64();
    else if (tag === 0x18) revision = reader.int64();
    else if (tag === 0x20) raftTerm = reader.int64();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { clusterId, memberId, revision, raftTerm };
}

/** Reads a response header and returns only its revision. */
export function readRevision(reader: ProtoReader): number {
  const outer = reader.enter();
  let revision = 0;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x18) revision = reader.int64();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return revision;
}

/** Reads an embedded mvccpb.KeyValue, as a client in `namespace` sees it. */
export function readKv(reader: ProtoReader, namespace = Namespace.ROOT): KeyValue {
  const outer = reader.enter();
  const kv = readKeyValue(reader);
  reader.leave(outer);
  return new KeyValue(namespace.isRoot ? kv : { ...kv, key: namespace.toLocalKey(kv.key) });
}
