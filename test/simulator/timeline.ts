/**
 * The cluster's time and epochs as clients know them.
 *
 * An epoch is the period between two checkpoint restores. Each restore undoes the revisions above its checkpoint, so a
 * revision identifies a write only within an epoch. Members report their epoch with every response (`port.restores`).
 */
import type { SimulatedCluster } from '../../src/simulator/cluster.js';

export class Timeline {
  /** The revision that each restore went back to, including a restore in flight. Element `n` starts epoch `n + 1`. */
  readonly restoredRevisions: bigint[] = [];
  readonly #cluster: SimulatedCluster;
  /** Incremented when a restore starts and when it ends: odd while one is in flight. */
  #version = 0;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /** The current epoch. While a restore is in flight, the epoch that it would start. */
  get epoch(): number {
    return this.restoredRevisions.length;
  }

  /** The clock of leases: simulated time plus all clock jumps. */
  get nowMs(): number {
    return this.#cluster.time.nowMs + this.#cluster.clockOffset.ms;
  }

  /** Returns a function that reports whether no restore has been in flight at any time since this call. */
  mark(): () => boolean {
    const version = this.#version;
    return () => version === this.#version && version % 2 === 0;
  }

  beginRestore(revision: bigint): void {
    this.#version += 1;
    this.restoredRevisions.push(revision);
  }

  endRestore(succeeded: boolean): void {
    this.#version += 1;
    if (!succeeded) this.restoredRevisions.pop();
  }
}

/** Returns the last revision that two epochs have in common; undefined if they are the same epoch. */
export function commonRevision(restoredRevisions: readonly bigint[], a: number, b: number): bigint | undefined {
  const between = restoredRevisions.slice(Math.min(a, b), Math.max(a, b));
  return between.sort((left, right) => Number(left - right))[0];
}
