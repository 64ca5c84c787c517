/**
 * Linearizable reads. Each waits until this member has applied everything that was committed when the read arrived
 * (I16, I17).
 *
 *     add ──(one ReadIndex a turn)──> asked ──(Raft confirms: index)──> confirmed ──(applied >= index)──> read.confirmed()
 *                                         `──(no answer in time, or another leader)──> read.failed()
 *
 * A read brings its own callbacks, so this file knows nothing about ranges, leases or members. All reads of a turn
 * share one batch and one ReadIndex request. A batch that is not confirmed in time is requested again under a new
 * context, never under the same one (etcd #20418). As in etcd, a change of the leader fails the batches that were
 * requested before it.
 *
 * Invariant (B2): every read is either confirmed once, or fails once, or is skipped because its call is over.
 */
import type { EtcdErrorCode } from '../../wire/errors.js';
import { EtcdErrorCode as ErrorCode } from '../../wire/errors.js';
import type { Raft } from '../raft/raft.js';
import type { Waiter } from './open-calls.js';

export interface Read {
  /** True if the read's call has ended: the read is then skipped. */
  readonly over: boolean;
  /** True for a range or a transaction, which leaves nothing for the member's chores to do. */
  readonly isOfKeys?: boolean;
  /** This member has applied everything that was committed when the read arrived. */
  confirmed(): void;
  /** The leader did not confirm in time that this member is up to date. */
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

  get over(): boolean {
    return this.#call.over;
  }

  failed(error: EtcdErrorCode): void {
    this.#call.end(error);
  }
}

interface Batch {
  reads: readonly Read[];
  readonly startedMs: number;
  askedMs: number;
  /** The index that this member must have applied; 0 until Raft confirms the batch. */
  index: number;
}

/** A ReadIndex request that is not answered is repeated after this time (etcd: readIndexRetryTime). */
const retryMs = 500;

export class Reads {
  #collected: Read[] = [];
  /** Batches that wait for Raft's answer, by the context of the request. */
  readonly #asked = new Map<number, Batch>();
  /** Batches that Raft refused because there is no leader. They are offered again every turn. */
  #refused: Batch[] = [];
  #confirmed: Batch[] = [];
  #nextContext: number;
  /** The latest time at which the leader that confirmed a batch is known to have been the only leader. */
  ledAtMs = Number.NEGATIVE_INFINITY;
  /** The number of batches that were not confirmed in time. */
  slowBatches = 0;
  /** The number of batches that failed because the leader changed. */
  failedBatches = 0;

  /**
   * `incarnation` separates the contexts of this thread from those of the thread before it. An answer to the former
   * thread's request may still arrive, and it names an older index.
   */
  constructor(incarnation: number) {
    this.#nextContext = incarnation * 2 ** 32 + 1;
  }

  get size(): number {
    const batches = [...this.#asked.values(), ...this.#refused, ...this.#confirmed];
    return batches.reduce((size, { reads }) => size + reads.length, this.#collected.length);
  }

  add(read: Read): void {
    this.#collected.push(read);
  }

  /** Requests a ReadIndex for the reads of this turn, and again for batches that were refused or not answered. */
  ask(raft: Raft, nowMs: number): void {
    if (this.#refused.length > 0) {
      const again = this.#refused;
      this.#refused = [];
      for (const batch of again) this.#askBatch(raft, batch, nowMs);
    }
    if (this.#asked.size > 0) this.#askAgain(raft, nowMs);
    if (this.#collected.length === 0) return;
    const batch = { reads: this.#collected, startedMs: nowMs, askedMs: nowMs, index: 0 };
    this.#collected = [];
    this.#askBatch(raft, batch, nowMs);
  }

  /** Raft has confirmed the batch `context`: its reads are up to date once `index` is applied. */
  confirm(context: number, index: number): void {
    const batch = this.#asked.get(context);
    if (batch === undefined) return;
    this.#asked.delete(context);
    batch.index = index;
    this.ledAtMs = Math.max(this.ledAtMs, batch.askedMs);
    this.#confirmed.push(batch);
  }

  /** Confirms the reads that waited for `appliedIndex` or less, and tells whether any of them is not of keys. */
  applied(appliedIndex: number): boolean {
    if (this.#confirmed.length === 0) return false;
    const batches = this.#confirmed;
    this.#confirmed = batches.filter(({ index }) => index > appliedIndex);
    let hasOther = false;
    for (const { index, reads } of batches) {
      if (index > appliedIndex) continue;
      for (const read of reads) {
        hasOther ||= read.isOfKeys !== true;
        if (!read.over) read.confirmed();
      }
    }
    return hasOther;
  }

  /** The leader has changed: the former leader will not confirm what was requested from it. */
  leaderChanged(): void {
    const batches = [...this.#asked.values()];
    this.failedBatches += batches.length;
    this.#asked.clear();
    for (const batch of batches) fail(batch, ErrorCode.LeaderChanged);
  }

  /** Called each tick: fails the batches that are older than `timeoutMs`, and drops the reads whose calls are over. */
  tick(nowMs: number, timeoutMs: number): void {
    const late: Batch[] = [];
    const isInTime = (batch: Batch): boolean => {
      if (nowMs - batch.startedMs < timeoutMs) {
        batch.reads = batch.reads.filter(({ over }) => !over);
        return true;
      }
      late.push(batch);
      return false;
    };
    for (const [context, batch] of this.#asked) if (!isInTime(batch)) this.#asked.delete(context);
    this.#refused = this.#refused.filter(isInTime);
    this.slowBatches += late.length;
    for (const batch of late) fail(batch, ErrorCode.Timeout);
  }

  #askAgain(raft: Raft, nowMs: number): void {
    for (const [context, batch] of this.#asked) {
      if (nowMs - batch.askedMs < retryMs) continue;
      this.#asked.delete(context);
      this.#askBatch(raft, batch, nowMs);
    }
  }

  #askBatch(raft: Raft, batch: Batch, nowMs: number): void {
    const context = this.#nextContext++;
    batch.askedMs = nowMs;
    if (raft.readIndex(context) === 'dropped') this.#refused.push(batch);
    else this.#asked.set(context, batch);
  }
}

function fail({ reads }: Batch, error: EtcdErrorCode): void {
  for (const read of reads) if (!read.over) read.failed(error);
}
