/**
 * Runs compactions and hashes in slices and measures each slice, because the member's turn waits for it.
 */
import { Histogram, type MetricCells, Scalar } from '../../transport/metric-cells.js';
import type { Applier } from '../apply/applier.js';

export class CompactionTimer {
  readonly #cells: MetricCells;
  /** When the current compaction began to remove records. */
  #beganMs: number | undefined;

  constructor(cells: MetricCells) {
    this.#cells = cells;
  }

  /**
   * Runs a slice of the applier's background work, without compactions if `compacts` is false. Returns whether there is
   * more.
   */
  step(applier: Applier, recordsMax: number, compacts: boolean): boolean {
    const { mvcc } = applier;
    const removes = compacts && applier.isRemoving;
    if (!removes) {
      this.#beganMs = undefined;
      return applier.background(recordsMax, compacts);
    }
    const fromMs = performance.now();
    this.#beganMs ??= fromMs;
    const { finishedCompactRevision } = mvcc;
    const more = applier.background(recordsMax);
    const toMs = performance.now();
    this.#cells.observe(Histogram.compactionPauseMs, toMs - fromMs);
    if (mvcc.finishedCompactRevision === finishedCompactRevision) return more;
    this.#cells.observe(Histogram.compactionTotalMs, toMs - this.#beganMs);
    this.#cells.set(Scalar.lastCompactionSeconds, Math.floor(Date.now() / 1_000));
    this.#beganMs = undefined;
    return more;
  }
}
