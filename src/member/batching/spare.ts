/**
 * Lets a follower that the leader does not need for its quorum write its log late.
 *
 * The members share a disk, which does one sync after the other: the third copy of an entry delays the two that commit it.
 * In a stream of writes, a follower that the leader calls spare therefore keeps new entries in memory for up to `deferMs`,
 * and writes them in one record. Meanwhile it applies those that the others have committed, and answers its clients. If a
 * needed follower fails, the spare one is soon ahead of it, and is the needed one from then on.
 *
 * Invariant (I10): no acknowledgement leaves while the log has deferred entries.
 */
import type { RaftLog } from '../log/raft-log.js';
import { isAcceptance } from '../raft/outbox.js';
import type { Message, Ready } from '../raft/types.js';

export class Spare {
  readonly #log: RaftLog;
  readonly #send: (message: Message) => void;
  readonly #deferMs: number;
  /** The acknowledgement that waits for the log. A later one says what the earlier ones said. */
  #held: Message | undefined;
  #dueMs = Number.POSITIVE_INFINITY;

  /** With `deferMs` 0 nothing is deferred. */
  constructor(log: RaftLog, send: (message: Message) => void, deferMs = 10) {
    this.#deferMs = deferMs;
    this.#log = log;
    this.#send = send;
  }

  /**
   * Takes over the write of a Ready and the messages that wait for it, if that can be late. Otherwise it returns false,
   * and the caller persists the Ready and calls `settle`.
   */
  defers({ entries, hardState, snapshot, sendAfterPersist }: Ready, nowMs: number): boolean {
    const dueMs = Math.min(this.#dueMs, nowMs + this.#deferMs);
    if (snapshot !== undefined || nowMs >= dueMs || !sendAfterPersist.every(isAcceptance)) return false;
    if (!this.#log.defer(entries, hardState)) return false;
    this.#dueMs = dueMs;
    for (const message of sendAfterPersist) {
      if (this.#held === undefined || message.index > this.#held.index) this.#held = message;
    }
    return true;
  }

  /** Writes what was deferred, and acknowledges it unless `term` is a later one. Throws like RaftLog.append. */
  settle(term: number): void {
    if (this.#dueMs === Number.POSITIVE_INFINITY) return;
    this.#log.writeDeferred();
    if (this.#held?.term === term) this.#send(this.#held);
    this.#held = undefined;
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  /** When `settle` is to be called at the latest, on the clock of the turns; Infinity if nothing was deferred. */
  get dueMs(): number {
    return this.#dueMs;
  }
}
