/**
 * Brings unsynced watchers up to date from the store, in bounded steps.
 *
 *   one key   the index lists the key's revisions; a visit reads as many as fit into a step
 *   range     a scan reads all records from `next` on into a window, which serves every watcher whose `next` lies in it
 *
 *       window   from ............ to        all records of these revisions
 *       watchers    next   next
 *
 * Streams with credit take turns, and so do the watchers of a stream. Watchers at the same revision thus stay together
 * and share windows. A watcher that has reached the current revision is synced immediately, so that it neither misses
 * an event nor gets one twice. A watcher that needs compacted revisions is canceled, and so is one whose
 * events of one revision do not fit into a message.
 *
 * Invariants: every visit increases a watcher's `next`, cancels the watcher or blocks its stream. A response never
 * contains a partial revision. Between steps, `next` is the only state retained for a watcher.
 */
import { assert } from '../../base/assert.js';
import { BODY_BYTES_MAX } from '../../transport/layout.js';
import { formatSizeExcess } from '../../wire/errors.js';
import { totalEventSize } from '../../wire/watch.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { copyRecord } from '../mvcc/record.js';
import { Changes, encodeEvent } from './changes.js';
import { REVISIONS_MAX, type WatchResponseWriter } from './response-writer.js';
import type { Watcher, WatcherGroup } from './watcher.js';
import { advance, type Watchers } from './watchers.js';

/** Work that a step may do for each record that it may read. The unit of work is one record read. */
const WORK_PER_RECORD = 2;
/** Cost of finding a watcher's events and writing a response. */
const VISIT_WORK = 8;
/** Cost of an event that was already read for another watcher. */
const HIT_WORK = 0.25;
/** Cost of sending one byte, which is copied several times. */
const BYTE_WORK = 1 / 1024;

type CancelWatcher = (watcher: Watcher, reason: string) => void;

export class CatchUp {
  readonly #watchers: Watchers;
  readonly #writer: WatchResponseWriter;
  readonly #cancel: CancelWatcher;
  readonly #window = new Changes();
  #windowFrom = 0;
  #windowTo = 0;
  // The events of the watcher being served, with their revisions, and the group and revision for which they were
  // collected: the next watcher may need the same.
  readonly #events: Uint8Array[] = [];
  readonly #mains: number[] = [];
  readonly #found: number[] = [];
  #collectedFor: WatcherGroup | undefined;
  #collectedFrom = 0;
  #collectedTo = 0;

  constructor(watchers: Watchers, writer: WatchResponseWriter, cancel: CancelWatcher) {
    this.#cancel = cancel;
    this.#watchers = watchers;
    this.#writer = writer;
  }

  /** Drops the records that were read. */
  restart(): void {
    this.#window.clear();
    this.#windowFrom = 0;
    this.#windowTo = 0;
    this.#clearCollected();
  }

  /**
   * Runs one step: reads up to `recordsMax` records, and more only to complete a revision. Returns whether more work is
   * ready.
   */
  step(mvcc: Mvcc, recordsMax: number): boolean {
    const { ready, blocked } = this.#watchers;
    if (!this.#writer.isFull) this.#watchers.unblock();
    const workMax = recordsMax * WORK_PER_RECORD;
    let work = 0;
    let scanned = false;
    for (; work < workMax; work += VISIT_WORK) {
      const stream = ready.first;
      if (stream === undefined) break;
      const watcher = stream.unsynced.first!;
      if (stream.credit <= 0) {
        // Live events or control responses have used up the credit.
        this.#watchers.updateReady(stream);
        continue;
      }
      const creditBefore = stream.credit;
      if (watcher.next > mvcc.currentRevision) {
        this.#watchers.markSynced(watcher);
      } else if (watcher.next < mvcc.compactRevision) {
        this.#watchers.markCompacted(watcher);
        const { compactRevision } = mvcc;
        this.#writer.sendNotice(stream, 0, { watchId: watcher.id, canceled: true, compactRevision });
      } else if (watcher.group.to === undefined) {
        work += this.#readKey(mvcc, watcher, recordsMax);
      } else if (this.#inWindow(watcher) || !scanned) {
        if (!this.#inWindow(watcher)) {
          this.#scan(mvcc, watcher, recordsMax);
          scanned = true;
          work += this.#window.length;
        }
        work += this.#readWindow(mvcc, watcher, watcher.group.to) * HIT_WORK;
      }
      work += (creditBefore - stream.credit) * BYTE_WORK;
      if (watcher.queue !== undefined) watcher.queue.rotate(watcher);
      if (stream.queue !== undefined) stream.queue.rotate(stream);
    }
    const more = ready.size > 0 || (blocked.size > 0 && !this.#writer.isFull);
    if (!more) this.restart();
    return more;
  }

  #inWindow({ next }: Watcher): boolean {
    return next >= this.#windowFrom && next < this.#windowTo;
  }

  /** Reads complete revisions into the window, starting at the watcher's next one. */
  #scan(mvcc: Mvcc, watcher: Watcher, recordsMax: number): void {
    const from = watcher.next;
    this.restart();
    this.#windowFrom = from;
    this.#windowTo = mvcc.currentRevision + 1;
    const { mains } = this.#window;
    let bytes = 0;
    mvcc.storage.scanRecords({ main: from, sub: 0 }, (main, _sub, tombstone, record) => {
      const full = mains.length >= recordsMax || bytes >= this.#writer.catchUpBytes(watcher);
      if (full && main !== mains[mains.length - 1]) {
        this.#windowTo = main;
        return false;
      }
      bytes += record.length;
      this.#window.push(main, tombstone, copyRecord(record));
      return true;
    });
  }

