/**
 * Commits the state, moves WAL records to LMDB, compacts the log, and reports when the disk is full.
 *
 * A commit takes two fsyncs whatever its size, so a small buffer is committed late. The log has its entries, and a start
 * has few of them to replay.
 *
 * On a slow disk a commit delays the writes in flight, so a buffer of any size is committed late. Under load, all members
 * commit at the same log index: a write that met their commits one after another would wait for each.
 */
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { CommitLimits } from '../store/state-store.js';
import { LargeCommit } from './large-commit.js';

/** A smaller buffer waits for the longer interval, unless a compaction, the quota or a Status request needs it. */
const LATE_COMMIT_BYTES_MAX = 256 << 10;
const LATE_COMMIT_INTERVAL_MS = 5_000;
/** Below the store's own limit on records, which each member would reach at another index. */
const ALIGNED_COMMIT_ENTRIES = 5_000;
/** Allows for pages that are partly filled. */
const FILE_BYTES_PER_PENDING_BYTE_MAX = 4;

export class StorageMaintenance {
  readonly largeCommit: LargeCommit;
  readonly #open: OpenMember;
  readonly #host: HostLink;
  readonly #lateLimits: CommitLimits;
  readonly #alignedEntries: number;
  /** Whether the last log line about disk space said that writes are rejected. */
  #isOutOfSpace = false;
  /** Whether the last run has done a slice of the log's work, of which there may be more. */
  #hasFlushed = false;

  constructor(open: OpenMember, host: HostLink) {
    this.#open = open;
    this.#host = host;
    this.largeCommit = new LargeCommit(open.boot.position);
    const { limits } = open;
    this.#alignedEntries = limits.alignedCommitEntries ?? ALIGNED_COMMIT_ENTRIES;
    this.#lateLimits = { ...limits, commitIntervalMs: limits.lateCommitIntervalMs ?? LATE_COMMIT_INTERVAL_MS };
  }

  /** Whether `run` should be called again at the next heartbeat. */
  get hasWork(): boolean {
    const { store } = this.#open.state;
    const isDirty = store.durableAppliedIndex < store.appliedIndex || store.pendingOperations > 0;
    return (isDirty && !this.#commitsLate()) || this.#hasFlushed || this.#isOutOfSpace;
  }

  /** Does the work that is due. The log is not compacted while the receiver of a snapshot needs it. */
  run(nowMs: number, isLogNeeded: boolean): void {
    const { log, state, boot, limits, syncTimer } = this.#open;
    const { store } = state;
    const { snapshotCount, snapshotCatchUpEntries } = boot.settings;
    this.largeCommit.update(store.pendingOperations);
    if (!this.largeCommit.isWaiting) {
      if (syncTimer.isSlow && this.#isAlignedCommitDue()) store.tryCommit();
      store.commitIfDue(nowMs, this.#commitsLate() ? this.#lateLimits : limits);
    }
    if (!isLogNeeded) this.#compactLargeEntries();
    this.#hasFlushed = log.flushIfDue(nowMs, syncTimer.stepScale);
    this.#reportSpace(store.noSpaceReason);
    const compactIndex = store.durableAppliedIndex - snapshotCatchUpEntries;
    if (compactIndex - log.firstIndex() >= snapshotCount && !isLogNeeded) log.compact(compactIndex);
  }

  #isAlignedCommitDue(): boolean {
    const { appliedIndex, durableAppliedIndex, waitsForSpace } = this.#open.state.store;
    return !waitsForSpace && appliedIndex - (appliedIndex % this.#alignedEntries) > durableAppliedIndex;
  }

  /** Whether the buffer is small or the disk is slow, and neither a compaction nor the quota depends on the commit. */
  #commitsLate(): boolean {
    const { log, state, boot, limits, syncTimer } = this.#open;
    const { store, applier } = state;
    const { snapshotCount, snapshotCatchUpEntries } = boot.settings;
    const { pendingBytes } = store;
    // The next aligned commit is soon enough for the log's compaction, unless the user has asked for a short log.
    const mayLogWait =
      store.appliedIndex - snapshotCatchUpEntries - log.firstIndex() < snapshotCount ||
      (syncTimer.isSlow && this.#alignedEntries <= snapshotCount);
    return (
      (syncTimer.isSlow || pendingBytes < (limits.lateCommitBytesMax ?? LATE_COMMIT_BYTES_MAX)) &&
      !store.hasPendingDeletions &&
      !store.waitsForSpace &&
      mayLogWait &&
      applier.quotaAllows(pendingBytes * FILE_BYTES_PER_PENDING_BYTE_MAX)
    );
  }

  /**
   * Compacts large entries once they are in this member's state and in every member's log. Only the leader knows the
   * latter.
   */
  #compactLargeEntries(): void {
    const { log, raft, state } = this.#open;
    const { largeEntriesIndex } = log;
    if (largeEntriesIndex === undefined) return;
    const matches = raft.isLeader ? raft.status.progress.map(({ match }) => match) : [];
    const index = Math.min(largeEntriesIndex, state.store.durableAppliedIndex, ...matches);
    if (index >= log.firstIndex()) log.compact(index);
  }

  /** Logs once why writes are rejected; clients only get an error code. */
  #reportSpace(noSpaceReason: string | undefined): void {
    const isOutOfSpace = noSpaceReason !== undefined;
    if (isOutOfSpace === this.#isOutOfSpace) return;
    this.#isOutOfSpace = isOutOfSpace;
    if (isOutOfSpace) this.#host.log('error', 'rejecting writes: no space left on disk', { error: noSpaceReason });
    else this.#host.log('info', 'accepting writes: disk space is available again', {});
  }
}
