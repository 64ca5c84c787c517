/**
 * Streams a range of any size with etcd's RangeStream RPC, or with pagination if the server is older than 3.7.
 *
 * All keys are read at one revision: the requested one, or the current one when the call starts. Memory use is bounded,
 * because a slow consumer applies backpressure.
 *
 *     learn the revision -> read -> the stream breaks -> read on after the last key, and check that key
 *
 * RangeStream reports its revision only in its last message, so a separate read chooses the revision beforehand.
 */
import { cloneBytes, equalBytes, successorKey } from '../../base/bytes.js';
import { sleep } from '../../runtime/clock.js';
import { optionRules } from '../../runtime/option-rules.js';
import { GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { CALL_RULES, checkOptions } from '../arguments.js';
import { setCallerStack } from '../call.js';
import { type CallOptions, type Channel, clockOf, EtcdError } from '../channel.js';
import { CompactedError, fromReadError } from '../errors.js';
import { Attempts } from '../retry/attempts.js';
import { isTokenRejection } from '../retry/failure.js';
import { type RetryPolicy, retryTransient } from '../retry/steps.js';
import { Scope } from '../scope.js';
import { readInternally } from './internal-read.js';
import type { Namespace } from './namespace.js';
import { decodeChunk, mayLackRangeStream, readRangeChunks } from './range-chunks.js';
import { containsKey, copyRange, parseRange, type Range } from './ranges.js';
import { encodeRange, FLAG, type GetSettings, LIMIT, type RangeSettings, REVISION } from './requests.js';
import { decodeRangeResult, type KeyValue } from './results.js';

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

type Pages = AsyncGenerator<readonly KeyValue[], void>;

/** The limits of a read. Its timeout applies to each request, and to each silence of a stream. */
interface ReadLimits {
  readonly signal: AbortSignal;
  readonly timeoutMs: number | undefined;
}

/**
 * Yields the keys in order. Rejects with TypeError, EtcdError or the signal's reason. With `policy`, each page is a step
 * that times out and is retried during an outage.
 */
export async function* streamRange(
  channel: Channel,
  namespace: Namespace,
  range: Range,
  options: RangeStreamOptions = {},
  policy?: RetryPolicy,
): AsyncGenerator<KeyValue, void> {
  checkOptions(options, STREAM_OPTIONS);
  const reader = new RangeReader(channel, namespace, range, options);
  const scope = new Scope(clockOf(channel), options);
  const nextPage = () =>
    policy === undefined
      ? reader.next({ signal: scope.signal, timeoutMs: undefined })
      : retryTransient(clockOf(channel), Method.KvRangeStream, policy, limits => reader.next(limits));
  try {
    for (let page = await nextPage(); page.done !== true; page = await nextPage()) yield* page.value;
  } catch (error) {
    throw setCallerStack(fromReadError(error), policy ?? options);
  } finally {
    scope.end();
    await reader.close();
  }
}

class RangeReader {
  readonly #channel: Channel;
  readonly #namespace: Namespace;
  readonly #options: RangeStreamOptions;
  /** The keys that are still to be read, if there can be any. */
  #rest: Range | undefined;
  #remaining: number;
  /** 0 until it is known. */
  #revision: number;
  /** A copy of the last pair that was yielded. */
  #last: Pick<KeyValue, 'keyBytes' | 'valueBytes' | 'modRevision'> | undefined;
  #hasFailed = false;
  #pages: Pages | undefined;

  constructor(channel: Channel, namespace: Namespace, range: Range, options: RangeStreamOptions) {
    this.#channel = channel;
    this.#namespace = namespace;
    this.#options = options;
    this.#rest = copyRange(range);
    this.#remaining = options.limit || Number.POSITIVE_INFINITY;
    this.#revision = options.revision ?? 0;
  }

  /** Reads the next page. After a failure, the next call continues at the same key with its own `limits`. */
  async next(limits: ReadLimits): ReturnType<Pages['next']> {
    this.#pages ??= this.#readWhileAdvancing(limits);
    try {
      return await this.#pages.next();
    } catch (error) {
      this.#pages = undefined;
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.#pages?.return();
  }

  /** The channel retries a read that has yielded nothing. This method continues one that breaks later. */
  async *#readWhileAdvancing(limits: ReadLimits): Pages {
    const clock = clockOf(this.#channel);
    const attempts = new Attempts(clock, 'outage', Method.KvRangeStream);
    for (let rest = this.#rest; rest !== undefined; rest = this.#rest) {
      try {
        for await (const kvs of this.#read(rest, limits)) {
          if (this.#rest === rest) await this.#checkLastPair(limits);
          this.#advance(rest, kvs);
          yield kvs;
        }
        return;
      } catch (error) {
        limits.signal.throwIfAborted();
        this.#hasFailed = true;
        attempts.noteResponse();
        const delayMs = this.#rest === rest ? undefined : attempts.fail(error, isTokenRejection(error));
        if (delayMs === undefined) throw error;
        await sleep(clock, delayMs, { signal: limits.signal });
      }
    }
  }

  async *#read(range: Range, limits: ReadLimits): Pages {
    const isRevisionFree = this.#last === undefined && (this.#options.revision ?? 0) <= 0;
    if (isRevisionFree) {
      const { serializable = false } = this.#options;
      const { header } = await this.#readKey(parseRange(range).key, { countOnly: true, serializable }, limits);
      this.#revision = Number(header?.revision ?? 0);
    }
    const request = this.#encode(range, Number.isFinite(this.#remaining) ? this.#remaining : 0);
    const chunks = readRangeChunks(this.#channel, request, { signal: limits.signal, idleTimeoutMs: limits.timeoutMs });
    try {
      for await (const chunk of chunks) yield decodeChunk(chunk, this.#namespace);
    } catch (error) {
      if (this.#rest !== range || !(error instanceof EtcdError)) throw error;
      // The chosen revision was compacted at once, or this member lags. A first page brings its own revision.
      const isBadChoice = isRevisionFree && error.code === GrpcCode.OutOfRange;
      if (!isBadChoice && !mayLackRangeStream(error)) throw error;
      if (isRevisionFree) this.#revision = 0;
      yield* this.#paginate(limits);
    }
  }

  /** Reads the rest with limited Range calls. */
  async *#paginate({ signal, timeoutMs = this.#options.timeoutMs }: ReadLimits): Pages {
    const options = { signal, ...(timeoutMs !== undefined && { timeoutMs }) };
    // A page that has failed may have been too large for a slow link.
    for (let keys = this.#hasFailed ? 1 : FIRST_PAGE_KEYS; this.#rest !== undefined; ) {
      const request = this.#encode(this.#rest, Math.min(keys, this.#remaining));
      const response = await this.#channel.unary(Method.KvRange, request, options);
      const { kvs, more, revision } = decodeRangeResult(response, this.#namespace);
      this.#revision ||= revision;
      yield kvs;
      if (!more || kvs.length === 0) return;
      if (response.length < PAGE_TARGET_BYTES) keys = Math.min(2 * keys, PAGE_KEYS_MAX);
    }
  }

  /**
   * In a restored or replaced store, the same revision has other contents. The check follows the first new page, because
   * the store could change between an earlier check and that page.
   */
  async #checkLastPair(limits: ReadLimits): Promise<void> {
    if (this.#last === undefined) return;
    const { keyBytes, valueBytes, modRevision } = this.#last;
    const { keysOnly = false } = this.#options;
    const [kv] = (await this.#readKey(keyBytes, { revision: this.#revision, keysOnly }, limits)).kvs;
    const isSame = kv !== undefined && Number(kv.mod_revision) === modRevision && equalBytes(kv.value, valueBytes);
    if (!isSame) throw new CompactedError(0);
  }

  #readKey(key: Uint8Array, settings: RangeSettings, { signal, timeoutMs = Number.POSITIVE_INFINITY }: ReadLimits) {
    return readInternally(this.#channel, this.#namespace.toStoreKey(key), settings, { signal, timeoutMs });
  }

  #encode(range: Range, limit: number): Uint8Array {
    // After a failover, the member may not have the revision yet.
    const options = this.#hasFailed ? { ...this.#options, serializable: false } : this.#options;
    return encodeRange(range, { ...options, revision: this.#revision, limit }, this.#namespace);
  }

  /** Records that the caller receives `kvs`, a part of `range`. */
  #advance(range: Range, kvs: readonly KeyValue[]): void {
    const last = kvs.at(-1);
    if (last === undefined) return;
    const { keyBytes, valueBytes, modRevision } = last;
    const bounds = parseRange(range);
    const from = successorKey(keyBytes);
    this.#last = { keyBytes: cloneBytes(keyBytes), valueBytes: cloneBytes(valueBytes), modRevision };
    this.#remaining -= kvs.length;
    this.#rest = this.#remaining > 0 && containsKey(bounds, from) ? { from, to: bounds.rangeEnd } : undefined;
  }
}
