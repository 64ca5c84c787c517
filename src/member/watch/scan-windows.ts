/**
 * Decides which records are read for the range watchers that catch up. A scan reads complete revisions into a window,
 * which serves every watcher whose `next` lies in it.
 *
 *     history   ...[ shared window ].................[ extra window ]...... current revision
 *     watchers      next   next          next         next
 *
 * The shared window begins at the watcher that is furthest behind, so one pass over the history serves watchers from any
 * number of revisions. Some scans fill the extra window instead, in turn for two other watchers: the most advanced one,
 * so that a nearly current watcher does not wait for that pass, and the one whose turn it is, so that a series of new
 * watchers from old revisions cannot starve it.
 */
import type { Mvcc } from '../mvcc/mvcc.js';
import { copyRecord } from '../mvcc/record.js';
import { Changes } from './changes.js';
import type { LinkedQueue } from './linked-queue.js';
import type { Stream, Watcher } from './watcher.js';

/** One of this many choices is for the extra window. A step of the catch-up makes one choice. */
const EXTRA_CHOICE_INTERVAL = 4;

/** All records of the revisions [from, to). */
export class ScanWindow {
  readonly changes = new Changes();
  from = 0;
  to = 0;

  includes({ next }: Watcher): boolean {
    return next >= this.from && next < this.to;
  }

  clear(): void {
    this.changes.clear();
    this.from = 0;
    this.to = 0;
  }

  /** Reads up to `recordsMax` records and `bytesMax` bytes from revision `from` on, and more to complete a revision. */
  scan(mvcc: Mvcc, from: number, recordsMax: number, bytesMax: number): void {
    this.changes.clear();
    this.from = from;
    this.to = mvcc.currentRevision + 1;
    const { mains } = this.changes;
    let bytes = 0;
    mvcc.storage.scanRecords({ main: from, sub: 0 }, (main, _sub, tombstone, record) => {
      const full = mains.length >= recordsMax || bytes >= bytesMax;
      if (full && main !== mains[mains.length - 1]) {
        this.to = main;
        return false;
      }
      bytes += record.length;
      this.changes.push(main, tombstone, copyRecord(record));
      return true;
    });
  }
}

export class ScanWindows {
  readonly #shared = new ScanWindow();
  readonly #extra = new ScanWindow();
  #choices = 0;

  /** Returns a window that has the watcher's next revision. */
  find(watcher: Watcher): ScanWindow | undefined {
    if (this.#shared.includes(watcher)) return this.#shared;
    return this.#extra.includes(watcher) ? this.#extra : undefined;
  }

  clear(): void {
    this.#shared.clear();
    this.#extra.clear();
  }

  /**
   * Returns the watcher to serve next, and the window to scan for it if `find` has none. `waiting` is the range watcher
   * whose turn it is.
   */
  choose(mvcc: Mvcc, ready: LinkedQueue<Stream>, waiting: Watcher): { watcher: Watcher; window: ScanWindow } {
    let oldest = waiting;
    let newest = waiting;
    for (let stream = ready.first; stream !== undefined; stream = stream.nextInQueue) {
      if (stream.credit <= 0) continue;
      for (let watcher = stream.unsynced.first; watcher !== undefined; watcher = watcher.nextInQueue) {
        if (!readsWindow(mvcc, watcher)) continue;
        if (watcher.next < oldest.next) oldest = watcher;
        if (watcher.next > newest.next) newest = watcher;
      }
    }
    this.#choices += 1;
    const other = this.#choices % (2 * EXTRA_CHOICE_INTERVAL) === 0 ? waiting : newest;
    // A watcher that the shared window has just served stays with the others.
    const isAhead = other.next > Math.max(oldest.next, this.#shared.to);
    const isExtra = isAhead && this.#choices % EXTRA_CHOICE_INTERVAL === 0;
    return isExtra ? { watcher: other, window: this.#extra } : { watcher: oldest, window: this.#shared };
  }
}

/** Whether an unsynced watcher has a range, and lacks revisions that the store has. */
export function readsWindow({ compactRevision, currentRevision }: Mvcc, { group, next }: Watcher): boolean {
  return group.to !== undefined && next >= compactRevision && next <= currentRevision;
}
