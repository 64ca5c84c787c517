/**
 * Streams a range of any size with etcd's RangeStream RPC, or with pagination if the server is older than 3.7.
 *
 * All keys are read at one revision: the requested one, or the current one when the call starts. Memory use is bounded,
 * because a slow consumer applies backpressure.
 *
 * A stream that breaks continues at its revision. Every request after the first starts at the last key that was read, and
 * compares that pair, because a restored or replaced store has other contents at the same revision.
 *
 * Invariant: the revision is known before the first key is yielded. kvorum reports it in the first message of a stream.
 * etcd reports it only in the last, so there a Range call reads the first page, and the stream follows at its revision.
 */
import { cloneBytes, successorKey } from '../../base/bytes.js';
import { sleep } from '../../runtime/clock.js';
import { optionRules } from '../../runtime/option-rules.js';
import { Method } from '../../wire/methods.js';
import { CALL_RULES, checkOptions } from '../arguments.js';
import { setCallerStack } from '../call.js';
import { callsOf } from '../calls-in-flight.js';
import { type CallOptions, type Channel, clockOf } from '../channel.js';
import { CompactedError, fromReadError } from '../errors.js';
import { Attempts } from '../retry/attempts.js';
import { isTokenRejection } from '../retry/failure.js';
import { type RetryPolicy, retryTransient } from '../retry/steps.js';
import { Scope } from '../scope.js';
import type { Namespace } from './namespace.js';
import { decodeChunk, mayLackRangeStream, readRangeChunks } from './range-chunks.js';
import { containsKey, copyRange, parseRange, type Range } from './ranges.js';
import { encodeRange, FLAG, type GetSettings, LIMIT, REVISION } from './requests.js';
import { decodeRangeResult, type KeyValue } from './results.js';
import { isSameWrite, type Write } from './same-write.js';

/** The options of `client.stream()`. */
export interface RangeStreamOptions extends GetSettings, CallOptions {
  /** Maximum number of keys to return. By default, or if 0, there is no limit. */
  readonly limit?: number;
  /**
   * Omits the values and, as in etcd 3.7, the leases.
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
/** The repeated pair and a new one. */
const PAGE_KEYS_MIN = 2;
/** Limits a page of large values that follows many small ones. Kubernetes' pages have the same limit. */
const PAGE_KEYS_MAX = 10_000;

/** The channels whose server has sent a first message without a revision. */
const CHANNELS_WITH_LATE_REVISION = new WeakSet<Channel>();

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
  // With a policy, the read is part of another call.
  const calls = policy === undefined ? callsOf(channel) : undefined;
  if (calls?.begin() === false) await calls.reject(Method.KvRangeStream);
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
    calls?.end();
    await reader.close();
  }
}

class RangeReader {
  readonly #channel: Channel;
  readonly #namespace: Namespace;
  readonly #options: RangeStreamOptions;
  /** The last key that was read and the keys after it. Undefined if no key can follow. */
  #rest: Range | undefined;
  #remaining: number;
  /** 0 until it is known. */
  #revision: number;
  /** A copy of the last pair that was yielded. */
  #last: Write | undefined;
  #hasFailed = false;
  #pages: Pages | undefined;

  constructor(channel: Channel, namespace: Namespace, range: Range, options: RangeStreamOptions) {
    this.#channel = channel;
    this.#namespace = namespace;
    this.#options = options;
    this.#rest = copyRange(range);
    this.#remaining = options.limit || Number.POSITIVE_INFINITY;
    this.#revision = Math.max(0, options.revision ?? 0);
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
        for await (const kvs of this.#read(limits)) {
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

  async *#read(limits: ReadLimits): Pages {
    const isRevisionLate = CHANNELS_WITH_LATE_REVISION.has(this.#channel);
    if (this.#revision === 0 && isRevisionLate) yield* this.#paginate(limits, 1);
    const range = this.#rest;
    if (range === undefined) return;
    const options = { signal: limits.signal, idleTimeoutMs: limits.timeoutMs, hints: { wantsRevisionFirst: true } };
    let isFirst = true;
    try {
      for await (const chunk of readRangeChunks(this.#channel, this.#encode(range), options)) {
        const { kvs, revision } = decodeChunk(chunk, this.#namespace);
        this.#revision ||= revision;
        if (this.#revision === 0 && !isRevisionLate) break;
        yield isFirst ? this.#skipLastPair(kvs) : kvs;
        isFirst = false;
      }
    } catch (error) {
      if (!isFirst || !mayLackRangeStream(error)) throw error;
      return yield* this.#paginate(limits);
    }
    if (this.#revision > 0 || isRevisionLate) return;
    CHANNELS_WITH_LATE_REVISION.add(this.#channel);
    yield* this.#read(limits);
  }

  /** Reads on with limited Range calls. */
  async *#paginate(limits: ReadLimits, maxPages = Number.POSITIVE_INFINITY): Pages {
    const { signal, timeoutMs = this.#options.timeoutMs } = limits;
    const options = { signal, ...(timeoutMs !== undefined && { timeoutMs }) };
    // A page that has failed may have been too large for a slow link.
    let keys = this.#hasFailed ? PAGE_KEYS_MIN : FIRST_PAGE_KEYS;
    for (let pages = 0; pages < maxPages && this.#rest !== undefined; pages++) {
      const response = await this.#channel.unary(Method.KvRange, this.#encode(this.#rest, keys), options);
      const { kvs, more, revision } = decodeRangeResult(response, this.#namespace);
      const page = this.#skipLastPair(kvs);
      this.#revision ||= revision;
      yield page;
      if (!more || page.length === 0) this.#rest = undefined;
      if (response.length < PAGE_TARGET_BYTES) keys = Math.min(2 * keys, PAGE_KEYS_MAX);
    }
  }

  /** Returns the new pairs of a request's first response. Throws CompactedError if the repeated pair has changed. */
  #skipLastPair(kvs: readonly KeyValue[]): readonly KeyValue[] {
    if (this.#last === undefined) return kvs;
    if (!isSameWrite(this.#last, kvs[0])) throw new CompactedError(0);
    return kvs.slice(1);
  }

  #encode(range: Range, maxKeys = Number.POSITIVE_INFINITY): Uint8Array {
    const keys = Math.min(maxKeys, this.#remaining + (this.#last === undefined ? 0 : 1));
    const limit = Number.isFinite(keys) ? keys : 0;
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
    const from = cloneBytes(keyBytes);
    this.#last = { keyBytes: from, valueBytes: cloneBytes(valueBytes), modRevision };
    this.#remaining -= kvs.length;
    const hasMore = this.#remaining > 0 && containsKey(bounds, successorKey(from));
    this.#rest = hasMore ? { from, to: bounds.rangeEnd } : undefined;
  }
}
