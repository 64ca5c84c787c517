/** One call of etcd's RangeStream RPC. */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { ProtoReader } from '../../base/proto.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import type { Channel, EtcdError } from '../channel.js';
import { hasEtcdMessage } from '../errors.js';
import { readStream, type StreamLimits } from '../server-stream.js';
import type { Namespace } from './namespace.js';
import { type KeyValue, readRangeResult } from './results.js';

/**
 * Yields the messages of a RangeStream call. etcd checks the auth revision again after the last one, and fails the call
 * if any user or role has changed meanwhile. The result is complete and was authorized, so that error is dropped.
 */
export async function* readRangeChunks(
  channel: Channel,
  request: Uint8Array,
  options: StreamLimits,
): AsyncGenerator<Uint8Array, void> {
  let last = EMPTY_BYTES;
  try {
    for await (last of readStream(channel, Method.KvRangeStream, request, options)) yield last;
  } catch (error) {
    if (!hasEtcdMessage(error, EtcdErrorCode.AuthOldRevision)) throw error;
    // Only the last chunk has a header.
    if (decode('etcdserverpb.RangeStreamResponse', last).range_response?.header === undefined) throw error;
  }
}

/**
 * Returns whether an error can mean that the server has no RangeStream. etcd rejects an unknown method without reading
 * the request, and nginx sometimes passes that on as a reset of the stream.
 */
export function mayLackRangeStream(error: EtcdError): boolean {
  return (
    error.code === GrpcCode.Unimplemented || (error.code === GrpcCode.Internal && error.message.includes('RST_STREAM'))
  );
}

export function decodeChunk(message: Uint8Array, namespace: Namespace): readonly KeyValue[] {
  const reader = new ProtoReader(message);
  let kvs: readonly KeyValue[] = [];
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) {
      const outer = reader.enter();
      kvs = readRangeResult(reader, namespace).kvs;
      reader.leave(outer);
    } else reader.skip(tag);
  }
  return kvs;
}
