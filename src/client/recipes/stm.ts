/**
 * Software transactional memory: runs a callback against a snapshot, and commits its writes if its reads still hold.
 *
 *   attempt: the first read fixes the revision -> later reads use it -> one Txn compares every read key and writes
 *
 * A callback therefore sees a consistent state even in an attempt that is discarded. One that only reads needs no
 * commit. A commit is never sent twice: without a response, its outcome is reported as unknown.
 */
import { bytesToHex, cloneBytes } from '../../base/bytes.js';
import { sleep } from '../../runtime/clock.js';
import { optionRules } from '../../runtime/option-rules.js';
import { LEASE, mustBe, orNull } from '../../runtime/value-rules.js';
import { Method } from '../../wire/methods.js';
import { CALL_OPTIONS, checkOptions, invalidArgument } from '../arguments.js';
import { sendTracked, setCallerStack } from '../call.js';
import { callsOf } from '../calls-in-flight.js';
import { type CallOptions, type Channel, clockOf } from '../channel.js';
import { CompactedError, UnknownOutcomeError } from '../errors.js';
import { readRange } from '../kv/internal-read.js';
import type { Namespace } from '../kv/namespace.js';
import { type Bytes, toBytes } from '../kv/ranges.js';
import { type LeaseRef, toLeaseId } from '../kv/requests.js';
import { KeyValue } from '../kv/results.js';
import { type Comparison, decodeTxnResult, encodeTxn, type Operation } from '../kv/transaction.js';
import { orAborted, Scope } from '../scope.js';

/** The options of {@link StmTransaction.put}. */
export interface StmPutOptions {
  /** The lease to attach the key to. Without it, the key is detached from any lease. */
  readonly lease?: LeaseRef;
}

/** The reads and writes of one attempt of `client.stm()`. It is valid until the callback's result settles. */
export interface StmTransaction {
  /**
   * Reads a key. All reads of an attempt see the store at one revision, together with the attempt's own writes.
   *
   * @param key - The key.
   * @returns The key-value pair, or undefined if the key does not exist. A pair that this attempt has written has no
   * revision yet: its `createRevision`, `modRevision` and `version` are 0.
   * @throws {@link EtcdError} if the read fails.
   */
  get(key: Bytes): Promise<KeyValue | undefined>;
  /**
   * Writes a key when the transaction commits.
   *
   * @param key - The key, which must not be empty.
   * @param value - The new value.
   * @param options - The lease to attach.
   */
  put(key: Bytes, value: Bytes, options?: StmPutOptions): void;
  /**
   * Deletes a key when the transaction commits.
   *
   * @param key - The key. Ranges are not supported.
   */
  delete(key: Bytes): void;
}

/** The parts of a client that transactions use. */
interface StmClient {
  readonly channel: Channel;
  readonly namespace: Namespace;
}

const PUT_OPTIONS = optionRules<StmPutOptions>({ lease: orNull(LEASE) });

/** The longest delay after a conflict. The delay is random, so that the competitors stop colliding. */
const CONFLICT_DELAY_MS_MAX = 128;

/** Runs `callback` until an attempt commits, and returns the result of that attempt. */
export async function runStm<Result>(
  client: StmClient,
  callback: (transaction: StmTransaction) => Result | PromiseLike<Result>,
  options: CallOptions | undefined,
): Promise<Result> {
  if (typeof callback !== 'function') throw invalidArgument(`callback ${mustBe('a function', callback)}`);
  checkOptions(options, CALL_OPTIONS);
  const calls = callsOf(client.channel);
  if (!calls.begin()) await calls.reject();
  const clock = clockOf(client.channel);
  const scope = new Scope(clock, options);
  const { signal } = scope;
  try {
    for (let conflicts = 0; ; conflicts++) {
      signal.throwIfAborted();
      const attempt = new Attempt(client, scope.toCallOptions());
      try {
        const result = await orAborted(attempt.run(callback), signal);
        if (await attempt.commit()) return result;
      } catch (error) {
        if (!attempt.isCompacted) throw error;
      }
      await sleep(clock, clock.random() * Math.min(2 ** conflicts, CONFLICT_DELAY_MS_MAX), { signal });
    }
  } finally {
    scope.end();
    calls.end();
  }
}

