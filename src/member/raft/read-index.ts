/**
 * The ReadIndex requests that wait for a quorum to confirm this member's leadership (thesis §6.4).
 *
 *     read arrives -> (position p, commit index then) -> heartbeats carry p -> a quorum echoes >= p -> confirmed
 *
 * Each read gets a position from a counter that only increases. A retry gets a new position, so an old echo cannot
 * confirm a read that arrived after it was sent (etcd #20418). Echoes are cumulative: a member that echoed p has
 * acknowledged this leader after every read with position <= p was registered. Any change of term or role clears the
 * queue.
 */
import { assert } from '../../base/assert.js';
import type { MemberId } from './types.js';

interface PendingRead {
  readonly position: number;
  /** The requesting member and its context, for the response. */
  readonly from: MemberId;
  readonly context: number;
  /** The commit index when the read arrived, which the reader must have applied (I16). */
  readonly index: number;
}

export class ReadIndexQueue {
  #pending: PendingRead[] = [];
  #lastPosition = 0;

  /** Returns the newest pending position, to be sent in heartbeats, or 0 if no read is pending. */
  newestPosition(): number {
    return this.#pending.length === 0 ? 0 : this.#lastPosition;
  }

  /** The last position that was assigned. */
  get lastPosition(): number {
    return this.#lastPosition;
  }

  get count(): number {
    return this.#pending.length;
  }

  add(from: MemberId, context: number, index: number): void {
    const newest = this.#pending[this.#pending.length - 1];
    assert(newest === undefined || newest.index <= index, 'I16: read indexes must not decrease', { index });
    this.#lastPosition++;
    this.#pending.push({ position: this.#lastPosition, from, context, index });
  }

  /** Removes and returns, in order of arrival, the reads that are confirmed by a quorum's echo of `position`. */
  confirm(position: number): readonly PendingRead[] {
    let count = 0;
    while (count < this.#pending.length && this.#pending[count]!.position <= position) count++;
    if (count === 0) return [];
    const confirmed = this.#pending.slice(0, count);
    this.#pending = this.#pending.slice(count);
    return confirmed;
  }

  /** Drops the pending reads. The position counter is not reset. */
  clear(): void {
    this.#pending = [];
  }
}
