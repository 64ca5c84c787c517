/** Leader election, built on the same queue as locks (queue.ts). */

import { cloneBytes } from '../../base/bytes.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { CALL_OPTIONS, checkOptions } from '../arguments.js';
import { runCall, setCallerStack } from '../call.js';
import { callsOf } from '../calls-in-flight.js';
import { type CallOptions, clockOf, EtcdError } from '../channel.js';
import { type Bytes, toBytes } from '../kv/ranges.js';
import { KeyValue, type ResponseHeader, toLocalKv } from '../kv/results.js';
import { isSameWrite } from '../kv/same-write.js';
import { readLimits, retryLimits } from '../retry/steps.js';
import { orAborted, Scope } from '../scope.js';
import { Watch } from '../watch/watch.js';
import { type Acquisition, acquireOwnership, Ownership, type OwnershipOptions, toStoreName } from './ownership.js';
import { enter, proclaim, type QueueStore, queuePrefix, readOwner, retryingStore, type WireHeader } from './queue.js';
import type { Enter, QueueContext } from './session.js';

/** The options of {@link Election.campaign}. */
export type CampaignOptions = OwnershipOptions;

/** A leader's key and value, with the header of the response that reported them. */
export interface ObservedLeader {
  readonly header: ResponseHeader;
  readonly kv: KeyValue;
}

/**
 * A leader election. There is at most one leader at a time, and it publishes a value that every client can read.
 * Compatible with `etcdctl elect`, Go's concurrency package and etcd's Election service.
 *
 * @example
 * const election = client.election('scheduler');
 * const leadership = await election.campaign('host-7', { ttlSeconds: 10 });
 * await leadership.proclaim('host-7: draining');
 * await leadership.resign();
 */
export class Election {
  readonly #context: QueueContext;
  readonly #name: Uint8Array;

  /** @internal */
  constructor(context: QueueContext, name: Bytes) {
    this.#context = context;
    this.#name = toStoreName(context, name);
  }

