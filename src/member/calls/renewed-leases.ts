/**
 * The leases that one keep-alive stream has renewed, which `cluster.advance()` treats as kept alive.
 *
 * A client does not announce that it is done with a lease, so the table is swept: when it has doubled since the last
 * sweep, or has twice as many entries as there are leases. A sweep thus costs a constant time for each lease.
 */
import type { Lessor } from '../lease/lessor.js';
import type { Reads } from '../pending/reads.js';

/** Number of stale entries that are not worth a sweep. */
const SLACK_ENTRIES = 64;

export class RenewedLeases {
  /** For each lease, the real time until which it counts as kept alive. */
  readonly untilMs = new Map<bigint, number>();
  /** True from a clock jump that found the client cut off until its next renewal. It must learn which leases expired. */
  isCutOff = false;
  #sizeAfterSweep = 0;
  #isSweeping = false;

  /** Removes the leases that the client has not renewed within their TTL. */
  removeLapsed(nowMs: number): void {
    for (const [leaseId, untilMs] of this.untilMs) if (untilMs <= nowMs) this.untilMs.delete(leaseId);
  }

  /** Removes the lapsed and the revoked leases, if a sweep is due. A snapshot may replace the lessor meanwhile. */
  sweep(nowMs: number, getLessor: () => Lessor, reads: Reads): void {
    const sizeMax = 2 * Math.min(this.#sizeAfterSweep, getLessor().size) + SLACK_ENTRIES;
    if (this.untilMs.size <= sizeMax || this.#isSweeping || this.isCutOff) return;
    this.removeLapsed(nowMs);
    const isMissing = (leaseId: bigint): boolean => !getLessor().has(leaseId);
    const missing = [...this.untilMs].filter(([leaseId]) => isMissing(leaseId));
    this.#sizeAfterSweep = this.untilMs.size - missing.length;
    if (missing.length === 0) return;
    const endSweep = (): void => {
      this.#isSweeping = false;
    };
    const confirmed = (): void => {
      for (const [leaseId, untilMs] of missing) {
        // A later renewal means that the id was granted again.
        if (isMissing(leaseId) && this.untilMs.get(leaseId) === untilMs) this.untilMs.delete(leaseId);
      }
      endSweep();
    };
    // A follower also misses the leases whose grants it has yet to apply.
    this.#isSweeping = true;
    reads.add({ closed: false, confirmed, failed: endSweep });
  }
}
