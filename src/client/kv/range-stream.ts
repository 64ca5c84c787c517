/**
 * Streams a range of any size with etcd's RangeStream RPC, or with pagination if the server is older than 3.7.
 *
 * All keys are read at one revision: the requested one, or the current one when the call starts. Memory use is bounded,
 * because a slow consumer applies backpressure.
 */
import { EMPTY_BYTES, successorKey } from '../../base/bytes.js';
import { ProtoReader } from '../../base/proto.js';
import { optionRules } from '../../runtime/option-rules.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import { CALL_RULES, checkOptions } from '../arguments.js';
import { setCallerStack } from '../call.js';
import { type CallOptions, type Channel, clockOf, EtcdError } from '../channel.js';
import { fromReadError, hasEtcdMessage } from '../errors.js';
import { Scope } from '../scope.js';
import { readStream } from '../server-stream.js';
import type { Namespace } from './namespace.js';
import { parseRange, type Range } from './ranges.js';
import { encodeRange, FLAG, type GetSettings, LIMIT, REVISION } from './requests.js';
import { type KeyValue, type RangeResult, readRangeResult } from './results.js';

/** The options of `client.stream()`. */
export interface RangeStreamOptions extends GetSettings, CallOptions {
  /** Maximum number of keys to return. By default, or if 0, there is no limit. */
  readonly limit?: number;
  /**
   * Omits the values. etcd 3.7 then omits the leases too, although kvorum does not.
   *
   * @default false
   */
  readonly keysOnly?: boolean;
}

const STREAM_OPTIONS = optionRules<RangeStreamOptions>({
  ...CALL_RULES,
  revision: REVISION,
  serializable: FLAG,
  limit: LIMIT,
  keysOnly: FLAG,
});

/** The number of keys in the first page. It doubles with each page until a response reaches PAGE_TARGET_BYTES. */
const FIRST_PAGE_KEYS = 10;
/** Each page takes a round trip, so small pages are slow over distance. */
const PAGE_TARGET_BYTES = 4 * 1024 * 1024;
/** Limits a page of large values that follows many small ones. Kubernetes' pages have the same limit. */
const PAGE_KEYS_MAX = 10_000;

type Page = Omit<RangeResult, typeof Symbol.iterator>;

/** Yields the keys in order. Rejects with TypeError, EtcdError or the signal's reason. */
export async function* streamRange(
  channel: Channel,
  namespace: Namespace,
  range: Range,
  options: RangeStreamOptions = {},
): AsyncGenerator<KeyValue, void> {
  checkOptions(options, STREAM_OPTIONS);
  try {
    let hasStarted = false;
    try {
      for await (const message of readRangeChunks(channel, encodeRange(range, options, namespace), options)) {
        hasStarted = true;
        yield* decodeChunk(message, namespace).kvs;
      }
    } catch (error) {
      if (hasStarted || !mayLackRangeStream(error)) throw error;
      yield* paginate(channel, namespace, range, options);
    }
  } catch (error) {
    throw setCallerStack(fromReadError(error), options);
  }
}

/**
 * Yields the messages of a RangeStream call. etcd checks the auth revision again after the last one, and fails the call
 * if any user or role has changed meanwhile. The result is complete and was authorized, so that error is dropped.
 */
export async function* readRangeChunks(
  channel: Channel,
  request: Uint8Array,
  options: CallOptions,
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
function mayLackRangeStream(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return false;
  return (
    error.code === GrpcCode.Unimplemented || (error.code === GrpcCode.Internal && error.message.includes('RST_STREAM'))
  );
}

/** Reads the range with limited Range calls, each starting after the last key of the previous one. */
async function* paginate(
  channel: Channel,
  namespace: Namespace,
  range: Range,
  options: RangeStreamOptions,
): AsyncGenerator<KeyValue, void> {
  let remaining = options.limit !== undefined && options.limit > 0 ? options.limit : Number.POSITIVE_INFINITY;
  let { revision = 0 } = options;
  let rest = range;
  const scope = new Scope(clockOf(channel), options);
  try {
    for (let keys = FIRST_PAGE_KEYS; ; ) {
      const settings = { ...options, revision, limit: Math.min(keys, remaining) };
      const response = await channel.unary(
        Method.KvRange,
        encodeRange(rest, settings, namespace),
        scope.toCallOptions(),
      );
      const page = readRangeResult(new ProtoReader(response), namespace);
      yield* page.kvs;
      remaining -= page.kvs.length;
      const last = page.kvs.at(-1);
      if (!page.more || remaining <= 0 || last === undefined) return;
      if (revision <= 0) revision = page.revision;
      rest = { from: successorKey(last.keyBytes), to: parseRange(range).rangeEnd };
      if (response.length < PAGE_TARGET_BYTES) keys = Math.min(2 * keys, PAGE_KEYS_MAX);
    }
  } finally {
    scope.end();
  }
}

function decodeChunk(message: Uint8Array, namespace: Namespace): Page {
  const reader = new ProtoReader(message);
  let chunk: Page = { kvs: [], count: 0, more: false, revision: 0 };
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
