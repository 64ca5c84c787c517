/** Tells third-party clients of the expiries that `advance` has caused while their streams were broken. */
import type { LeaseTable, Renewal } from '../intercept/lease-table.js';

export class ExpiryReports {
  readonly #leases: LeaseTable<unknown>;
  readonly #listReachable: () => readonly string[];
  /** The last renewal of each expired lease. */
  readonly #expired = new Map<bigint, Renewal>();

  constructor(leases: LeaseTable<unknown>, listReachable: () => readonly string[]) {
    this.#leases = leases;
    this.#listReachable = listReachable;
    leases.onLongLived = () => this.send();
  }

  add(ids: readonly bigint[]): void {
    for (const id of ids) {
      const last = this.#leases.entries.get(id)?.renewals?.at(-1);
      if (last?.renewer.answersProbes && last.renewer.isBroken) this.#expired.set(id, last);
    }
  }

  /** Sends a TTL of 0 on the streams that may have replaced the broken ones. Returns whether it has sent any. */
  send(): boolean {
    const reachable = this.#expired.size === 0 ? [] : this.#listReachable();
    let hasSent = false;
    for (const [id, last] of this.#expired) {
      if (this.#leases.entries.get(id)?.renewals?.at(-1) !== last) this.#expired.delete(id);
      for (const each of this.#expired.has(id) ? last.renewer.listSuccessors(this.#leases.renewers) : []) {
        if (!each.isLongLived || !reachable.includes(each.member)) continue;
        each.stream?.respond(id, 0);
        hasSent = true;
      }
    }
    return hasSent;
  }
}
