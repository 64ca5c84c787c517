/**
 * Records as the store keeps them: a marshalled KeyValue, for a tombstone one with only the key.
 *
 *   0a len key  [10 create] [18 mod] [20 version] [2a len value] [30 lease]
 */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { type ChecksummedPart, crc32cWithin } from '../../base/crc32c.js';
import { ProtoWriter } from '../../base/proto.js';
import { decodeKeyValue, viewKeyValue } from '../../wire/kv.js';

const KEY_TAG = 0x0a;

/**
 * The key of a record, as a view. etcd always writes it first; a record of no bytes at all (etcdutl's bumped revision)
 * counts as one of the empty key.
 */
export function recordKey(record: Uint8Array): Uint8Array {
  if (record[0] === KEY_TAG && record.length > 1) {
    const low = record[1]!;
    if (low < 0x80) return record.subarray(2, 2 + low);
    if (record[2]! < 0x80) return record.subarray(3, 3 + (low - 0x80) + record[2]! * 0x80);
  }
  return record.length === 0 ? EMPTY_BYTES : decodeKeyValue(record).key;
}

/** The creation revision and version in the record of a put at `main`. A record without bytes has none. */
export function generationOf(main: number, record: Uint8Array) {
  if (record.length === 0) return { key: recordKey(record), createRevision: main, version: 1, lease: 0n };
  return decodeKeyValue(record);
}

/** The bytes of a request, and their crc32c if it is known. */
export interface Source {
  readonly data: Uint8Array;
  readonly checksum?: number | undefined;
}

/**
 * Returns the value in a record with its checksum, derived from the request's checksum. Returns undefined unless
 * `value` is a view of nearly all of the request, because the remaining bytes have to be processed individually.
 */
export function checksummedValue(
  record: Uint8Array,
  value: Uint8Array,
  { data, checksum }: Source,
): ChecksummedPart | undefined {
  if (checksum === undefined || value.length < data.length * (15 / 16) || value.buffer !== data.buffer)
    return undefined;
  const from = value.byteOffset - data.byteOffset;
  if (from < 0 || from + value.length > data.length) return undefined;
  const at = decodeKeyValue(record).value.byteOffset - record.byteOffset;
  return { at, data: value, checksum: crc32cWithin(data, from, from + value.length, checksum) };
}

/** Returns the record of a deletion, as a view that is valid until the next record is encoded. */
export function tombstoneRecord(key: Uint8Array): Uint8Array {
  return viewKeyValue({ key, createRevision: 0, modRevision: 0, version: 0, value: EMPTY_BYTES, lease: 0n });
}

/** Returns a copy that stays valid across later store calls. */
export function copyRecord(record: Uint8Array): Uint8Array {
  copies.reset().raw(record);
  return copies.finish();
}

/** Slab allocator for the copies. A separate array for each would cost ten times as much. */
const copies = new ProtoWriter();
