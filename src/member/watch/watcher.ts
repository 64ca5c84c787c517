/**
 * The data structures for watches: streams, their watchers, and groups of watchers that match the same events.
 *
 *   stream ──< watcher >── group        a group shares keys, filters and prev_kv
 *
 * A watcher is in exactly one state (V7):
 *
 *   synced     It is in its group's list, has every event delivered so far, and gets the next one live.
 *   unsynced   It waits in its stream's queue. `next` is the first revision that it may lack.
 *   canceled   A compaction has removed revisions that it needed. Its id stays in use until the client cancels it.
 *
 * There may be very many watchers, so a watcher allocates no closures, maps or lists. Keys are byte strings, because a
 * typed array takes 200 bytes more.
 */
import { fromByteString } from '../../base/byte-string.js';
import { type Linked, LinkedQueue } from './linked-queue.js';

export const WatcherState = { Synced: 0, Unsynced: 1, Canceled: 2 } as const;
export type WatcherState = (typeof WatcherState)[keyof typeof WatcherState];

/** The watchers that match the same events. As in etcd, a change is matched against groups, not single watchers. */
export class WatcherGroup {
  /** The synced watchers, in no particular order. Each stores its position. */
  watchers: Watcher[] = NO_WATCHERS;
  /** The number of watchers in any state except canceled. */
  references = 0;
  /** Another group with the same key or range. */
  sibling: WatcherGroup | undefined;
  /** Head of the group's list of matching events in the current batch (hits.ts); -1 if there are none. */
  firstHit = -1;
  lastHit = -1;

  constructor(
    readonly key: string,
    /** Undefined for the single key, null for no upper bound. */
    readonly to: string | null | undefined,
    readonly noPut: boolean,
    readonly noDelete: boolean,
    readonly prevKv: boolean,
  ) {}

  /** Returns the key and the range_end of a request for these keys. */
  toRequestRange(): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
    return { key: fromByteString(this.key), rangeEnd: fromByteString(this.to === null ? '\0' : (this.to ?? '')) };
  }

  accepts(tombstone: boolean): boolean {
    return tombstone ? !this.noDelete : !this.noPut;
  }
}

/** Shared by all groups without a synced watcher, and never written. */
const NO_WATCHERS: Watcher[] = [];

export class Watcher implements Linked<Watcher> {
  queue: LinkedQueue<Watcher> | undefined;
  previousInQueue: Watcher | undefined;
  nextInQueue: Watcher | undefined;
  state: WatcherState = WatcherState.Unsynced;
  /** The position in its group's list while it is synced. */
  position = -1;
  /**
   * No event below this revision may be sent. For an unsynced watcher it is the first revision that was not examined.
   * For a synced one it may lie before what was delivered, or in the future.
   */
  next: number;
  /** Whether the watcher has received an event since its last progress notification was due. */
  active = false;
  /** The revisions before this one, which the watcher has missed, would fit into etcd's buffer of live responses. */
  bufferedEnd = 0;

  constructor(
    readonly stream: Stream,
    readonly id: bigint,
    readonly group: WatcherGroup,
    /** The requested start revision; 0 means from the watcher's creation on. */
    readonly start: number,
    next: number,
    readonly fragment: boolean,
    readonly progressNotify: boolean,
  ) {
    this.next = next;
  }
}

export class Stream implements Linked<Stream> {
  queue: LinkedQueue<Stream> | undefined;
  previousInQueue: Stream | undefined;
  nextInQueue: Stream | undefined;
  readonly watchers = new Map<bigint, Watcher>();
  /** The unsynced watchers. */
  readonly unsynced = new LinkedQueue<Watcher>();
  /** The number of watchers that a compaction has canceled. */
  canceled = 0;
  /** The next id to try for a watcher whose client leaves the id to the server. */
  nextWatchId = 0n;
  /** Upper bound on the start revisions of the stream's watchers. */
  startMax = 0;
  /** The number of watchers that want progress notifications. */
  progressWatchers = 0;
  /** The period of its progress notifications; 0 until there are any. */
  notifyIntervalMs = 0;
  /** The slot of the timer wheel in which the next notification is due; -1 without a timer. */
  timerSlot = -1;
  /** The size of the oversized response that its client has not read yet (response-writer.ts). */
  oversizedBytes = 0;

  constructor(
    readonly id: number,
    /** The bytes that may still be sent. One response with events may bring it below zero. */
    public credit: number,
  ) {}
}

/** Adds a watcher to its group's list of synced watchers. */
export function addToGroup(watcher: Watcher): void {
  const { group } = watcher;
  watcher.state = WatcherState.Synced;
  if (group.watchers === NO_WATCHERS) {
    // An array literal has a capacity of exactly one element, and most groups never need more.
    group.watchers = [watcher];
    watcher.position = 0;
  } else {
    watcher.position = group.watchers.push(watcher) - 1;
  }
}

/** Removes a watcher from its group's list. The last element takes its position. */
export function removeFromGroup(watcher: Watcher): void {
  const { watchers } = watcher.group;
  const last = watchers.pop()!;
  if (last !== watcher) {
    watchers[watcher.position] = last;
    last.position = watcher.position;
  }
  if (watchers.length === 0) watcher.group.watchers = NO_WATCHERS;
  watcher.position = -1;
}
