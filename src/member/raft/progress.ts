/**
 * The leader's view of one member's log, and the flow control for replicating to it.
 *
 *     match < next                 entries <= match are durable there; next is the first one it has not been sent
 *
 *               ack of a probe
 *     Probe ---------------------> Replicate      Probe:     one MsgApp at a time, until a position is agreed on
 *       ^  <--------------------- (pipelined)     Replicate: optimistic, bounded by inflights
 *       |   reject, unreachable        |          Snapshot:  nothing is sent until the snapshot is installed or fails
 *       |                              |
 *       +------- Snapshot <------------+  the follower needs entries that are compacted
 *
 * The leader also has a Progress for itself, whose `match` is its persisted log and is updated only by advance() (I6).
 */
import { assert } from '../../base/assert.js';
import type { Inflights } from './inflights.js';
import type { MemberId } from './types.js';

export const ProgressState = { Probe: 0, Replicate: 1, Snapshot: 2 } as const;
export type ProgressState = (typeof ProgressState)[keyof typeof ProgressState];

export class Progress {
  readonly id: MemberId;
  isLearner: boolean;
  match = 0;
  next: number;
  state: ProgressState = ProgressState.Probe;
  /** Index of the snapshot in flight; 0 outside the Snapshot state. */
  pendingSnapshot = 0;
  /** Highest commit index believed to have been sent to this member. */
  sentCommit = 0;
  /** Probe: a MsgApp is in flight. Replicate: inflights are full. Cleared by an ack or a heartbeat response. */
  paused = false;
  /** Whether a MsgApp must be sent even without entries, because the leader needs the response. */
  appendDue = false;
  /** Whether the member has responded since the last CheckQuorum. */
  recentActive = false;
  /** The highest read position in the member's heartbeat responses. */
  readPosition = 0;
  /** When `match` last advanced, by a counter of the tracker. */
  matchOrder = 0;
  readonly inflights: Inflights;

  constructor(id: MemberId, isLearner: boolean, next: number, inflights: Inflights) {
    this.id = id;
    this.isLearner = isLearner;
    this.next = next;
    this.inflights = inflights;
  }

  /** Resets the progress for a new term or leadership, when the leader knows only its own last index. */
  reset(match: number, next: number): void {
    this.match = match;
    this.next = next;
    this.recentActive = false;
    this.readPosition = 0;
    this.sentCommit = 0;
    this.#enter(ProgressState.Probe);
  }

  /**
   * Switches to sending one MsgApp at a time and waiting for its response. After a successful snapshot, probing starts
   * after the snapshot's index.
   */
  becomeProbe(): void {
    const pendingSnapshot = this.pendingSnapshot;
    this.next = Math.max(this.match, pendingSnapshot) + 1;
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    this.#enter(ProgressState.Probe);
  }

  becomeReplicate(): void {
    this.next = this.match + 1;
    this.#enter(ProgressState.Replicate);
  }

  becomeSnapshot(index: number): void {
    this.next = Math.max(this.match, index) + 1;
    this.sentCommit = Math.max(this.match, index);
    this.#enter(ProgressState.Snapshot);
    this.pendingSnapshot = index;
  }

  /** Handles a failed snapshot by probing again from `match`. */
  abortSnapshot(): void {
    this.pendingSnapshot = 0;
    this.becomeProbe();
    this.paused = true;
  }

  /** Whether the leader needs a response before it can send further entries. */
  get awaitsResponse(): boolean {
    return this.state !== ProgressState.Replicate || this.paused;
  }

  isPaused(): boolean {
    return this.state === ProgressState.Snapshot || this.paused;
  }

  /** Returns whether the follower can use the commit index `commit` and has not been sent it yet. */
  canBumpCommit(commit: number): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** Records a sent MsgApp with `count` entries, starting at `next`, that total `bytes`. */
  sentEntries(count: number, bytes: number): void {
    assert(this.state !== ProgressState.Snapshot, 'I18: entries must not be sent during a snapshot', { id: this.id });
    if (this.state === ProgressState.Replicate) {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, bytes);
      }
      this.paused = this.inflights.full;
    } else if (count > 0) {
      this.paused = true;
    }
  }

  sentCommitUpTo(commit: number): void {
    if (commit > this.sentCommit) this.sentCommit = commit;
  }

  /** Records that the follower has acknowledged everything up to `index`. Returns false for a stale ack. */
  maybeUpdate(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = index + 1;
    return true;
  }

  /**
   * Handles the rejection of a MsgApp whose previous index was `rejected`. `hint` is the last index that both logs may
   * share. Decreases `next` and returns true, or returns false for a stale rejection, which is ignored.
   */
  maybeDecrease(rejected: number, hint: number): boolean {
    if (this.state === ProgressState.Replicate) {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
      this.sentCommit = Math.min(this.sentCommit, this.next - 1);
      return true;
    }
    if (this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    this.paused = false;
    return true;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.paused = false;
    this.pendingSnapshot = 0;
    this.appendDue = false;
    this.inflights.reset();
    assert(this.match < this.next, 'I18: match < next', { id: this.id, match: this.match, next: this.next });
  }
}
