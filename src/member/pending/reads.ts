/**
 * Linearizable reads. Each waits until this member has applied everything that was committed when the read arrived
 * (I16, I17).
 *
 *     add ──(one ReadIndex per turn)──> in flight ──(Raft: index)──> confirmed ──(applied >= index)──> read.confirmed()
 *                                           `──(timeout or leader change)──> read.failed()
 *
 * Each read provides its own callbacks, so this file is independent of ranges, leases and members. All reads of a turn
 * share one batch and one ReadIndex request. A batch that is not confirmed in time is retried with a new context, never
 * the same one (etcd #20418). As in etcd, a leader change fails the batches that were requested before it.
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
  readonly startedMs: number;
  requestedMs: number;
  /** The index that this member must have applied; 0 until Raft confirms the batch. */
  index: number;
}

/** Time after which a ReadIndex request without a response is retried (etcd: readIndexRetryTime). */
const READ_INDEX_RETRY_MS = 500;

export class Reads {
  #collected: Read[] = [];
  /** Batches that wait for Raft's response, by the context of the request. */
  readonly #inFlight = new Map<number, Batch>();
  /** Batches that Raft dropped because there is no leader. They are retried every turn. */
  #dropped: Batch[] = [];
  #confirmed: Batch[] = [];
  #nextContext: number;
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
    const batches = [...this.#inFlight.values(), ...this.#dropped, ...this.#confirmed];
    return batches.reduce((size, { reads }) => size + reads.length, this.#collected.length);
  }

  add(read: Read): void {
    this.#collected.push(read);
  }

  /** Requests a ReadIndex for the reads of this turn, and retries batches that were dropped or got no response. */
  requestReadIndex(raft: Raft, nowMs: number): void {
    if (this.#dropped.length > 0) {
      const retries = this.#dropped;
      this.#dropped = [];
      for (const batch of retries) this.#requestBatch(raft, batch, nowMs);
    }
    if (this.#inFlight.size > 0) this.#retryTimedOut(raft, nowMs);
    if (this.#collected.length === 0) return;
    const batch = { reads: this.#collected, startedMs: nowMs, requestedMs: nowMs, index: 0 };
    this.#collected = [];
    this.#requestBatch(raft, batch, nowMs);
  }

  /** Records that Raft has confirmed the batch `context`. Its reads can be served once `index` is applied. */
  confirm(context: number, index: number): void {
    const batch = this.#inFlight.get(context);
    if (batch === undefined) return;
    this.#inFlight.delete(context);
    batch.index = index;
    this.leaderConfirmedMs = Math.max(this.leaderConfirmedMs, batch.requestedMs);
    this.#confirmed.push(batch);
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
    const batches = [...this.#inFlight.values()];
    this.failedBatches += batches.length;
    this.#inFlight.clear();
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
    for (const [context, batch] of this.#inFlight) if (!isInTime(batch)) this.#inFlight.delete(context);
    this.#dropped = this.#dropped.filter(isInTime);
    this.slowBatches += timedOut.length;
    for (const batch of timedOut) fail(batch, ErrorCode.Timeout);
  }

  #retryTimedOut(raft: Raft, nowMs: number): void {
    for (const [context, batch] of this.#inFlight) {
      if (nowMs - batch.requestedMs < READ_INDEX_RETRY_MS) continue;
      this.#inFlight.delete(context);
      this.#requestBatch(raft, batch, nowMs);
    }
  }

  #requestBatch(raft: Raft, batch: Batch, nowMs: number): void {
    const context = this.#nextContext++;
    batch.requestedMs = nowMs;
    if (raft.readIndex(context) === 'dropped') this.#dropped.push(batch);
    else this.#inFlight.set(context, batch);
  }
}

function fail({ reads }: Batch, error: EtcdErrorCode): void {
  for (const read of reads) if (!read.closed) read.failed(error);
}
