/** The common part of locks and elections: acquiring, the session lease, the `lost` signal, and releasing. */

import { type Clock, sleep, type Timer } from '../runtime/clock.js';
import { GrpcCode } from '../wire/errors.js';
import { CALL_OPTIONS, CALL_RULES, checkOptions, optionRules } from './arguments.js';
import { withCallerStack } from './call.js';
import { type CallOptions, clockOf, EtcdError } from './channel.js';
import { decodeText, displayBytes, formatInstance, INSPECT_CUSTOM, toJsonValue } from './display.js';
import { ClosedError, isOutage, LeaseLostError } from './errors.js';
import { type LeaseRef, toLeaseId } from './kv-requests.js';
import { Lease } from './lease.js';
import { checkEntry, leave, type QueueClient, type QueueEntry, type WireHeader, waitForDeletion } from './queue.js';
import { LEASE, NON_NEGATIVE_INTEGER, orNull } from './rules.js';
import { backoffMs, Scope } from './scope.js';

/** The options for acquiring a lock or a leadership. `signal` and `timeoutMs` limit only the wait. */
export interface OwnershipOptions extends CallOptions {
  /**
   * An existing lease to attach the key to. Callers that use the same lease share one key, so they do not exclude each
   * other. By default, a dedicated lease is granted, kept alive, and revoked on release.
   */
  readonly lease?: LeaseRef;
  /**
   * The TTL of the dedicated lease, which is how long others wait to take over if this process dies. Ignored if `lease`
   * is set.
   *
   * @default 10
   */
  readonly ttlSeconds?: number;
}

/** @deprecated Use {@link OwnershipOptions}. */
export type HoldOptions = OwnershipOptions;

/** @deprecated Use {@link Ownership}. */
export type Held = Ownership;

const OWNERSHIP_OPTIONS = optionRules<OwnershipOptions>({
  lease: LEASE,
  ttlSeconds: orNull(NON_NEGATIVE_INTEGER),
  ...CALL_RULES,
});

/** A lock or leadership was lost because its key was deleted. */
export class OwnershipLostError extends EtcdError {
  override readonly name = 'OwnershipLostError';

  /** @param key - The key that was deleted. */
  constructor(key: Uint8Array) {
    super(GrpcCode.NotFound, `${decodeText(key)} is lost: the key was deleted`);
  }
}

const DEFAULT_TTL_SECONDS = 10;
/**
 * How long an aborted acquisition waits for its key and lease to be removed. Cleanup then continues in the background.
 */
const CLEANUP_TIMEOUT_MS = 1_000;

/** The lease of a lock or leadership: either the caller's, or a dedicated one that is revoked on close. */
class Session {
  readonly lease: bigint;
  readonly lost: AbortSignal | undefined;
  readonly #ownedLease: Lease | undefined;

  private constructor(lease: LeaseRef, ownedLease: Lease | undefined) {
    this.lease = toLeaseId(lease);
    this.lost = lease instanceof Lease ? lease.lost : undefined;
    this.#ownedLease = ownedLease;
  }

  static async open(client: QueueClient, options: OwnershipOptions, signal: AbortSignal): Promise<Session> {
    if (options.lease !== undefined) return new Session(options.lease, undefined);
    const ownedLease = await client.lease({ ttlSeconds: options.ttlSeconds ?? DEFAULT_TTL_SECONDS, signal });
    return new Session(ownedLease, ownedLease);
  }

  /** True if closing the session revokes the lease, and thereby deletes its keys. */
  get ownsLease(): boolean {
    return this.#ownedLease !== undefined;
  }

  async close(options?: CallOptions): Promise<void> {
    await this.#ownedLease?.revoke(options);
  }
}

/** An acquired queue entry, with its session. */
export interface Acquisition {
  readonly client: QueueClient;
  readonly session: Session;
  readonly entry: QueueEntry;
}

/** Joins a queue and waits to become its owner. If the wait is aborted or times out, the key is removed. */
export async function acquireOwnership(
  client: QueueClient,
  options: OwnershipOptions,
  enqueue: (lease: bigint, signal: AbortSignal) => Promise<QueueEntry>,
): Promise<Acquisition> {
  checkOptions(options, OWNERSHIP_OPTIONS);
  const clock = clockOf(client.channel);
  const scope = new Scope(clock, options);
  try {
    return await withCleanupTimeout(clock, acquireWithSession(client, options, enqueue, scope.signal), scope.signal);
  } finally {
    scope.end();
  }
}

async function acquireWithSession(
  client: QueueClient,
  options: OwnershipOptions,
  enqueue: (lease: bigint, signal: AbortSignal) => Promise<QueueEntry>,
  signal: AbortSignal,
): Promise<Acquisition> {
  const session = await Session.open(client, options, signal);
  const scope = new Scope(clockOf(client.channel), { signal }, session.lost);
  try {
    return { client, session, entry: await enqueue(session.lease, scope.signal) };
  } catch (error) {
    await session.close().catch(() => {});
    // When the client is closed, its lease may be the first to notice.
    throw error instanceof LeaseLostError && error.cause instanceof ClosedError ? error.cause : error;
  } finally {
    scope.end();
  }
}

