/** Leader election, built on the same queue as locks (queue.ts). */

import { compareBytes } from '../base/bytes.js';
import { GrpcCode } from '../wire/errors.js';
import { CALL_OPTIONS, checkOptions } from './arguments.js';
import { setCallerStack, withCallerStack } from './call.js';
import { type CallOptions, clockOf, EtcdError } from './channel.js';
import { acquireOwnership, Ownership, type OwnershipOptions } from './ownership.js';
import {
  campaign,
  proclaim,
  type QueueClient,
  type QueueEntry,
  queuePrefix,
  readOwner,
  type WireHeader,
} from './queue.js';
import { type Bytes, toBytes } from './ranges.js';
import { KeyValue, type ResponseHeader } from './results.js';
import { Scope } from './scope.js';
import type { Watch } from './watch.js';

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
  readonly #client: QueueClient;
  readonly #name: Uint8Array;

  constructor(client: QueueClient, name: Bytes) {
    this.#client = client;
    this.#name = toBytes(name, 'name');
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
    return withCallerStack(this.#campaign(value, options), options);
  }

  /**
   * Reads the current leader.
   *
   * @param options - Abort signal and timeout.
   * @returns The leader's key and value, or undefined if there is no leader.
   */
  leader(options?: CallOptions): Promise<KeyValue | undefined> {
    return withCallerStack(this.#leader(options), options);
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
    const scope = new Scope(clockOf(this.#client.channel), options);
    try {
      for await (const { kv } of observeLeader(this.#client, this.#name, scope.signal)) yield kv;
    } catch (error) {
      throw setCallerStack(error, options);
    } finally {
      scope.end();
    }
  }

  async #campaign(value: Bytes, options: CampaignOptions): Promise<Leadership> {
    const bytes = toBytes(value, 'value');
    const enqueue = (lease: bigint, signal: AbortSignal): Promise<QueueEntry> =>
      campaign(this.#client, this.#name, lease, bytes, signal);
    return new Leadership(await acquireOwnership(this.#client, options, enqueue));
  }

  async #leader(options: CallOptions | undefined): Promise<KeyValue | undefined> {
    checkOptions(options, CALL_OPTIONS);
    const scope = new Scope(clockOf(this.#client.channel), options);
    try {
      const { kv } = await readOwner(this.#client.channel, this.#name, scope.signal);
      return kv === undefined ? undefined : toKeyValue(kv);
    } finally {
      scope.end();
    }
  }
}

/** The leadership of an election, as returned by {@link Election.campaign}. */
export class Leadership extends Ownership implements AsyncDisposable {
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
    return withCallerStack(this.#proclaim(value, options), options);
  }

  /**
   * Gives up the leadership, so that the next candidate is elected. Succeeds even if it has already been lost.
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
    const bytes = toBytes(value, 'value');
    const scope = new Scope(clockOf(this.acquisition.client.channel), options);
    try {
      await proclaim(this.acquisition.client.channel, this.acquisition.entry, bytes, scope.signal);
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
  client: QueueClient,
  name: Uint8Array,
  signal: AbortSignal,
): AsyncGenerator<ObservedLeader, void, undefined> {
  let reported: KeyValue | undefined;
  // The revision at which to read the leader, or 0 for the current one.
  let atRevision = 0;
  for (;;) {
    let watch: Watch | undefined;
    try {
      const { header, kv } = await readOwner(client.channel, name, signal, atRevision);
      const fromRevision = atRevision === 0 ? Number(header.revision) : atRevision;
      const leader =
        kv === undefined
          ? await waitForLeader(client, name, fromRevision, signal)
          : { header: toResponseHeader(header), kv: toKeyValue(kv) };
      const startRevision = Math.max(fromRevision, leader.kv.modRevision) + 1;
      // Created before the reader gets control, so that the watch is canceled if the reader restores a checkpoint.
      watch = client.watch(leader.kv.keyBytes, { startRevision, signal });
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

function isSameWrite(kv: KeyValue, other: KeyValue | undefined): boolean {
  if (kv.modRevision !== other?.modRevision) return false;
  return compareBytes(kv.keyBytes, other.keyBytes) === 0 && compareBytes(kv.valueBytes, other.valueBytes) === 0;
}

/** Waits for the first candidate of an election that had none at `revision`. */
async function waitForLeader(
  client: QueueClient,
  name: Uint8Array,
  revision: number,
  signal: AbortSignal,
): Promise<ObservedLeader> {
  const range = { prefix: queuePrefix(name) };
  const watch = client.watch(range, { startRevision: revision + 1, filter: 'noDelete', signal });
  for await (const { header, events } of watch.batches()) {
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
