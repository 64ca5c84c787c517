/**
 * Live events: sends the changes of a turn to the synced watchers.
 *
 *   changed():  each change ─> the watcher groups of its key; without any, the change is not kept
 *   deliver():  each group  ─> one encoded response for all its watchers
 *
 * Several revisions of a turn share a response, whose header has the last of them. Watchers that want fragments are
 * served one by one, and so are those that start within the batch or later. A watcher whose stream has no credit
 * becomes unsynced at the first revision that it could not be sent.
 *
 * Many watchers and previous values multiply the work. Above a limit, the rest is left to the bounded steps of CatchUp.
 *
 * Invariants: after a complete deliver(), every synced watcher has been sent all matching events up to `delivered`. No
 * watcher becomes synced between a change and its delivery.
 */
import { BODY_BYTES_MAX, MESSAGE_BYTES_MAX } from '../../transport/layout.js';
import { eventSize, totalEventSize } from '../../wire/watch.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { copyRecord, recordKey } from '../mvcc/record.js';
import { Changes } from './changes.js';
import { Hits } from './hits.js';
import type { WatchResponseWriter } from './response-writer.js';
import type { Watcher, WatcherGroup } from './watcher.js';
import { advance, type Watchers } from './watchers.js';

/** Maximum number of pairs of a change and a watcher group in one delivery: two million. */
const HITS_MAX = MESSAGE_BYTES_MAX / 256;

export class Live {
  readonly #watchers: Watchers;
  readonly #writer: WatchResponseWriter;
  readonly #changes = new Changes();
  readonly #hits = new Hits();
  // The events of the group being served, with their revisions.
  #events: Uint8Array[] = [];
  #mains: number[] = [];
  readonly #matched: number[] = [];
  readonly #found: WatcherGroup[] = [];
  readonly #lagging: Watcher[] = [];
  #delivered = 0;
  /** The bytes of events that the current delivery may still encode. */
  #bytesLeft = 0;

  constructor(watchers: Watchers, writer: WatchResponseWriter) {
    this.#watchers = watchers;
    this.#writer = writer;
  }

  /** A revision before which synced watchers have been sent all their events. */
  get next(): number {
    return this.#changes.length > 0 ? this.#changes.mains[0]! : this.#delivered + 1;
  }

  /** Adds a change. Changes arrive in ascending order. Copies `record` if a synced watcher needs it. */
  changed(main: number, tombstone: boolean, record: Uint8Array): void {
    const hits = this.#hits.size;
    if (this.#watchers.synced === 0 || hits > HITS_MAX) return;
    this.#match(this.#changes.length, recordKey(record), tombstone);
    if (this.#hits.size > hits) this.#changes.push(main, tombstone, copyRecord(record));
  }

  /** Drops the changes that were not delivered and continues after the revision `delivered`. */
  restart(delivered: number): void {
    this.#hits.clear();
    this.#changes.clear();
    this.#delivered = delivered;
  }

  /** Returns false if it has stopped at a limit. The caller must then make all synced watchers catch up. */
  deliver(mvcc: Mvcc): boolean {
    this.#delivered = mvcc.currentRevision;
    if (this.#changes.length === 0) return true;
    this.#bytesLeft = BODY_BYTES_MAX;
    let isComplete = this.#hits.size <= HITS_MAX;
    for (const group of this.#hits.touched) isComplete &&= this.#deliverToGroup(group, mvcc);
    this.#hits.clear();
    this.#changes.clear();
    this.#events = [];
    this.#mains = [];
    return isComplete;
  }

  /** Adds the change to every matching watcher group that has synced watchers. */
  #match(at: number, key: Uint8Array, tombstone: boolean): void {
    if (this.#found.length > 0) this.#found.length = 0;
    this.#watchers.groups.find(key, this.#found);
    for (const head of this.#found) {
      for (let group: WatcherGroup | undefined = head; group !== undefined; group = group.sibling) {
        const accepts = group.watchers.length > 0 && group.accepts(tombstone);
        if (accepts) this.#hits.add(group, at);
      }
    }
  }

  /** Returns false if it has stopped at the limit. */
  #deliverToGroup(group: WatcherGroup, mvcc: Mvcc): boolean {
    this.#hits.read(group, this.#matched);
    this.#events.length = 0;
    this.#mains.length = 0;
    for (const at of this.#matched) {
      const event = this.#changes.event(at, group.prevKv, mvcc);
      this.#bytesLeft -= eventSize(event);
      if (this.#bytesLeft < 0) return false;
      this.#events.push(event);
      this.#mains.push(this.#changes.mains[at]!);
    }
    let from = 0;
    while (from < this.#events.length) {
      const to = this.#writer.responseEnd(this.#mains, this.#events, from, this.#writer.liveBytes);
      this.#respond(group, from, to);
      from = to;
    }
    return true;
  }

  /** Sends events [from, to) to all watchers of the group. */
  #respond(group: WatcherGroup, from: number, to: number): void {
    const firstMain = this.#mains[from]!;
    const lastMain = this.#mains[to - 1]!;
    const mustWait = this.#writer.isFull && this.#writer.mustWait(totalEventSize(this.#events, from, to));
    let body: Uint8Array | undefined;
    for (const watcher of group.watchers) {
      if (watcher.next > lastMain) continue;
      if (watcher.stream.credit <= 0 || this.#bytesLeft < 0 || mustWait) {
        this.#lagging.push(watcher);
      } else if (watcher.fragment || watcher.next > firstMain) {
        this.#sendToWatcher(watcher, from, to);
      } else {
        body ??= this.#writer.encodeBody(lastMain, this.#events, from, to);
        this.#writer.collect(watcher, body.length);
        this.#writer.eventsSent += to - from;
        advance(watcher, lastMain + 1);
        watcher.active = true;
      }
    }
    if (body !== undefined) this.#writer.fanOut(body, to - from);
    // Deferred until after the loop, because fallBehind() modifies group.watchers.
    for (const watcher of this.#lagging) this.#watchers.fallBehind(watcher, Math.max(firstMain, watcher.next));
    this.#lagging.length = 0;
  }

  #sendToWatcher(watcher: Watcher, from: number, to: number): void {
    let first = from;
    while (this.#mains[first]! < watcher.next) first += 1;
    const lastMain = this.#mains[to - 1]!;
    this.#writer.sendEvents(watcher, lastMain, this.#events, first, to);
    this.#bytesLeft -= totalEventSize(this.#events, first, to);
    advance(watcher, lastMain + 1);
    watcher.active = true;
  }
}
