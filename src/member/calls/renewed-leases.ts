/**
 * The leases that one keep-alive stream has renewed, which `cluster.advance()` treats as kept alive.
 *
 * A client does not announce that it has revoked a lease, so the table is swept: when it has doubled since the last
 * sweep, or has twice as many entries as there are leases. A sweep thus costs a constant time for each lease.
 */
import type { Lessor } from '../lease/lessor.js';
import type { Reads } from '../pending/reads.js';

/** Number of stale entries that are not worth a sweep. */
const SLACK_ENTRIES = 64;
/** Number of swept leases that are remembered, unless one sweep has removed more. */
const SWEPT_MAX = 4_096;

export class RenewedLeases {
  /** For each lease, the real time until which it counts as kept alive. */
  readonly untilMs = new Map<bigint, number>();
  /** The ended leases that sweeps have removed, oldest first. Their client may not know yet. */
  #swept: bigint[] = [];
  #sizeAfterSweep = 0;
  #isSweeping = false;

  /** Removes the leases that the client has not renewed within their TTL. */
  removeLapsed(nowMs: number): void {
    for (const [leaseId, untilMs] of this.untilMs) if (untilMs <= nowMs) this.untilMs.delete(leaseId);
  }

  /** Removes and returns the leases that no longer exist. */
  takeEnded(lessor: Lessor): bigint[] {
    const ended = [...new Set([...this.#swept.splice(0), ...this.untilMs.keys()])].filter(id => !lessor.has(id));
    for (const leaseId of ended) this.untilMs.delete(leaseId);
    return ended;
  }

  /** Removes the lapsed and the revoked leases, if a sweep is due. A snapshot may replace the lessor meanwhile. */
  sweep(nowMs: number, getLessor: () => Lessor, reads: Reads): void {
    const sizeMax = 2 * Math.min(this.#sizeAfterSweep, getLessor().size) + SLACK_ENTRIES;
    if (this.untilMs.size <= sizeMax || this.#isSweeping) return;
    this.removeLapsed(nowMs);
    const isMissing = (leaseId: bigint): boolean => !getLessor().has(leaseId);
    const missing = [...this.untilMs].filter(([leaseId]) => isMissing(leaseId));
    this.#sizeAfterSweep = this.untilMs.size - missing.length;
    if (missing.length === 0) return;
    const endSweep = (): void => {
      this.#isSweeping = false;
    };
    const confirmed = (): void => {
      // A later renewal means that the id was granted again.
      const ended = missing.flatMap(([id, untilMs]) => (isMissing(id) && this.untilMs.get(id) === untilMs ? [id] : []));
      for (const leaseId of ended) this.untilMs.delete(leaseId);
      this.#swept = [...this.#swept, ...ended].slice(-Math.max(SWEPT_MAX, ended.length));
      endSweep();
    };
    // A follower also misses the leases whose grants it has yet to apply.
    this.#isSweeping = true;
    reads.add({ closed: false, confirmed, failed: endSweep });
  }
}
