/**
 * Runs compactions and hashes in slices and measures each slice, because the member's turn waits for it. Logs the end
 * of each compaction.
 */
import { formatGoDuration } from '../../base/go-format.js';
import { Histogram, Scalar } from '../../transport/metric-cells.js';
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import { describeStoreSize } from './store-fields.js';

export class CompactionTimer {
  readonly #host: HostLink;
  readonly #open: OpenMember;
  /** When the current compaction began to remove records. The log uses the turn's clock, which is deterministic. */
  #began: { readonly realMs: number; readonly turnMs: number } | undefined;

  constructor(host: HostLink, open: OpenMember) {
    this.#host = host;
    this.#open = open;
  }

  /**
   * Runs a slice of the applier's background work, without compactions if `compacts` is false. Returns whether there is
   * more.
   */
  step(recordsMax: number, compacts: boolean, nowMs: number): boolean {
    const { cells, state } = this.#open;
    const { applier } = state;
    const { finishedCompactRevision } = applier.mvcc;
    const removes = compacts && applier.isRemoving;
    const fromMs = performance.now();
    const began = this.#began ?? { realMs: fromMs, turnMs: nowMs };
    const more = applier.background(recordsMax, compacts);
    const toMs = performance.now();
    // After a defragmentation, a compaction finishes without removing records.
    const hasFinished = applier.mvcc.finishedCompactRevision !== finishedCompactRevision;
    this.#began = removes && !hasFinished ? began : undefined;
    if (removes) cells.observe(Histogram.compactionPauseMs, toMs - fromMs);
    if (!hasFinished) return more;
    cells.observe(Histogram.compactionTotalMs, toMs - began.realMs);
    cells.set(Scalar.lastCompactionSeconds, Math.floor(Date.now() / 1_000));
    this.#logFinished(nowMs - began.turnMs);
    return more;
  }

  #logFinished(tookMs: number): void {
    const { applier } = this.#open.state;
    const revision = applier.mvcc.finishedCompactRevision;
    const stored = applier.compactionHashes().find(each => each.revision === revision);
    this.#host.log('info', 'finished scheduled compaction', {
      'compact-revision': revision,
      took: formatGoDuration(tookMs),
      ...(stored && { hash: stored.hash }),
      ...describeStoreSize(this.#open),
    });
    if (stored === undefined) return;
    const { hash, compactRevision } = stored;
    this.#host.log('info', 'storing new hash', { hash, revision, 'compact-revision': compactRevision });
  }
}
