/**
 * Brings unsynced watchers up to date from the store, in bounded steps.
 *
 *   one key   the index lists the key's revisions; a visit reads as many as fit into a step
 *   range     a window has all records of some revisions (scan-windows.ts); a step scans at most one
 *
 * Streams with credit take turns, and so do the watchers of a stream. A range watcher without a window is skipped. A
 * watcher that has reached the current revision is synced immediately, so that it neither misses an event nor gets one
 * twice. A watcher that needs compacted revisions is canceled, and so is one whose events of one revision do not fit
 * into a message.
 *
 * Invariants: every visit increases a watcher's `next`, cancels the watcher or blocks its stream. A response never
 * contains a partial revision. Between steps, `next` is the only state retained for a watcher.
 */
import { assert } from '../../base/assert.js';
import { fromByteString } from '../../base/byte-string.js';
import { BODY_BYTES_MAX } from '../../transport/layout.js';
import { formatSizeExcess } from '../../wire/errors.js';
import { totalEventSize } from '../../wire/watch.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { encodeEvent } from './changes.js';
import { REVISIONS_MAX, type WatchResponseWriter } from './response-writer.js';
import { readsWindow, type ScanWindow, ScanWindows } from './scan-windows.js';
import type { Watcher, WatcherGroup } from './watcher.js';
import { advance, type Watchers } from './watchers.js';

/** Work that a step may do for each record that it may read. The unit of work is one record read. */
const WORK_PER_RECORD = 2;
/** Cost of finding a watcher's events and writing a response. */
const VISIT_WORK = 8;
/** Cost of skipping a watcher. */
const SKIP_WORK = 1;
/** Cost of an event that was already read for another watcher. */
const HIT_WORK = 0.25;
/** Cost of sending one byte, which is copied several times. */
const BYTE_WORK = 1 / 1024;
/**
 * Time for which the windows are kept while all watchers wait for credit. A window can be larger than the credit of a
 * stream, and would otherwise be scanned again for each credit.
 */
const WINDOW_IDLE_MS_MAX = 1_000;

type CancelWatcher = (watcher: Watcher, reason: string) => void;

export class CatchUp {
  readonly #watchers: Watchers;
  readonly #writer: WatchResponseWriter;
  readonly #cancel: CancelWatcher;
  readonly #windows = new ScanWindows();
  // The events of the watcher being served, with their revisions, and the group and revision for which they were
  // collected: the next watcher may need the same.
  readonly #events: Uint8Array[] = [];
  readonly #mains: number[] = [];
  readonly #found: number[] = [];
  #collectedFor: WatcherGroup | undefined;
  #collectedFrom = 0;
  #collectedTo = 0;
  #lastWorkMs = 0;

  constructor(watchers: Watchers, writer: WatchResponseWriter, cancel: CancelWatcher) {
    this.#cancel = cancel;
    this.#watchers = watchers;
    this.#writer = writer;
  }

  /** Drops the records that were read. */
  restart(): void {
    this.#windows.clear();
    this.#clearCollected();
  }

