/**
 * The lease of one lock or leadership, and the way in which its key is removed.
 *
 * A dedicated lease is revoked, which also rejects any delayed request to create the key. The key on a caller's lease
 * must be deleted (queue-keys.ts). Both continue in the background when the caller stops waiting.
 */

import { Method } from '../../wire/methods.js';
import { type CallOptions, clockOf } from '../channel.js';
import { type LeaseRef, toLeaseId } from '../kv/requests.js';
import { Lease, type LeaseContext } from '../lease/lease.js';
import { type RetryPolicy, retryLimits, retryTransient } from '../retry/steps.js';
import { participantKey, type QueueEntry, type QueueStore, retryingStore } from './queue.js';
import type { QueueKeys, TrackedKey } from './queue-keys.js';

/** The parts of a client that its locks and elections use. */
export interface QueueContext extends LeaseContext {
  readonly queueKeys: QueueKeys;
}

/** Creates the participant's key, or returns undefined if the participant does not join the queue. */
export type Enter = (store: QueueStore, lease: bigint) => Promise<QueueEntry | undefined>;

export interface Session {
  /** The dedicated lease. Undefined if the caller has given a lease. */
  readonly lease?: Lease;
  /** Aborted when the lease is lost. Undefined if the caller has given only its id. */
  readonly lost: AbortSignal | undefined;
  readonly ttlSeconds: number;
  /** Runs `enter`. The signal of `policy` ends the retries, but not a request in flight. */
  enter(enter: Enter, policy: RetryPolicy): Promise<QueueEntry | undefined>;
  /** Removes the key of an owner, while the caller waits. */
  release(entry: QueueEntry, policy: RetryPolicy): Promise<void>;
  /** Records that the owner has lost the key, after which it may never call `release`. */
  noteLost(): void;
  /** Removes in the background what remains. Resolves when that has succeeded or cannot succeed. */
  close(): Promise<void>;
}

const DEFAULT_TTL_SECONDS = 10;
/** The TTL that is assumed for a lease id. It is the default of Go's sessions. */
const UNKNOWN_TTL_SECONDS = 60;

/** Opens the session for the queue `name`. `signal` combines the signal and the timeout of `options`. */
export async function openSession(
  context: QueueContext,
  name: Uint8Array,
  options: CallOptions & { readonly lease?: LeaseRef; readonly ttlSeconds?: number },
  signal: AbortSignal,
): Promise<Session> {
  if (options.lease !== undefined) return new CallerLeaseSession(context, name, options.lease);
  const ttlSeconds = options.ttlSeconds ?? DEFAULT_TTL_SECONDS;
  const policy = { signal, ...retryLimits(options, ttlSeconds) };
  const leaseContext = { ...context, lockName: name };
  // A lease whose grant has no response has no keys, and expires.
  const grant = (attempt: CallOptions) => Lease.grant(leaseContext, { ttlSeconds, ...attempt }, { signal });
  for (;;) {
    const lease = await retryTransient(clockOf(context.channel), Method.LeaseGrant, policy, grant);
    // A response that was delayed for longer than the TTL brings a lease that has expired.
    if (!lease.lost.aborted) return new DedicatedLeaseSession(context, lease);
  }
}

class DedicatedLeaseSession implements Session {
  readonly lease: Lease;
  readonly lost: AbortSignal;
  readonly ttlSeconds: number;
  readonly #context: QueueContext;
  #isRevoked = false;

  constructor(context: QueueContext, lease: Lease) {
    this.lost = lease.lost;
    this.ttlSeconds = lease.ttlSeconds;
    this.#context = context;
    this.lease = lease;
  }

  enter(enter: Enter, policy: RetryPolicy): Promise<QueueEntry | undefined> {
    return enter(retryingStore(this.#context.channel, policy, { finishesAttempts: true }), this.lease.id);
  }

  release(_entry: QueueEntry, policy: RetryPolicy): Promise<void> {
    return this.#revoke(policy);
  }

  /** The lease is renewed until the release, because the owner may have attached other keys to it. */
  noteLost(): void {}

  /** After one TTL without renewals, the lease expires by itself. */
  close(): Promise<void> {
    const { signal } = new AbortController();
    return this.#revoke({ signal, ...retryLimits(undefined, this.ttlSeconds), inBackground: true }).catch(() => {});
  }

  async #revoke(policy: RetryPolicy): Promise<void> {
    if (this.#isRevoked) return;
    await retryTransient(clockOf(this.#context.channel), Method.LeaseRevoke, policy, options =>
      this.lease.revokeAsStep(options),
    );
    this.#isRevoked = true;
  }
}

class CallerLeaseSession implements Session {
  readonly lost: AbortSignal | undefined;
  readonly ttlSeconds: number;
  readonly #context: QueueContext;
  readonly #lease: bigint;
  readonly #key: TrackedKey;
  #closed: Promise<void> | undefined;

  constructor(context: QueueContext, name: Uint8Array, lease: LeaseRef) {
    this.lost = lease instanceof Lease ? lease.lost : undefined;
    this.ttlSeconds = lease instanceof Lease ? lease.ttlSeconds : UNKNOWN_TTL_SECONDS;
    this.#context = context;
    this.#lease = toLeaseId(lease);
    this.#key = context.queueKeys.open(participantKey(name, this.#lease));
  }

  async enter(enter: Enter, policy: RetryPolicy): Promise<QueueEntry | undefined> {
    const { channel } = this.#context;
    await this.#key.remove(retryingStore(channel, policy));
    const onUnknownOutcome = (): void => this.#key.noteUnknownOutcome();
    const entry = await enter(
      retryingStore(channel, policy, { finishesAttempts: true, onUnknownOutcome }),
      this.#lease,
    );
    if (entry !== undefined) this.#key.noteCreated(entry.revision);
    return entry;
  }

  release({ revision }: QueueEntry, policy: RetryPolicy): Promise<void> {
    return this.#key.remove(retryingStore(this.#context.channel, policy), revision);
  }

  noteLost(): void {
    void this.close();
  }

  close(): Promise<void> {
    this.#closed ??= this.#key.close(this.lost);
    return this.#closed;
  }
}
