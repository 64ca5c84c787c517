/**
 * Defers the WAL writes of a follower that the leader does not need for its quorum.
 *
 * The members share a disk, which runs one fsync at a time, so the third copy of an entry delays the two that commit it.
 * During a write burst, such a follower keeps new entries in memory for up to `deferMs` and writes them in one record.
 * Meanwhile it applies the entries that the others have committed, and responds to its clients. If a needed follower
 * fails, this one is soon ahead of it and takes its place.
 *
 * On a slow disk, a write between two batches would keep this follower's clients out of the next one. The follower
 * therefore defers until the batches pause, unless their commit is overdue (commit-timer.ts).
 *
 * Outside a burst it gets new entries together with their commit index (standby.ts). It then defers their write only
 * until it has sent the responses and watch events of the turn.
 *
 * Invariant (I10): no acknowledgement is sent while the log has deferred entries.
 */
import type { RaftLog } from '../log/raft-log.js';
import type { SyncTimer } from '../log/sync-timer.js';
import { isAcceptance } from '../raft/outbox.js';
import type { Message, Ready } from '../raft/types.js';
import type { CommitTimer } from './commit-timer.js';

/** On a slow disk, the batches have paused when none has arrived for this many fsyncs. */
const PAUSE_SYNCS = 6;

export class DeferredAppend {
  readonly #log: RaftLog;
  readonly #syncTimer: SyncTimer;
  readonly #commitTimer: CommitTimer;
  readonly #send: (message: Message) => void;
  readonly #deferMs: number;
  /** The acknowledgement that waits for the write. A later one implies the earlier ones. */
  #pendingAck: Message | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  /** When the last entries arrived. */
  #appendedMs = 0;

  /** With `deferMs` 0 nothing is deferred on a fast disk. */
  constructor(
    log: RaftLog,
    syncTimer: SyncTimer,
    commitTimer: CommitTimer,
    send: (message: Message) => void,
    deferMs = 10,
  ) {
    this.#deferMs = deferMs;
    this.#log = log;
    this.#syncTimer = syncTimer;
    this.#commitTimer = commitTimer;
    this.#send = send;
  }

  /**
   * Defers the write of a Ready and the messages that depend on it. Returns false if that is not possible; the caller
   * then persists the Ready and calls `flush`.
   */
  tryDefer({ entries, hardState, snapshot, sendAfterPersist }: Ready, nowMs: number): boolean {
    if (entries.length > 0) this.#appendedMs = nowMs;
    const dueMs = this.#chooseDueMs(nowMs);
    if (snapshot !== undefined || nowMs >= dueMs || !sendAfterPersist.every(isAcceptance)) return false;
    if (!this.#log.defer(entries, hardState)) return false;
    this.#dueMs = dueMs;
    for (const message of sendAfterPersist) {
      if (this.#pendingAck === undefined || message.index > this.#pendingAck.index) this.#pendingAck = message;
    }
    return true;
  }

  /** Writes the deferred entries, and acknowledges them unless `term` has changed. Throws like RaftLog.append. */
  flush(term: number): void {
    if (this.#dueMs === Number.POSITIVE_INFINITY) return;
    this.#log.writeDeferred();
    if (this.#pendingAck?.term === term) this.#send(this.#pendingAck);
    this.#pendingAck = undefined;
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  /** The deadline for `flush`, on the clock of the turns; Infinity if nothing is deferred. */
  get dueMs(): number {
    return this.#dueMs;
  }

  #chooseDueMs(nowMs: number): number {
    const { isSlow, slowMs } = this.#syncTimer;
    if (!isSlow) return Math.min(this.#dueMs, nowMs + this.#deferMs);
    return Math.min(
      this.#appendedMs + PAUSE_SYNCS * slowMs + this.#deferMs,
      this.#commitTimer.overdueMs(this.#deferMs),
    );
  }
}
