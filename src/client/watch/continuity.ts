/**
 * Checks that a watch resumes in the history that it has been following. A server accepts any start revision, so a
 * watch would otherwise continue silently at another cluster, or at a store that was restored from a backup.
 *
 *   the cluster id differs                         fail
 *   the revision is lower than one seen before     a linearizable read tells a lagging member from a restored store
 *   the watch has delivered a put                  the store must have the same put at that revision
 *
 * The last check finds a restored store whose revision has caught up, and another cluster with the same id: ids derive
 * from the initial flags, so clusters that start with the defaults share one.
 */
import { compareBytes } from '../../base/bytes.js';
import { Method } from '../../wire/methods.js';
import type { Message } from '../../wire/schema.js';
import { type CallOptions, type Channel, clockOf, type EtcdError } from '../channel.js';
import { ClusterChangedError, CompactedError } from '../errors.js';
import { readInternally } from '../kv/internal-read.js';
import type { RangeSettings } from '../kv/requests.js';
import type { ResponseHeader } from '../kv/results.js';
import { retryTransient } from '../retry/steps.js';
import type { WatchEvent } from './messages.js';

/** Receives the result of a check. */
interface ContinuityListener {
  pass(): void;
  fail(error: EtcdError): void;
}

/** What is kept of a delivered put. The event itself belongs to the reader, and refers to its whole message. */
interface DeliveredPut {
  readonly key: Uint8Array;
  readonly revision: number;
  readonly valueHash: number;
}

const HASHED_BYTES_MAX = 64;

export class WatchContinuity {
  readonly #channel: Channel;
  readonly #firstKey: Uint8Array;
  readonly #listener: ContinuityListener;
  #check: AbortController | undefined;
  #clusterId = 0n;
  #seenRevision = 0;
  #lastPut: DeliveredPut | undefined;

  constructor(channel: Channel, firstKey: Uint8Array, listener: ContinuityListener) {
    this.#channel = channel;
    this.#firstKey = firstKey;
    this.#listener = listener;
  }

  /** True while a check is in progress. Events must wait for its result. */
  get isChecking(): boolean {
    return this.#check !== undefined;
  }

  /** Takes the header of a response. `isResumed` is true if the response creates the first watcher on a stream. */
  observe({ clusterId, revision }: ResponseHeader, isResumed: boolean): void {
    // The responses that `etcd grpc-proxy` makes up have no cluster id, and the watcher's start as their revision.
    const isFromMember = clusterId !== 0n;
    if (isFromMember && clusterId !== this.#clusterId) {
      if (this.#clusterId !== 0n) return this.#listener.fail(new ClusterChangedError(this.#clusterId, clusterId));
      this.#clusterId = clusterId;
    }
    const isLower = revision < this.#seenRevision;
    if (isFromMember && !isLower) this.#seenRevision = revision;
    if (isResumed && (isLower || this.#lastPut !== undefined)) void this.#runCheck(isLower);
  }

  /** Takes the events that the reader is going to receive. */
  delivered(events: readonly WatchEvent[]): void {
    const put = events.findLast(({ type }) => type === 'put');
    if (put === undefined) return;
    const { keyBytes, valueBytes } = put.kv;
    const previous = this.#lastPut?.key;
    const key = previous !== undefined && compareBytes(previous, keyBytes) === 0 ? previous : new Uint8Array(keyBytes);
    this.#lastPut = { key, revision: put.revision, valueHash: hashValue(valueBytes) };
  }

  /** Stops a check that is in progress. */
  end(): void {
    this.#check?.abort();
  }

  async #runCheck(isLower: boolean): Promise<void> {
    this.#check?.abort();
    this.#check = new AbortController();
    const { signal } = this.#check;
    const error = (isLower ? await this.#checkRevision(signal) : undefined) ?? (await this.#checkLastPut(signal));
    if (signal.aborted) return;
    this.#check = undefined;
    if (error === undefined) this.#listener.pass();
    else this.#listener.fail(error);
  }

  async #checkRevision(signal: AbortSignal): Promise<EtcdError | undefined> {
    const seenRevision = this.#seenRevision;
    // The first key of the range is cheap to count, and the watch has the permission to read it.
    const header = (await this.#read(this.#firstKey, { countOnly: true }, signal))?.header;
    if (header === undefined || header.revision >= seenRevision) return undefined;
    return historyError(header, `the store's revision went backward from ${seenRevision} to ${header.revision}`);
  }

  async #checkLastPut(signal: AbortSignal): Promise<EtcdError | undefined> {
    if (this.#lastPut === undefined) return undefined;
    const { key, revision, valueHash } = this.#lastPut;
    const { header, kvs: [kv] = [] } = (await this.#read(key, { revision, serializable: true }, signal)) ?? {};
    const isSame = kv !== undefined && Number(kv.mod_revision) === revision && hashValue(kv.value) === valueHash;
    if (header === undefined || isSame) return undefined;
    return historyError(header, `the store does not have the put that the watch delivered at revision ${revision}`);
  }

  /**
   * Reads a key, and retries during an outage. Returns undefined if the read proves nothing: it is aborted or denied,
   * its revision is compacted, or another cluster has responded.
   */
  async #read(key: Uint8Array, settings: RangeSettings, signal: AbortSignal) {
    const read = (options: CallOptions) => readInternally(this.#channel, key, settings, options);
    try {
      const response = await retryTransient(
        clockOf(this.#channel),
        Method.KvRange,
        { signal, inBackground: true },
        read,
      );
      return this.#clusterId === 0n || response.header?.cluster_id === this.#clusterId ? response : undefined;
    } catch {
      return undefined;
    }
  }
}

/** Hashes the length of a value and its last bytes, so that the cost per batch does not grow with the value. */
function hashValue(value: Uint8Array): number {
  let hash = value.length;
  for (let at = Math.max(value.length - HASHED_BYTES_MAX, 0); at < value.length; at++) {
    hash = (Math.imul(hash, 31) + (value[at] as number)) | 0;
  }
  return hash;
}

function historyError({ revision }: Message<'etcdserverpb.ResponseHeader'>, cause: string): CompactedError {
  const advice = 'it was restored or replaced, so read the keys again and start a new watch';
  return new CompactedError(Number(revision) + 1, `the watch cannot resume: ${cause}; ${advice}`);
}
