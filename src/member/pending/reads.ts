/**
 * Linearizable reads. Each waits until this member has applied everything that was committed when the read arrived
 * (I16, I17).
 *
 *     add ──(one ReadIndex per turn)──> in flight ──(Raft: index)──> confirmed ──(applied >= index)──> read.confirmed()
 *                                           `──(timeout or leader change)──> read.failed()
 *
 * Each read provides its own callbacks, so this file is independent of ranges, leases and members. All reads of a turn
 * share one batch, whose number is the context of its ReadIndex request. As in etcd, a leader change fails the batches
 * that were requested before it.
 *
 * A response confirms its batch and all earlier ones, however late it is. That is linearizable: a context is first sent
 * after all reads of those batches have arrived, and the leader takes its commit index and confirms its leadership after
 * it has received the request. The index therefore covers every write that was acknowledged before one of the reads
 * arrived. So only the newest batch is retried, and with the same context. etcd needs a new one (etcd #20418) because
 * its heartbeats carry the context; here they carry a position that the leader assigns (raft/read-index.ts).
 *
 * Invariant (B2): every read is confirmed once, fails once, or is skipped because its call is closed.
 */
import type { EtcdErrorCode } from '../../wire/errors.js';
import { EtcdErrorCode as ErrorCode } from '../../wire/errors.js';
import type { Raft } from '../raft/raft.js';
import type { Waiter } from './open-calls.js';

export interface Read {
  /** True if the read's call is closed, in which case the read is skipped. */
  readonly closed: boolean;
  /** True for a range or a transaction, which creates no work for the member's background tasks. */
  readonly isKeyRead?: boolean;
  /** Called once this member has applied everything that was committed when the read arrived. */
  confirmed(): void;
  /** Called if the leader did not confirm the read index in time, or has changed. */
  failed(error: EtcdErrorCode): void;
}

/** A read on behalf of a call. If the read fails, so does the call. */
export class CallRead implements Read {
  readonly #call: Waiter;
  readonly confirmed: () => void;

  constructor(call: Waiter, confirmed: () => void) {
    this.#call = call;
    this.confirmed = confirmed;
  }

  get closed(): boolean {
    return this.#call.closed;
  }

  failed(error: EtcdErrorCode): void {
    this.#call.end(error);
  }
}

interface Batch {
  reads: readonly Read[];
  readonly context: number;
  readonly startedMs: number;
  /** The index that this member must have applied; 0 until Raft confirms the batch. */
  index: number;
}

/** Time after which a ReadIndex request without a response is retried (etcd: readIndexRetryTime). */
const READ_INDEX_RETRY_MS = 500;

export class Reads {
  #collected: Read[] = [];
  /** Batches that wait for Raft's response, oldest first. */
  #unconfirmed: Batch[] = [];
  #confirmed: Batch[] = [];
  #nextContext: number;
  /** The context of the last request that Raft has accepted, or 0 once its retry is due. */
  #requestedContext = 0;
  #requestedMs = 0;
  /** The latest time at which the leader that confirmed a batch is known to have been the only leader. */
  leaderConfirmedMs = Number.NEGATIVE_INFINITY;
  /** The number of batches that were not confirmed in time. */
  slowBatches = 0;
  /** The number of batches that failed because the leader changed. */
  failedBatches = 0;

  /**
   * `startNumber` separates the contexts of this thread from those of its predecessor. A response to the predecessor's
   * request may still arrive, and it has an older index.
   */
  constructor(startNumber: number) {
    this.#nextContext = startNumber * 2 ** 32 + 1;
  }

  get size(): number {
    const batches = [...this.#unconfirmed, ...this.#confirmed];
    return batches.reduce((size, { reads }) => size + reads.length, this.#collected.length);
  }

  add(read: Read): void {
    this.#collected.push(read);
  }

  /**
   * Requests a ReadIndex for the reads of this turn, or retries the last request if it got no response. Without a leader
   * Raft drops the request, which is then retried every turn.
   */
  requestReadIndex(raft: Raft, nowMs: number): void {
    if (this.#collected.length > 0) {
      this.#unconfirmed.push({ reads: this.#collected, context: this.#nextContext++, startedMs: nowMs, index: 0 });
      this.#collected = [];
    }
    const newest = this.#unconfirmed.at(-1);
    if (newest === undefined) return;
    if (nowMs - this.#requestedMs >= READ_INDEX_RETRY_MS) this.#requestedContext = 0;
    if (newest.context === this.#requestedContext || raft.readIndex(newest.context) === 'dropped') return;
    this.#requestedContext = newest.context;
    this.#requestedMs = nowMs;
  }

  /** Records Raft's response to the request `context`. The reads up to it can be served once `index` is applied. */
  confirm(context: number, index: number): void {
    for (const batch of this.#takeThrough(context)) {
      batch.index = index;
      // The response may be to the batch's first request.
      this.leaderConfirmedMs = batch.startedMs;
      this.#confirmed.push(batch);
    }
  }

  /** Confirms the reads that waited for `appliedIndex` or less. Returns whether any of them is not a key read. */
  applied(appliedIndex: number): boolean {
    if (this.#confirmed.length === 0) return false;
    const batches = this.#confirmed;
    this.#confirmed = batches.filter(({ index }) => index > appliedIndex);
    let hasOther = false;
    for (const { index, reads } of batches) {
      if (index > appliedIndex) continue;
      for (const read of reads) {
        hasOther ||= read.isKeyRead !== true;
        if (!read.closed) read.confirmed();
      }
    }
    return hasOther;
  }

  /** Like `applied`, but only for key reads. They do not call Raft, so they may run while a Ready is processed. */
  serveKeyReads(appliedIndex: number): void {
    for (const batch of this.#confirmed) {
      if (batch.index > appliedIndex) continue;
      const { reads } = batch;
      batch.reads = reads.filter(({ isKeyRead }) => isKeyRead !== true);
      for (const read of reads) if (read.isKeyRead === true && !read.closed) read.confirmed();
    }
  }

  /** Fails the in-flight batches after a leader change, because the previous leader will not confirm them. */
  leaderChanged(): void {
    const batches = this.#takeThrough(this.#requestedContext);
    this.failedBatches += batches.length;
    for (const batch of batches) fail(batch, ErrorCode.LeaderChanged);
  }

  /**
   * Fails the batches that are older than `timeoutMs`, and drops the reads whose calls are closed. Called each tick.
   */
  tick(nowMs: number, timeoutMs: number): void {
    const timedOut: Batch[] = [];
    const isInTime = (batch: Batch): boolean => {
      if (nowMs - batch.startedMs < timeoutMs) {
        batch.reads = batch.reads.filter(({ closed }) => !closed);
        return true;
      }
      timedOut.push(batch);
      return false;
    };
    this.#unconfirmed = this.#unconfirmed.filter(isInTime);
    this.slowBatches += timedOut.length;
    for (const batch of timedOut) fail(batch, ErrorCode.Timeout);
  }

  /** Removes and returns the unconfirmed batch `context` and the earlier ones. Returns none if there is no such batch. */
  #takeThrough(context: number): Batch[] {
    return this.#unconfirmed.splice(0, this.#unconfirmed.findIndex(batch => batch.context === context) + 1);
  }
}

function fail({ reads }: Batch, error: EtcdErrorCode): void {
  for (const read of reads) if (!read.closed) read.failed(error);
}