  /**
   * Waits to become the leader. Candidates are elected in order of arrival. If the wait is aborted or times out, the
   * candidate's key is removed.
   *
   * @param value - The value to publish as the leader.
   * @param options - The lease or TTL, and the signal and timeout of the wait.
   * @returns The leadership. Its `lost` signal is aborted if the lease expires or the key is deleted.
   * @throws {@link EtcdError} with `GrpcCode.DeadlineExceeded` when `options.timeoutMs` elapses.
   */
  campaign(value: Bytes, options: CampaignOptions = {}): Promise<Leadership> {
    return runCall(this.#context.channel, options, () => this.#campaign(value, options));
  }

  /**
   * Reads the current leader.
   *
   * @param options - Abort signal and timeout.
   * @returns The leader's key and value, or undefined if there is no leader.
   */
  leader(options?: CallOptions): Promise<KeyValue | undefined> {
    return runCall(this.#context.channel, options, () => this.#leader(options));
  }

  /**
   * Observes the election until the loop exits, the signal is aborted or the timeout elapses.
   *
   * @param options - Abort signal and timeout.
   * @returns The current leader, followed by every new leader and every proclaimed value.
   * @example
   * for await (const leader of election.observe({ signal })) console.log(leader.value);
   */
  async *observe(options: CallOptions = {}): AsyncGenerator<KeyValue, void, undefined> {
    checkOptions(options, CALL_OPTIONS);
    const { channel, namespace } = this.#context;
    if (callsOf(channel).isDraining) await callsOf(channel).reject();
    const scope = new Scope(clockOf(channel), options);
    try {
      const store = retryingStore(channel, {
        signal: scope.signal,
        ...retryLimits({ ...options, signal: scope.signal }),
      });
      for await (const { kv } of observeLeader(store, this.#name)) yield toLocalKv(kv, namespace);
    } catch (error) {
      throw setCallerStack(error, options);
    } finally {
      scope.end();
    }
  }

  async #campaign(value: Bytes, options: CampaignOptions): Promise<Leadership> {
    const bytes = cloneBytes(toBytes(value, 'value'));
    const enterQueue: Enter = (store, lease) => enter(store, this.#name, lease, bytes);
    const request = { name: this.#name, enter: enterQueue, deletedError: EtcdErrorCode.ElectionNotLeader };
    return new Leadership((await acquireOwnership(this.#context, request, options)) as Acquisition);
  }

  async #leader(options: CallOptions | undefined): Promise<KeyValue | undefined> {
    checkOptions(options, CALL_OPTIONS);
    const { channel, namespace } = this.#context;
    const scope = new Scope(clockOf(channel), options);
    try {
      const store = retryingStore(channel, { signal: scope.signal, ...readLimits(channel, options) });
      const { kv } = await readOwner(store, this.#name);
      return kv && toLocalKv(toKeyValue(kv), namespace);
    } finally {
      scope.end();
    }
  }
}

/** The leadership of an election, as returned by {@link Election.campaign}. */
export class Leadership extends Ownership implements AsyncDisposable {
  #modRevision = this.acquisition.entry.modRevision;
  /** Settles after the calls of `proclaim` so far. Each waits for it, so that the last value stays. */
  #proclaimed: Promise<unknown> = Promise.resolve();

  /** @internal */
  protected override get kind(): string {
    return 'Leadership';
  }

  /**
   * Publishes a new value without starting a new election.
   *
   * @param value - The new value.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} with the message `election: not leader` if the leadership has been lost.
   */
  proclaim(value: Bytes, options?: CallOptions): Promise<void> {
    return runCall(this.acquisition.context.channel, options, () => this.#proclaim(value, options));
  }

  /**
   * Gives up the leadership, so that the next candidate is elected. Succeeds even if it has already been lost.
   * It is retried during an outage, and continues in the background if this call times out or is aborted.
   *
   * @param options - Abort signal and timeout.
   */
  resign(options?: CallOptions): Promise<void> {
    return this.release(options);
  }

  /** Resigns at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  async #proclaim(value: Bytes, options: CallOptions | undefined): Promise<void> {
    checkOptions(options, CALL_OPTIONS);
    const bytes = cloneBytes(toBytes(value, 'value'));
    const { context, entry, session } = this.acquisition;
    const scope = new Scope(clockOf(context.channel), options);
    const limits = retryLimits(options, session.ttlSeconds);
    const store = retryingStore(context.channel, { signal: scope.signal, ...limits });
    const proclaimed = this.#proclaimed.then(async () => {
      this.#modRevision = (await proclaim(store, { ...entry, modRevision: this.#modRevision }, bytes)).modRevision;
    });
    this.#proclaimed = proclaimed.catch(() => {});
    try {
      await orAborted(proclaimed, scope.signal);
    } finally {
      scope.end();
    }
  }
}

/**
 * Yields each leader and each of its values, until the signal is aborted or the consumer stops. A slow consumer misses
 * nothing unless the unread history is compacted; it then continues with the current leader.
 */
export async function* observeLeader(
  store: QueueStore,
  name: Uint8Array,
): AsyncGenerator<ObservedLeader, void, undefined> {
  const { channel, signal } = store;
  let reported: KeyValue | undefined;
  // The revision at which to read the leader, or 0 for the current one.
  let atRevision = 0;
  for (;;) {
    let watch: Watch | undefined;
    try {
      const { header, kv } = await readOwner(store, name, atRevision);
      const fromRevision = atRevision === 0 ? Number(header.revision) : atRevision;
      const leader =
        kv === undefined
          ? await waitForLeader(store, name, fromRevision)
          : { header: toResponseHeader(header), kv: toKeyValue(kv) };
      const startRevision = Math.max(fromRevision, leader.kv.modRevision) + 1;
      // Created before the reader gets control, so that the watch is canceled if the reader restores a checkpoint.
      watch = new Watch(channel, leader.kv.keyBytes, { startRevision, signal }).followFailovers();
      await watch.created;
      // After a compaction, the leader that is read again may have been reported already. Its revision alone does not
      // tell, because revisions repeat after a checkpoint is restored.
      if (kv === undefined || !isSameWrite(leader.kv, reported)) yield leader;
      reported = leader.kv;
      leaderEvents: for await (const { header, events } of watch.batches()) {
        for (const { type, kv, revision } of events) {
          if (type === 'delete') {
            atRevision = revision;
            break leaderEvents;
          }
          yield { header, kv };
          reported = kv;
        }
      }
    } catch (error) {
      if (!(error instanceof EtcdError && error.code === GrpcCode.OutOfRange)) throw error;
      atRevision = 0;
    } finally {
      watch?.cancel();
    }
  }
}

/** Waits for the first candidate of an election that had none at `revision`. */
async function waitForLeader(
  { channel, signal }: QueueStore,
  name: Uint8Array,
  revision: number,
): Promise<ObservedLeader> {
  const range = { prefix: queuePrefix(name) };
  const watch = new Watch(channel, range, { startRevision: revision + 1, filter: 'noDelete', signal });
  for await (const { header, events } of watch.followFailovers().batches()) {
    const [first] = events;
    // The batch may contain later puts, also of this key. The caller's watch must still deliver them.
    if (first !== undefined) return { header: { ...header, revision: first.revision }, kv: first.kv };
  }
  throw signal.reason;
}

function toResponseHeader({ cluster_id, member_id, revision, raft_term }: WireHeader): ResponseHeader {
  return { clusterId: cluster_id, memberId: member_id, revision: Number(revision), raftTerm: Number(raft_term) };
}

function toKeyValue(kv: NonNullable<Awaited<ReturnType<typeof readOwner>>['kv']>): KeyValue {
  return new KeyValue({
    key: kv.key,
    value: kv.value,
    createRevision: Number(kv.create_revision),
    modRevision: Number(kv.mod_revision),
    version: Number(kv.version),
    lease: kv.lease,
  });
}
