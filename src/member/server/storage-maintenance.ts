/**
 * Commits the state, moves WAL records to LMDB, compacts the log, and reports when the disk is full.
 *
 * A commit is synced in the background, with two fsyncs whatever its size, so a small buffer is committed late. The log has
 * its entries, and a start has few of them to replay.
 */
import type { HostLink } from '../host-link.js';
import type { OpenMember } from '../open.js';
import type { CommitLimits } from '../store/state-store.js';
import { LargeCommit } from './large-commit.js';

/** A smaller buffer waits for the longer interval, unless a compaction, the quota or a Status request needs it. */
const LATE_COMMIT_BYTES_MAX = 256 << 10;
const LATE_COMMIT_INTERVAL_MS = 5_000;
/** On a slow disk a sync waits for that interval too, or for this many entries, because the WAL's may queue behind it. */
const LATE_SYNC_ENTRIES_MAX = 5_000;
/** LMDB reuses no page until a sync has ended, so the file grows meanwhile. With less quota left, the turn waits for it. */
const UNSYNCED_GROWTH_BYTES = 64 << 20;
/** Allows for pages that are partly filled. */
const FILE_BYTES_PER_PENDING_BYTE_MAX = 4;

export class StorageMaintenance {
  readonly largeCommit: LargeCommit;
  readonly #open: OpenMember;
  readonly #host: HostLink;
  readonly #lateLimits: CommitLimits & { readonly commitIntervalMs: number };
  /** Whether the last log line about disk space said that writes are rejected. */
  #isOutOfSpace = false;
  /** Whether the last run has done a slice of the log's work, of which there may be more. */
  #hasFlushed = false;
  /** When the state was last durable, or being synced. */
  #syncedMs = 0;

  constructor(open: OpenMember, host: HostLink) {
    this.#open = open;
    this.#host = host;
    this.largeCommit = new LargeCommit(open.boot.position);
    const { limits } = open;
    this.#lateLimits = { ...limits, commitIntervalMs: limits.lateCommitIntervalMs ?? LATE_COMMIT_INTERVAL_MS };
  }

  /** Whether `run` should be called again at the next heartbeat. */
  get hasWork(): boolean {
    const { store } = this.#open.state;
    return (store.isDirty && !this.#commitsLate()) || this.#hasFlushed || this.#isOutOfSpace;
  }

  /** Does the work that is due. The log is not compacted while the receiver of a snapshot needs it. */
  run(nowMs: number, isLogNeeded: boolean): void {
    const { log, state, boot, limits, syncTimer } = this.#open;
    const { store } = state;
    const { snapshotCount, snapshotCatchUpEntries } = boot.settings;
    this.largeCommit.update(store.pendingOperations);
    if (!this.largeCommit.isWaiting) store.commitIfDue(nowMs, this.#commitsLate() ? this.#lateLimits : limits);
    this.#syncState(nowMs);
    if (!isLogNeeded) this.#compactLargeEntries();
    this.#hasFlushed = log.flushIfDue(nowMs, syncTimer.stepScale);
    this.#reportSpace(store.noSpaceReason);
    const compactIndex = store.durableAppliedIndex - snapshotCatchUpEntries;
    if (compactIndex - log.firstIndex() >= snapshotCount && !isLogNeeded) log.compact(compactIndex);
  }

  #syncState(nowMs: number): void {
    const { state, boot, syncTimer } = this.#open;
    const { commitSync, appliedIndex, durableAppliedIndex } = state.store;
    if (!commitSync.isDurable && !state.applier.quotaAllows(UNSYNCED_GROWTH_BYTES)) commitSync.sync();
    const mayWait =
      syncTimer.isSlow &&
      nowMs - this.#syncedMs < this.#lateLimits.commitIntervalMs &&
      appliedIndex - durableAppliedIndex < Math.min(LATE_SYNC_ENTRIES_MAX, boot.settings.snapshotCount);
    if (commitSync.isSyncing || !mayWait) commitSync.advance();
    if (commitSync.isSyncing || commitSync.isDurable) this.#syncedMs = nowMs;
  }

  /** Whether a commit would save little or force a WAL write, and neither a compaction nor the quota depends on it. */
  #commitsLate(): boolean {
    const { log, state, boot, limits } = this.#open;
    const { store, applier } = state;
    const { snapshotCount, snapshotCatchUpEntries } = boot.settings;
    const { pendingBytes } = store;
    const mayLogWait = store.appliedIndex - snapshotCatchUpEntries - log.firstIndex() < snapshotCount;
    return (
      (log.hasDeferred || (pendingBytes < (limits.lateCommitBytesMax ?? LATE_COMMIT_BYTES_MAX) && mayLogWait)) &&
      !store.hasPendingDeletions &&
      !store.waitsForSpace &&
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
    // Otherwise the turn would wait for the log's sync, after it has written these entries a third time.
    if (state.store.durableAppliedIndex < largeEntriesIndex) state.store.commitSync.sync();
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
