/** One call of etcd's RangeStream RPC. */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { ProtoReader } from '../../base/proto.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import { type Channel, EtcdError } from '../channel.js';
import { hasEtcdMessage } from '../errors.js';
import { type ReadStreamOptions, readStream } from '../server-stream.js';
import type { Namespace } from './namespace.js';
import { type RangeResult, readRangeResult } from './results.js';

/**
 * Yields the messages of a RangeStream call. etcd checks the auth revision again after the last one, and fails the call
 * if any user or role has changed meanwhile. The result is complete and was authorized, so that error is dropped.
 */
export async function* readRangeChunks(
  channel: Channel,
  request: Uint8Array,
  options: ReadStreamOptions,
): AsyncGenerator<Uint8Array, void> {
  let last = EMPTY_BYTES;
  try {
    for await (last of readStream(channel, Method.KvRangeStream, request, options)) yield last;
  } catch (error) {
    if (!hasEtcdMessage(error, EtcdErrorCode.AuthOldRevision)) throw error;
    // The first chunk can have a header too, but only the last has a count.
    const chunk = decode('etcdserverpb.RangeStreamResponse', last).range_response;
    if (chunk?.header === undefined || chunk.count < chunk.kvs.length) throw error;
  }
}

/**
 * Returns whether an error can mean that the server has no RangeStream. etcd rejects an unknown method without reading
 * the request, and nginx sometimes passes that on as a reset of the stream.
 */
export function mayLackRangeStream(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  return (
    error.code === GrpcCode.Unimplemented || (error.code === GrpcCode.Internal && error.message.includes('RST_STREAM'))
  );
}

/** The contents of one message. The revision is 0 if the message has no header. */
type Chunk = Pick<RangeResult, 'kvs' | 'revision'>;

export function decodeChunk(message: Uint8Array, namespace: Namespace): Chunk {
  const reader = new ProtoReader(message);
  let chunk: Chunk = { kvs: [], revision: 0 };
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) {
      const outer = reader.enter();
      chunk = readRangeResult(reader, namespace);
      reader.leave(outer);
    } else reader.skip(tag);
  }
  return chunk;
}
