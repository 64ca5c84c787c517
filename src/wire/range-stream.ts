/**
 * The wire format of KV.RangeStream: splits a range response into messages without decoding its keys and values.
 *
 *     RangeResponse        [ header | kvs | more | count ]     as a member encodes it
 *     intermediate message          [ kvs ]                    the first has a header if kvorum's client asks for it
 *     last message         [ header | kvs | more | count ]     header of the first chunk, count of the whole range
 */
import { concatBytes, EMPTY_BYTES } from '../base/bytes.js';
import { ProtoError, ProtoReader, ProtoWriter, WireType } from '../base/proto.js';
import { emptyRangeSummary, type RangeSummary, readRangeSummary, writeRangeSummary } from './kv.js';

/** The parts of an encoded RangeResponse. The byte fields are views of it. */
export interface RangeChunk extends Readonly<RangeSummary> {
  /** An encoded ResponseHeader. */
  readonly header: Uint8Array;
  /** The raw `kvs` fields of the response, including tags and lengths. */
  readonly kvs: Uint8Array;
  readonly keys: number;
  /** Empty when the chunk has no keys. */
  readonly lastKey: Uint8Array;
}

/** Splits a RangeResponse whose fields are in ascending order, as members encode it. Throws ProtoError. */
export function readChunk(response: Uint8Array): RangeChunk {
  const reader = new ProtoReader(response);
  let header = EMPTY_BYTES;
  let kvsFrom = 0;
  let kvsTo = 0;
  let keys = 0;
  let lastKv = EMPTY_BYTES;
  const summary = emptyRangeSummary();
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) {
      header = reader.bytes();
      kvsFrom = reader.offset;
    } else if (tag === 0x12) {
      lastKv = reader.bytes();
      keys += 1;
      kvsTo = reader.offset;
    } else if (!readRangeSummary(reader, tag, summary))
      throw new ProtoError(`proto: illegal tag ${tag >>> 3} in a RangeResponse`);
  }
  const kvs = keys === 0 ? EMPTY_BYTES : response.subarray(kvsFrom, kvsTo);
  return { header, kvs, keys, lastKey: readKey(lastKv), ...summary };
}

/** Encodes the RangeStreamResponse for any chunk but the last. */
export function encodeIntermediate({ header, kvs }: RangeChunk, hasHeader: boolean): Uint8Array {
  return encodeStreamResponse(hasHeader ? encodeHeaderField(header) : EMPTY_BYTES, kvs, EMPTY_BYTES);
}

/** Encodes the last RangeStreamResponse, with the first chunk's `header` and the `count` of the whole range. */
export function encodeLast(chunk: RangeChunk, header: Uint8Array, count: number): Uint8Array {
  const end = new ProtoWriter(64);
  writeRangeSummary(end, { ...chunk, count });
  return encodeStreamResponse(encodeHeaderField(header), chunk.kvs, end.finish());
}

function encodeHeaderField(header: Uint8Array): Uint8Array {
  const field = new ProtoWriter(64);
  field.messageField(1, header);
  return field.finish();
}

/** Returns an exactly sized buffer, because chunks may be megabytes. */
function encodeStreamResponse(head: Uint8Array, kvs: Uint8Array, end: Uint8Array): Uint8Array {
  const length = head.length + kvs.length + end.length;
  const tagAndLength = new ProtoWriter(64);
  tagAndLength.tag(1, WireType.Bytes);
  tagAndLength.varint(length);
  return concatBytes(tagAndLength.finish(), head, kvs, end);
}

function readKey(kv: Uint8Array): Uint8Array {
  const reader = new ProtoReader(kv);
  return reader.more() && reader.tag() === 0x0a ? reader.bytes() : EMPTY_BYTES;
}