class Attempt {
  /** True if the attempt's revision was compacted during the callback. */
  isCompacted = false;
  readonly #client: StmClient;
  readonly #options: CallOptions;
  /** The revision of the first read that has succeeded. */
  #revision: Promise<number | undefined> = Promise.resolve(undefined);
  readonly #reads = new Map<string, Promise<KeyValue | undefined>>();
  readonly #comparisons: Comparison[] = [];
  /** The last write of each key. A deletion has no pair. */
  readonly #writes = new Map<string, { readonly key: Uint8Array; readonly kv: KeyValue | undefined }>();
  #isOver = false;

  constructor(client: StmClient, options: CallOptions) {
    this.#client = client;
    this.#options = options;
  }

  async run<Result>(callback: (transaction: StmTransaction) => Result | PromiseLike<Result>): Promise<Result> {
    try {
      return await callback({
        get: async (key, ...rest: unknown[]) => this.#get(this.#checkKey(key, rest)),
        put: (key, value, options) => this.#put(this.#checkKey(key, []), value, options),
        delete: (key, ...rest: unknown[]) => this.#write(this.#checkKey(key, rest), undefined),
      });
    } finally {
      this.#isOver = true;
    }
  }

  /** Returns false if the attempt must be repeated. */
  async commit(): Promise<boolean> {
    // The callback may have caught the error.
    if (this.isCompacted) return false;
    if (this.#writes.size === 0) return true;
    this.#options.signal?.throwIfAborted();
    const success = [...this.#writes.values()].map(
      ({ key, kv }): Operation =>
        kv === undefined ? { delete: key } : { put: key, value: kv.valueBytes, lease: kv.lease },
    );
    const { channel, namespace } = this.#client;
    const request = encodeTxn({ compare: this.#comparisons, success }, namespace);
    let mayBeApplied = false;
    try {
      const response = await sendTracked(channel, Method.KvTxn, request, this.#options, () => {
        mayBeApplied = true;
      });
      mayBeApplied = true;
      return decodeTxnResult(response, namespace).succeeded;
    } catch (thrown) {
      const error = setCallerStack(thrown, this.#options);
      throw mayBeApplied ? new UnknownOutcomeError(error) : error;
    }
  }

  /** Returns a copy of the key, because the caller may reuse its array before the commit. */
  #checkKey(key: Bytes, options: readonly unknown[]): Uint8Array {
    if (this.#isOver) throw invalidArgument('the transaction has ended; await all of its work inside the callback');
    if (options[0] !== undefined) throw invalidArgument('get() and delete() of a transaction take only a key');
    return cloneBytes(toBytes(key, 'key'));
  }

  #get(key: Uint8Array): Promise<KeyValue | undefined> | KeyValue | undefined {
    const name = bytesToHex(key);
    const written = this.#writes.get(name);
    if (written !== undefined) return written.kv;
    const read = this.#reads.get(name) ?? this.#read(key);
    this.#reads.set(name, read);
    return read;
  }

  async #read(key: Uint8Array): Promise<KeyValue | undefined> {
    const earlier = this.#revision;
    const reading = earlier.then(revision => readRange(this.#client, key, { revision: revision ?? 0 }, this.#options));
    // Only the first read makes the others wait.
    this.#revision = earlier.then(
      revision =>
        revision ??
        reading.then(
          first => first.revision,
          () => undefined,
        ),
    );
    try {
      const [kv] = (await reading).kvs;
      this.#comparisons.push({ key, modRevision: kv?.modRevision ?? 0 });
      return kv;
    } catch (error) {
      this.#reads.delete(bytesToHex(key));
      this.isCompacted ||= error instanceof CompactedError && !this.#isOver;
      throw setCallerStack(error, this.#options);
    }
  }

  #put(key: Uint8Array, value: Bytes, options: StmPutOptions | undefined): void {
    checkOptions(options, PUT_OPTIONS);
    const lease = toLeaseId(options?.lease ?? 0n);
    const bytes = cloneBytes(toBytes(value, 'value'));
    this.#write(key, new KeyValue({ key, value: bytes, lease, createRevision: 0, modRevision: 0, version: 0 }));
  }

  #write(key: Uint8Array, kv: KeyValue | undefined): void {
    this.#writes.set(bytesToHex(key), { key, kv });
  }
}
