/** Distributed locks, built on the queue in queue.ts. */
import type { CallOptions } from './channel.js';
import { acquireOwnership, Ownership, type OwnershipOptions } from './ownership.js';
import { acquire, type QueueClient } from './queue.js';
import { type Bytes, toBytes } from './ranges.js';

/** The options of `client.lock()`. */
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
  /** Waits for the lock. Applications call `client.lock()` instead. */
  static async acquire(client: QueueClient, name: Bytes, options: LockOptions): Promise<Lock> {
    const bytes = toBytes(name, 'name');
    return new Lock(await acquireOwnership(client, options, (lease, signal) => acquire(client, bytes, lease, signal)));
  }

  protected override get kind(): string {
    return 'Lock';
  }

  /**
   * Releases the lock to the next waiter. Succeeds even if the lock has already been lost.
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
