/**
 * All watchers of a member, and their state transitions.
 *
 *            add              markSynced, when it has caught up
 *   created ─────> unsynced ────────────────────────────────> synced
 *      │             │  ^                                        │
 *      │ add         │  └────────────────────────────────────────┘  fallBehind: no credit, or a new store
 *      └─> synced    └─> canceled    markCompacted                              remove: from any state
 *
 * A stream is ready if it has credit and unsynced watchers. CatchUp only examines ready streams.
 *
 * Invariants: a watcher is in exactly one state, and the counts agree after every step. `next` never decreases. A
 * stream with credit and unsynced watchers is ready. A ready stream may have used up its credit since; CatchUp then
 * removes it.
 */
import { assert } from '../../base/assert.js';
import { LinkedQueue } from './linked-queue.js';
import { addToGroup, removeFromGroup, type Stream, type Watcher, WatcherState } from './watcher.js';
import { WatcherGroups } from './watcher-groups.js';

/** The number of responses that etcd buffers for a stream before its watchers fall behind. */
const BUFFERED_REVISIONS = 128;

export class Watchers {
  readonly groups = new WatcherGroups();
  readonly ready = new LinkedQueue<Stream>();
  /** The streams that would be ready, but wait for memory for an oversized response. */
  readonly blocked = new LinkedQueue<Stream>();
  #total = 0;
  #synced = 0;
  #unsynced = 0;
  #canceled = 0;

  get synced(): number {
    return this.#synced;
  }

  get unsynced(): number {
    return this.#unsynced;
  }

  get total(): number {
    return this.#total;
  }

  /** Adds a new watcher, which has a reference to its group. */
  add(watcher: Watcher, synced: boolean): void {
    const { stream } = watcher;
    stream.watchers.set(watcher.id, watcher);
    this.#total += 1;
    if (synced) {
      this.#synced += 1;
      addToGroup(watcher);
    } else {
      this.#unsynced += 1;
      stream.unsynced.push(watcher);
      this.updateReady(stream);
    }
    this.#check();
  }

  /** Marks an unsynced watcher that has caught up as synced. */
  markSynced(watcher: Watcher): void {
    assert(watcher.state === WatcherState.Unsynced, 'only an unsynced watcher can become synced');
    this.#leaveQueue(watcher);
    this.#synced += 1;
    addToGroup(watcher);
    this.#check();
  }

  /** Marks a synced watcher as unsynced: it is missing revision `next` and all later ones. */
  fallBehind(watcher: Watcher, next: number): void {
    assert(watcher.state === WatcherState.Synced, 'only a synced watcher can fall behind');
    removeFromGroup(watcher);
    this.#synced -= 1;
    watcher.state = WatcherState.Unsynced;
    this.#unsynced += 1;
    advance(watcher, next);
    watcher.bufferedEnd = next + BUFFERED_REVISIONS;
    watcher.stream.unsynced.push(watcher);
    this.updateReady(watcher.stream);
    this.#check();
  }

  /** Cancels an unsynced watcher that needs compacted revisions. Only its id stays in use. */
  markCompacted(watcher: Watcher): void {
    assert(watcher.state === WatcherState.Unsynced, 'only an unsynced watcher can be canceled by a compaction');
    this.#leaveQueue(watcher);
    watcher.state = WatcherState.Canceled;
    this.#canceled += 1;
    watcher.stream.canceled += 1;
    this.groups.release(watcher.group);
    this.#check();
  }

  /** Removes a watcher in any state. */
  remove(watcher: Watcher): void {
    const { stream } = watcher;
    stream.watchers.delete(watcher.id);
    this.#total -= 1;
    if (watcher.state === WatcherState.Canceled) {
      this.#canceled -= 1;
      stream.canceled -= 1;
    } else {
      if (watcher.state === WatcherState.Unsynced) {
        this.#leaveQueue(watcher);
      } else {
        removeFromGroup(watcher);
        this.#synced -= 1;
      }
      this.groups.release(watcher.group);
    }
    this.#check();
  }

  /** Updates whether the stream is ready, after its credit or its unsynced watchers have changed. */
  updateReady(stream: Stream): void {
    const isReady = stream.credit > 0 && stream.unsynced.size > 0;
    if (isReady === (stream.queue !== undefined)) return;
    if (isReady) this.ready.push(stream);
    else stream.queue?.remove(stream);
  }

  /** Makes a ready stream wait for `unblock`. */
  block(stream: Stream): void {
    this.ready.remove(stream);
    this.blocked.push(stream);
  }

  /** Makes the stream that has waited longest ready again, if there is one. */
  unblock(): void {
    const stream = this.blocked.first;
    if (stream === undefined) return;
    this.blocked.remove(stream);
    this.ready.push(stream);
  }

  #leaveQueue(watcher: Watcher): void {
    watcher.stream.unsynced.remove(watcher);
    this.#unsynced -= 1;
    this.updateReady(watcher.stream);
  }

  #check(): void {
    if (this.#synced + this.#unsynced + this.#canceled === this.#total) return;
    const counts = { synced: this.#synced, unsynced: this.#unsynced, canceled: this.#canceled, total: this.#total };
    assert(false, 'watcher counts by state must add up to the total', counts);
  }
}

/** Advances the watcher, so that no revision below `next` is sent to it from now on. */
export function advance(watcher: Watcher, next: number): void {
  if (next < watcher.next)
    assert(false, 'next revision of a watcher must not decrease', { next, previous: watcher.next });
  watcher.next = next;
}
