/** The changes of the membership and of the leader that are in progress. Their last steps could undo a recovery. */

import { keepAliveUntil } from '../../runtime/hold-process.js';
import type { Scopes } from './resource-scope.js';

export class PendingChanges {
  readonly #membershipChanges = new Set<Promise<unknown>>();
  readonly #transfers = new Set<Promise<unknown>>();
  readonly #scopes: Scopes;

  constructor(scopes: Scopes) {
    this.#scopes = scopes;
  }

  get hasMembershipChange(): boolean {
    return this.#membershipChanges.size > 0;
  }

  addMembershipChange<Result>(change: Promise<Result>): Promise<Result> {
    return this.#track(this.#membershipChanges, change);
  }

  /** Adds an operation that may transfer the leadership. */
  addTransfer<Result>(transfer: Promise<Result>): Promise<Result> {
    return this.#track(this.#transfers, transfer);
  }

  /** Resolves when the transfers so far have succeeded or failed. */
  async waitForTransfers(): Promise<void> {
    await Promise.allSettled(this.#transfers);
  }

  #track<Result>(pending: Set<Promise<unknown>>, change: Promise<Result>): Promise<Result> {
    pending.add(change);
    const result = keepAliveUntil(change).finally(() => pending.delete(change));
    // A fixture's reset fails a change that the test has not awaited. That must not fail the next test.
    if (this.#scopes.hasFixture) result.catch(() => {});
    return result;
  }
}
