/**
 * Live events: sends the changes of a turn to the synced watchers.
 *
 *   changed, changed, ... ─> deliver():  each change ─> the watcher groups of its key
 *                                        each group  ─> one encoded response for all its watchers
 *
 * Several revisions of a turn share a response, whose header has the last of them. Watchers that want fragments are
 * served one by one, and so are those that start within the batch or later. A watcher whose stream has no credit
 * becomes unsynced at the first revision that it could not be sent.
 *
 * Invariant: after deliver(), every synced watcher has been sent all events up to `delivered` that it wants.
 */
import { ProtoWriter } from '../../wire/proto.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { Changes } from './changes.js';
import { Hits } from './hits.js';
import type { Outlet } from './outlet.js';
import type { Watcher, WatcherGroup } from './watcher.js';
import { advance, type Watchers } from './watchers.js';

/** Small copies share their memory, which is far cheaper than an array for each. */
const copies = new ProtoWriter();

export class Live {
  readonly #watchers: Watchers;
  readonly #outlet: Outlet;
  readonly #changes = new Changes();
  readonly #hits = new Hits();
  // The events of the group being served, with their revisions.
  #events: Uint8Array[] = [];
  #mains: number[] = [];
  readonly #wanted: number[] = [];
  readonly #found: WatcherGroup[] = [];
  readonly #left: Watcher[] = [];
  #delivered = 0;

  constructor(watchers: Watchers, outlet: Outlet) {
    this.#watchers = watchers;
    this.#outlet = outlet;
  }

  /** The first revision that synced watchers have not been sent. */
  get next(): number {
    return this.#changes.length > 0 ? this.#changes.mains[0]! : this.#delivered + 1;
  }

  /** Adds a change. Changes come in ascending order, and `record` is copied if there is a watcher. */
  changed(main: number, tombstone: boolean, record: Uint8Array): void {
    if (this.#watchers.synced === 0) return;
    copies.reset().raw(record);
    this.#changes.push(main, tombstone, copies.finish());
  }

  /** Drops the changes that were not delivered and continues after the revision `delivered`. */
  restart(delivered: number): void {
    this.#changes.clear();
    this.#delivered = delivered;
  }

  deliver(mvcc: Mvcc): void {
    this.#delivered = mvcc.currentRevision;
    if (this.#changes.length === 0) return;
    for (let at = 0; at < this.#changes.length; at += 1) this.#match(at);
    for (const group of this.#hits.touched) this.#tell(group, mvcc);
    this.#hits.clear();
    this.#changes.clear();
    this.#events = [];
    this.#mains = [];
  }

  /** Adds the change to every watcher group that wants it and has synced watchers. */
  #match(at: number): void {
    this.#found.length = 0;
    this.#watchers.groups.find(this.#changes.key(at), this.#found);
    for (const head of this.#found) {
      for (let group: WatcherGroup | undefined = head; group !== undefined; group = group.sibling) {
        const wants = group.watchers.length > 0 && group.wants(this.#changes.tombstones[at]!);
        if (wants) this.#hits.add(group, at);
      }
    }
  }

  #tell(group: WatcherGroup, mvcc: Mvcc): void {
    this.#hits.take(group, this.#wanted);
    this.#events.length = 0;
    this.#mains.length = 0;
    for (const at of this.#wanted) {
      this.#events.push(this.#changes.event(at, group.prevKv, mvcc));
      this.#mains.push(this.#changes.mains[at]!);
    }
    let from = 0;
    while (from < this.#events.length) {
      const to = this.#outlet.responseEnd(this.#mains, this.#events, from);
      this.#respond(group, from, to);
      from = to;
    }
  }

  /** Sends events [from, to) to all watchers of the group. */
  #respond(group: WatcherGroup, from: number, to: number): void {
    const firstMain = this.#mains[from]!;
    const lastMain = this.#mains[to - 1]!;
    let body: Uint8Array | undefined;
    for (const watcher of group.watchers) {
      if (watcher.next > lastMain) continue;
      if (watcher.stream.credit <= 0) {
        this.#left.push(watcher);
      } else if (watcher.fragment || watcher.next > firstMain) {
        this.#single(watcher, from, to);
      } else {
        body ??= this.#outlet.body(lastMain, this.#events, from, to);
        this.#outlet.collect(watcher, body.length);
        this.#outlet.eventsSent += to - from;
        advance(watcher, lastMain + 1);
        watcher.active = true;
      }
    }
    if (body !== undefined) this.#outlet.fanOut(body, to - from);
    // Only now, because this changes the list that the loop reads.
    for (const watcher of this.#left) this.#watchers.fallBehind(watcher, Math.max(firstMain, watcher.next));
    this.#left.length = 0;
  }

  #single(watcher: Watcher, from: number, to: number): void {
    let first = from;
    while (this.#mains[first]! < watcher.next) first += 1;
    const lastMain = this.#mains[to - 1]!;
    this.#outlet.events(watcher, lastMain, this.#events, first, to);
    advance(watcher, lastMain + 1);
    watcher.active = true;
  }
}