/** The ownership of a lock or leadership. It lasts until it is released or lost. */
export class Ownership {
  /** The owner's key, as bytes. */
  readonly keyBytes: Uint8Array;
  /** The create revision of the key. It increases from one owner to the next, so it can serve as a fencing token. */
  readonly revision: number;
  protected readonly acquisition: Acquisition;
  readonly #monitor: OwnershipMonitor;

  constructor(acquisition: Acquisition) {
    const { client, entry, session } = acquisition;
    this.keyBytes = entry.key;
    this.revision = entry.revision;
    this.acquisition = acquisition;
    this.#monitor = new OwnershipMonitor(client, entry, session.lost);
  }

  /** The owner's key: the name, a slash, and the lease id in hexadecimal. */
  get key(): string {
    return decodeText(this.keyBytes);
  }

  /**
   * A signal that is aborted when the ownership is lost, but not when it is released. Its reason is normally a
   * {@link LeaseLostError} or an {@link OwnershipLostError}.
   */
  get lost(): AbortSignal {
    return this.#monitor.lost;
  }

  /** The class name to show in logs. */
  protected get kind(): string {
    return 'Ownership';
  }

  /** Returns `key`, `revision` and `isLost` for `JSON.stringify`. */
  toJSON(): object {
    return toJsonValue({ key: this.keyBytes, revision: this.revision, isLost: this.lost.aborted }) as object;
  }

  /** Formats the ownership for `console.log`. */
  [INSPECT_CUSTOM](_depth: number, options: object, inspect: (value: unknown, options: object) => string): string {
    const shown = { key: displayBytes(this.keyBytes), revision: this.revision, isLost: this.lost.aborted };
    return formatInstance(this.kind, shown, options, inspect);
  }

  /** Passes the ownership to the next waiter. Succeeds even if it has already been lost. */
  protected release(options: CallOptions = {}): Promise<void> {
    return withCallerStack(this.#release(options), options);
  }

  async #release(options: CallOptions): Promise<void> {
    checkOptions(options, CALL_OPTIONS);
    this.#monitor.end();
    const { client, entry, session } = this.acquisition;
    if (session.ownsLease) return session.close(options);
    const scope = new Scope(clockOf(client.channel), options);
    try {
      await leave(client.channel, entry, scope.signal);
    } finally {
      scope.end();
    }
  }
}

/** Awaits `work`, but rejects with the signal's reason if `work` is still cleaning up shortly after an abort. */
function withCleanupTimeout<Value>(clock: Clock, work: Promise<Value>, signal: AbortSignal): Promise<Value> {
  return new Promise((resolve, reject) => {
    let timer: Timer | undefined;
    const onAbort = (): void => {
      timer = clock.setTimeout(() => reject(signal.reason as Error), CLEANUP_TIMEOUT_MS);
    };
    signal.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => {
      signal.removeEventListener('abort', onAbort);
      timer?.close();
    });
  });
}

/** Watches an owned key and its lease until `end` is called. */
class OwnershipMonitor {
  readonly #lost = new AbortController();
  readonly #stop = new AbortController();
  readonly #leaseLost: AbortSignal | undefined;

  constructor(client: QueueClient, entry: QueueEntry, leaseLost: AbortSignal | undefined) {
    this.#leaseLost = leaseLost;
    if (leaseLost?.aborted === true) this.#onLeaseLost();
    leaseLost?.addEventListener('abort', this.#onLeaseLost, { once: true });
    this.#watch(client, entry).catch((error: unknown) => this.#markLost(error));
  }

  /** Aborted, with the cause as its reason, when the key has been or may have been deleted. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Stops monitoring, so that releasing the key does not abort `lost`. */
  end(): void {
    this.#leaseLost?.removeEventListener('abort', this.#onLeaseLost);
    this.#stop.abort();
  }

  readonly #onLeaseLost = (): void => this.#markLost(this.#leaseLost?.reason);

  async #watch(client: QueueClient, entry: QueueEntry): Promise<void> {
    let revision = Number(entry.header.revision);
    const { signal } = this.#stop;
    while (!(await waitForDeletion(client, entry.key, revision, signal, true))) {
      const header = await this.#checkEntryWithRetry(client, entry);
      if (header === undefined) break;
      revision = Number(header.revision);
    }
    throw new OwnershipLostError(entry.key);
  }

  /** Retries while the server is unavailable. An outage does not end the ownership as long as the lease is valid. */
  async #checkEntryWithRetry(client: QueueClient, entry: QueueEntry): Promise<WireHeader | undefined> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await checkEntry(client.channel, entry);
      } catch (error) {
        if (!isOutage(error)) throw error;
        const clock = clockOf(client.channel);
        await sleep(clock, backoffMs(clock, attempt), { signal: this.#stop.signal });
      }
    }
  }

  #markLost(reason: unknown): void {
    if (this.#stop.signal.aborted) return;
    this.end();
    this.#lost.abort(reason);
  }
}
