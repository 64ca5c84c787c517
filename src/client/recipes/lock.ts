/** Distributed locks, built on the queue in queue.ts. */
import { EtcdErrorCode } from '../../wire/errors.js';
import type { CallOptions } from '../channel.js';
import type { Bytes } from '../kv/ranges.js';
import type { Lease } from '../lease/lease.js';
import { acquireOwnership, Ownership, type OwnershipOptions, toStoreName } from './ownership.js';
import { enter, enterIfEmpty } from './queue.js';
import type { Enter, QueueContext } from './session.js';

/** The options of `client.lock()` and `client.tryLock()`. */
export type LockOptions = OwnershipOptions;

/**
 * An acquired distributed lock. Compatible with `etcdctl lock`, Go's concurrency package and etcd's Lock service.
 *
 * The lock's key is attached to a dedicated lease that is kept alive, or to the caller's lease. If the lease is lost or
 * the key is deleted, `lost` is aborted. A paused process may notice that too late, so a lock alone does not guarantee
 * mutual exclusion. Use `revision` as a fencing token: guard writes with a transaction that compares the create
 * revision of `key` with it.
 *
 * @example
 * await using lock = await client.lock('jobs/nightly', { ttlSeconds: 10 });
 * await client.txn({
 *   compare: [{ key: lock.key, createRevision: lock.revision }],
 *   success: [{ put: 'nightly', value: 'done' }],
 * });
 */
export class Lock extends Ownership implements AsyncDisposable {
  /**
   * Waits for the lock. Applications call `client.lock()` instead.
   *
   * @internal
   */
  static async acquire(context: QueueContext, name: Bytes, options: LockOptions): Promise<Lock> {
    return (await Lock.#join(context, name, options, enter)) as Lock;
  }

  /**
   * Acquires the lock if it is free. Applications call `client.tryLock()` instead.
   *
   * @internal
   */
  static tryAcquire(context: QueueContext, name: Bytes, options: LockOptions): Promise<Lock | undefined> {
    return Lock.#join(context, name, options, enterIfEmpty);
  }

  static async #join(
    context: QueueContext,
    lockName: Bytes,
    options: LockOptions,
    join: typeof enterIfEmpty,
  ): Promise<Lock | undefined> {
    const name = toStoreName(context, lockName);
    const enterQueue: Enter = (store, lease) => join(store, name, lease);
    const request = { name, enter: enterQueue, deletedError: EtcdErrorCode.SessionExpired };
    const acquisition = await acquireOwnership(context, request, options);
    return acquisition && new Lock(acquisition);
  }

  /**
   * The dedicated lease. Undefined if the caller has given a lease.
   *
   * @internal
   */
  get dedicatedLease(): Lease | undefined {
    return this.acquisition.session.lease;
  }

  /** @internal */
  protected override get kind(): string {
    return 'Lock';
  }

  /**
   * Releases the lock to the next waiter. Succeeds even if the lock has already been lost. The release is retried
   * during an outage, and continues in the background if this call times out or is aborted.
   *
   * @param options - Abort signal and timeout.
   */
  unlock(options?: CallOptions): Promise<void> {
    return this.release(options);
  }

  /** Releases the lock at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}
