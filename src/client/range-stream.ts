/**
 * A range of any size, key by key: etcd's RangeStream, or pages where the server is older than 3.7.
 *
 *     for await (const kv of client.stream({ prefix: 'users/' })) console.log(kv.key, kv.value);
 *
 * All keys are those of one revision, that of the beginning unless another is asked for. Memory stays small however
 * large the range is, and a reader that is slow is waited for.
 */
import { keyBehind } from '../base/bytes.js';
import { GrpcCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';
import { ProtoReader } from '../wire/proto.js';
import { CALL_RULES, checkOptions, optionRules } from './arguments.js';
import { atCaller } from './call.js';
import { type CallOptions, type Channel, clockOf, EtcdError } from './channel.js';
import { encodeRange, FLAG, type GetSettings, LIMIT, REVISION } from './kv-requests.js';
import { boundsOf, type Range } from './ranges.js';
import { type KeyValue, type RangeResult, readRangeResult } from './results.js';
import { Scope } from './scope.js';
import { readStream } from './server-stream.js';

export interface RangeStreamOptions extends GetSettings, CallOptions {
  /** At most so many keys, the first ones. */
  readonly limit?: number;
  /** Leave the values out. */
  readonly keysOnly?: boolean;
}

const STREAM_OPTIONS = optionRules<RangeStreamOptions>({
  ...CALL_RULES,
  revision: REVISION,
  serializable: FLAG,
  limit: LIMIT,
  keysOnly: FLAG,
});

/** Keys of the first page, and bytes from which on pages do not grow any more. */
const firstPageKeys = 10;
const pageBytes = 512 * 1024;

type Page = Omit<RangeResult, typeof Symbol.iterator>;

/** Yields the keys in order. Rejects with TypeError, EtcdError or the signal's reason. */
export async function* streamRange(
  channel: Channel,
  range: Range,
  options: RangeStreamOptions = {},
): AsyncGenerator<KeyValue, void> {
  checkOptions(options, STREAM_OPTIONS);
  try {
    let isBegun = false;
    try {
      for await (const message of readStream(channel, Method.KvRangeStream, encodeRange(range, options), options)) {
        isBegun = true;
        yield* chunkOf(message).kvs;
      }
    } catch (error) {
      if (isBegun || !(error instanceof EtcdError) || error.code !== GrpcCode.Unimplemented) throw error;
      yield* pages(channel, range, options);
    }
  } catch (error) {
    throw atCaller(error, options);
  }
}

/** The same by ranges with a limit, each from where the last one ended. */
async function* pages(channel: Channel, range: Range, options: RangeStreamOptions): AsyncGenerator<KeyValue, void> {
  let left = options.limit !== undefined && options.limit > 0 ? options.limit : Number.POSITIVE_INFINITY;
  let { revision = 0 } = options;
  let rest = range;
  const scope = new Scope(clockOf(channel), options);
  try {
    for (let keys = firstPageKeys; ; ) {
      const settings = { ...options, revision, limit: Math.min(keys, left) };
      const response = await channel.unary(Method.KvRange, encodeRange(rest, settings), { signal: scope.signal });
      const page = readRangeResult(new ProtoReader(response));
      yield* page.kvs;
      left -= page.kvs.length;
      const last = page.kvs.at(-1);
      if (!page.more || left <= 0 || last === undefined) return;
      if (revision <= 0) revision = page.revision;
      rest = { from: keyBehind(last.keyBytes), to: boundsOf(range).rangeEnd };
      if (response.length < pageBytes) keys *= 2;
    }
  } finally {
    scope.end();
  }
}

function chunkOf(message: Uint8Array): Page {
  const reader = new ProtoReader(message);
  let chunk: Page = { kvs: [], count: 0, more: false, revision: 0 };
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) {
      const outer = reader.enter();
      chunk = readRangeResult(reader);
      reader.leave(outer);
    } else reader.skip(tag);
  }
  return chunk;
}