  /** Serves a range watcher from the window. Returns the number of events that were found. */
  #readWindow(mvcc: Mvcc, watcher: Watcher, to: Uint8Array | null): number {
    const { group, next } = watcher;
    let found = 0;
    if (this.#collectedFor !== group || this.#collectedFrom !== next) {
      this.#clearCollected();
      const window = this.#window;
      window.select(group.key, to, window.positionOf(next), this.#found);
      this.#collectedTo = this.#collectFound(mvcc, watcher);
      this.#collectedFor = group;
      this.#collectedFrom = next;
      found = this.#found.length;
    }
    this.#send(mvcc, watcher, this.#collectedTo);
    return found;
  }

  /**
   * Collects the events of about one response, because previous values can make them far larger than the window. Returns
   * the first revision that it has not covered.
   */
  #collectFound(mvcc: Mvcc, watcher: Watcher): number {
    const { group } = watcher;
    const window = this.#window;
    let bytes = 0;
    for (const at of this.#found) {
      if (!group.accepts(window.tombstones[at]!)) continue;
      const main = window.mains[at]!;
      if (bytes >= this.#writer.catchUpBytes(watcher) && main !== this.#mains.at(-1)) return main;
      const event = window.event(at, group.prevKv, mvcc);
      bytes += event.length;
      this.#events.push(event);
      this.#mains.push(main);
    }
    return this.#windowTo;
  }

  /** Serves a watcher of one key from the index. Returns the number of revisions that were examined. */
  #readKey(mvcc: Mvcc, watcher: Watcher, recordsMax: number): number {
    this.#clearCollected();
    const { group, next } = watcher;
    const { table } = mvcc.index;
    const slot = mvcc.index.find(group.key);
    const start = slot === -1 ? 0 : table.positionAt(slot, next - 1) + 1;
    const count = slot === -1 ? 0 : table.count(slot);
    const revisionsMax = Math.min(recordsMax, REVISIONS_MAX);
    let at = start;
    let bytes = 0;
    for (; at < count; at += 1) {
      const full = at - start >= revisionsMax || bytes >= this.#writer.catchUpBytes(watcher);
      if (full && table.mainAt(slot, at) !== table.mainAt(slot, at - 1)) break;
      bytes += this.#readRevision(mvcc, group, slot, at);
    }
    this.#send(mvcc, watcher, at < count ? table.mainAt(slot, at) : mvcc.currentRevision + 1);
    return at - start;
  }

  /** Collects one revision of a key. Returns the size of the event, or 0 if the group filters it out. */
  #readRevision(mvcc: Mvcc, group: WatcherGroup, slot: number, at: number): number {
    const { table } = mvcc.index;
    const tombstone = table.tombstoneAt(slot, at);
    if (!group.accepts(tombstone)) return 0;
    const main = table.mainAt(slot, at);
    const record = tombstone ? group.key : mvcc.storage.getRecord(main, table.subAt(slot, at));
    if (record === undefined) {
      // Of the compact revision, only the last change to each key is kept.
      assert(main === mvcc.compactRevision, 'indexed revision must have a record', { main });
      return 0;
    }
    const event = encodeEvent(mvcc, group.key, main, tombstone, record, group.prevKv);
    this.#events.push(event);
    this.#mains.push(main);
    return event.length;
  }

  /** Sends as many collected events as the credit allows. If all are sent, advances the watcher to `end`. */
  #send(mvcc: Mvcc, watcher: Watcher, end: number): void {
    const { stream } = watcher;
    assert(end > watcher.next, 'a visit must increase next', { end, next: watcher.next });
    let from = 0;
    while (from < this.#events.length) {
      if (stream.credit <= 0) {
        advance(watcher, this.#mains[from]!);
        this.#watchers.updateReady(stream);
        return;
      }
      const to = this.#writer.responseEnd(this.#mains, this.#events, from, this.#writer.catchUpBytes(watcher));
      if (!this.#admit(watcher, from, to)) return;
      this.#writer.sendEvents(watcher, mvcc.currentRevision, this.#events, from, to);
      watcher.active = true;
      from = to;
    }
    advance(watcher, end);
    if (end > mvcc.currentRevision) this.#watchers.markSynced(watcher);
    this.#watchers.updateReady(stream);
  }

  /** Returns whether the events [from, to) can be sent now. Otherwise cancels the watcher or blocks its stream. */
  #admit(watcher: Watcher, from: number, to: number): boolean {
    const main = this.#mains[from]!;
    const bytes = totalEventSize(this.#events, from, to);
    const isTooLarge =
      bytes > BODY_BYTES_MAX &&
      (!watcher.fragment || this.#events.slice(from, to).some(({ length }) => length > BODY_BYTES_MAX));
    if (isTooLarge) {
      const cause = `the events of revision ${main} are too large ${formatSizeExcess(bytes, BODY_BYTES_MAX)}`;
      this.#cancel(watcher, `kvorum: ${cause}; watch fewer keys, or without previous values`);
      return false;
    }
    if (!this.#writer.mustWait(bytes)) return true;
    advance(watcher, main);
    this.#watchers.block(watcher.stream);
    return false;
  }

  #clearCollected(): void {
    this.#events.length = 0;
    this.#mains.length = 0;
    this.#collectedFor = undefined;
  }
}
