/**
 * The backend quota: how much a request may add to the state's file.
 *
 *   put          256 + key + value
 *   txn          the more expensive of its two branches; nested transactions by the same rule
 *   lease grant  64
 *
 * A request without cost always passes. The NOSPACE layer decides by these costs, so all members must compute them
 * identically. Older releases do not count nested transactions, so these count only after the entry that sets the
 * cluster version to 3.7.
 */
import { costOfPut, QUOTA_BYTES_DEFAULT } from '../../wire/quota.js';
import type { RequestOp, TxnRequest } from '../../wire/txn.js';

export const COST_OF_LEASE_GRANT = 64;

export class Quota {
  readonly #quotaBytes: number;
  readonly #sizeBytes: () => number;
  readonly #countsNested: () => boolean;

  /**
   * `quotaBytes` is --quota-backend-bytes: 0 means the default, a negative number no quota. `sizeBytes` returns the
   * current size of the state's file, `countsNested` whether the cluster version is at least 3.7.
   */
  constructor(quotaBytes: number, sizeBytes: () => number, countsNested: () => boolean) {
    this.#quotaBytes = quotaBytes === 0 ? QUOTA_BYTES_DEFAULT : quotaBytes;
    this.#sizeBytes = sizeBytes;
    this.#countsNested = countsNested;
  }

  costOfTxn(request: TxnRequest): number {
    return Math.max(this.#costOfBranch(request.success), this.#costOfBranch(request.failure));
  }

  /** Whether a request with this cost fits. */
  allows(costBytes: number): boolean {
    return costBytes === 0 || this.#quotaBytes < 0 || this.#sizeBytes() + costBytes < this.#quotaBytes;
  }

  /** Whether more than half of the quota is left. */
  get isHalfEmpty(): boolean {
    return this.allows(this.#quotaBytes / 2);
  }

  /** Whether less than a tenth of the quota is left. */
  get isNearlyFull(): boolean {
    return !this.allows(this.#quotaBytes / 10);
  }

  #costOfBranch(ops: readonly RequestOp[]): number {
    let cost = 0;
    for (const op of ops) {
      if (op.kind === 'put') cost += costOfPut(op.request);
      else if (op.kind === 'txn' && this.#countsNested()) cost += this.costOfTxn(op.request);
    }
    return cost;
  }
}