  /**
   * Runs one step: reads up to `recordsMax` records, and more only to complete a revision. Returns whether more work is
   * ready.
   */
  step(mvcc: Mvcc, nowMs: number, recordsMax: number): boolean {
    const { ready, blocked } = this.#watchers;
    if (!this.#writer.isFull) this.#watchers.unblock();
    const workMax = recordsMax * WORK_PER_RECORD;
    let work = 0;
    let hasChosen = false;
    while (work < workMax) {
      const stream = ready.first;
      if (stream === undefined) break;
      if (stream.credit <= 0) {
        // Live events or control responses have used up the credit.
        this.#watchers.updateReady(stream);
        continue;
      }
      const waiting = stream.unsynced.first!;
      const needsWindow = readsWindow(mvcc, waiting);
      if (needsWindow && !hasChosen) {
        hasChosen = true;
        work += this.#visitChosen(mvcc, waiting, recordsMax);
      } else if (needsWindow && this.#windows.find(waiting) === undefined) {
        moveToEnd(waiting);
        work += SKIP_WORK;
      } else {
        work += this.#visit(mvcc, waiting, recordsMax);
      }
    }
    const more = ready.size > 0 || (blocked.size > 0 && !this.#writer.isFull);
    if (work > 0) this.#lastWorkMs = nowMs;
    if (this.#watchers.unsynced === 0 || nowMs - this.#lastWorkMs > WINDOW_IDLE_MS_MAX) this.restart();
    return more;
  }

  /** Serves the watcher that the windows choose instead of `waiting`, after a scan if it needs one. Returns the work. */
  #visitChosen(mvcc: Mvcc, waiting: Watcher, recordsMax: number): number {
    const { watcher, window } = this.#windows.choose(mvcc, this.#watchers.ready, waiting);
    if (this.#windows.find(watcher) !== undefined) return this.#visit(mvcc, watcher, recordsMax);
    this.#clearCollected();
    window.scan(mvcc, watcher.next, recordsMax, this.#writer.catchUpBytes(watcher));
    return window.changes.length + this.#visit(mvcc, watcher, recordsMax);
  }

  /** Serves a watcher that needs no scan. Returns the work. */
  #visit(mvcc: Mvcc, watcher: Watcher, recordsMax: number): number {
    const { stream, group } = watcher;
    const creditBefore = stream.credit;
    let work = VISIT_WORK;
    if (watcher.next > mvcc.currentRevision) {
      this.#watchers.markSynced(watcher);
    } else if (watcher.next < mvcc.compactRevision) {
      this.#watchers.markCompacted(watcher);
      const { compactRevision } = mvcc;
      this.#writer.sendNotice(stream, 0, { watchId: watcher.id, canceled: true, compactRevision });
    } else if (group.to === undefined) {
      work += this.#readKey(mvcc, watcher, recordsMax);
    } else {
      work += this.#readWindow(mvcc, watcher, group.to) * HIT_WORK;
    }
    moveToEnd(watcher);
    return work + (creditBefore - stream.credit) * BYTE_WORK;
  }

  /** Serves a range watcher from its window. Returns the number of events that were found. */
  #readWindow(mvcc: Mvcc, watcher: Watcher, to: string | null): number {
    const { group, next } = watcher;
    let found = 0;
    if (this.#collectedFor !== group || this.#collectedFrom !== next) {
      this.#clearCollected();
      const window = this.#windows.find(watcher)!;
      window.changes.select(group.key, to, window.changes.positionOf(next), this.#found);
      this.#collectedTo = this.#collectFound(mvcc, watcher, window);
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
  #collectFound(mvcc: Mvcc, watcher: Watcher, { changes, to }: ScanWindow): number {
    const { group } = watcher;
    let bytes = 0;
    for (const at of this.#found) {
      if (!group.accepts(changes.tombstones[at]!)) continue;
      const main = changes.mains[at]!;
      if (bytes >= this.#writer.catchUpBytes(watcher) && main !== this.#mains.at(-1)) return main;
      const event = changes.event(at, group.prevKv, mvcc);
      bytes += event.length;
      this.#events.push(event);
      this.#mains.push(main);
    }
    return to;
  }

  /** Serves a watcher of one key from the index. Returns the number of revisions that were examined. */
  #readKey(mvcc: Mvcc, watcher: Watcher, recordsMax: number): number {
    this.#clearCollected();
    const { group, next } = watcher;
    const { table } = mvcc.index;
    const slot = mvcc.index.find(fromByteString(group.key));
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
    const key = table.key(slot);
    const record = tombstone ? key : mvcc.storage.getRecord(main, table.subAt(slot, at));
    if (record === undefined) {
      // Of the compact revision, only the last change to each key is kept.
      assert(main === mvcc.compactRevision, 'indexed revision must have a record', { main });
      return 0;
    }
    const event = encodeEvent(mvcc, key, main, tombstone, record, group.prevKv);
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

/** Moves a watcher and its stream to the ends of their queues. */
function moveToEnd(watcher: Watcher): void {
  watcher.queue?.rotate(watcher);
  watcher.stream.queue?.rotate(watcher.stream);
}
