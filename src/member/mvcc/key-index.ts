/**
 * The in-memory key index, as in etcd: maps user keys to revisions. Startup restores it from an index snapshot
 * (index-snapshot.ts) and the newer records.
 *
 *     table    slot -> key, revisions; key -> slot     exact lookups, the common case
 *     tree     the slots in key order                  ranges, counts
 *
 * A range is [from, to): `to` undefined means the single key `from`, null means no upper bound.
 *
 * Invariants (V3, V4): every slot in use is in the tree and has a revision; at or below the last finished compaction,
 * the index contains only the revisions that compaction retains.
 */
import { assert } from '../../base/assert.js';
import { EMPTY_BYTES } from '../../base/bytes.js';
import type { Part, PartReader } from './index-parts.js';
import { KeyTable } from './key-table.js';
import { KeyTree } from './key-tree.js';
import { UndoLog } from './undo-log.js';

export type RangeEnd = Uint8Array | null | undefined;

/** The result of `select`, in key order: the key in slots[i] has the revision mains[i].subs[i]. */
export interface Selection {
  readonly slots: number[];
  readonly mains: number[];
  readonly subs: number[];
}

type RevisionVisitor = (slot: number, main: number, sub: number) => boolean;

/** A change in the history of a range. */
interface Change {
  readonly main: number;
  readonly sub: number;
  readonly tombstone: boolean;
  readonly slot: number;
}

export class KeyIndex {
  /** Other files may only read it. */
  readonly table = new KeyTable();
  readonly #tree = new KeyTree(this.table);

  /** The number of keys, including deleted ones that are not compacted yet. */
  get size(): number {
    return this.#tree.size;
  }

  /** The number of revisions of all keys, including tombstones. */
  get revisionCount(): number {
    return this.table.revisionCount;
  }

  /** The slot of a key, or -1. */
  find(key: Uint8Array): number {
    return this.table.find(key);
  }

  /**
   * Records a put and returns the key's slot, which then provides createdMain and version. `key` is copied when new.
   */
  put(key: Uint8Array, main: number, sub: number): number {
    const { table } = this;
    const slot = this.#findOrAdd(key);
    if (table.live(slot)) {
      table.put(slot, main, sub, table.createdMain(slot), table.version(slot) + 1);
      this.#tree.changed(slot, main, 0);
    } else {
      table.put(slot, main, sub, main, 1);
      this.#tree.changed(slot, main, 1);
    }
    return slot;
  }

  /** Records the deletion of a key that exists. */
  tombstone(slot: number, main: number, sub: number): void {
    assert(this.table.live(slot), 'only a key that exists is deleted', { main, sub });
    this.table.tombstone(slot, main, sub);
    this.#tree.changed(slot, main, -1);
  }

  /** Adds a stored put at startup, in revision order, with the generation from its record. Returns the slot. */
  restorePut(key: Uint8Array, main: number, sub: number, createdMain: number, version: number): number {
    const slot = this.#findOrAdd(key);
    const liveChange = this.table.live(slot) ? 0 : 1;
    this.table.put(slot, main, sub, createdMain, version);
    this.#tree.changed(slot, main, liveChange);
    return slot;
  }

  /** Adds a stored tombstone at start, in revision order; compaction may have kept it without any put before it. */
  restoreTombstone(key: Uint8Array, main: number, sub: number): number {
    const slot = this.#findOrAdd(key);
    const liveChange = this.table.live(slot) ? -1 : 0;
    this.table.tombstone(slot, main, sub);
    this.#tree.changed(slot, main, liveChange);
    return slot;
  }

  /** Number of keys of the range that exist at `atMain`. */
  count(from: Uint8Array, to: RangeEnd, atMain: number): number {
    if (to !== undefined) return this.#tree.countLive(from, to, atMain);
    const slot = this.find(from);
    return slot !== -1 && this.table.liveAt(slot, atMain) ? 1 : 0;
  }

  /** Whether any key exists at `atMain`. */
  anyLive(atMain: number): boolean {
    return this.select(EMPTY_BYTES, null, atMain, 1).slots.length > 0;
  }

  /** The first `limit` keys (0: all) of the range that exist at `atMain`, with the revision each has there. */
  select(from: Uint8Array, to: RangeEnd, atMain: number, limit: number): Selection {
    const selection: Selection = { slots: [], mains: [], subs: [] };
    this.visitLive(from, to, atMain, (slot, main, sub) => {
      selection.mains.push(main);
      selection.subs.push(sub);
      return selection.slots.push(slot) !== limit;
    });
    return selection;
  }

  /**
   * Visits the keys of the range that exist at `atMain` in order, with the revision each has there, until `visit`
   * returns false. It may add revisions to keys, but must not add or remove keys.
   */
  visitLive(from: Uint8Array, to: RangeEnd, atMain: number, visit: RevisionVisitor): void {
    const { table } = this;
    this.visitRange(from, to, slot => {
      const newestMain = table.newestMain(slot);
      // The newest revision is found without reading the key's history.
      if (newestMain <= atMain) return !table.live(slot) || visit(slot, newestMain, table.newestSub(slot));
      const position = table.positionAt(slot, atMain);
      if (position < 0 || table.tombstoneAt(slot, position)) return true;
      return visit(slot, table.mainAt(slot, position), table.subAt(slot, position));
    });
  }

  /** All changes of the range at main >= `fromMain` that are not compacted, ascending by (main, sub). */
  since(from: Uint8Array, to: RangeEnd, fromMain: number): Change[] {
    const { table } = this;
    const changes: Change[] = [];
    this.visitRange(from, to, slot => {
      for (let at = table.positionAt(slot, fromMain - 1) + 1; at < table.count(slot); at += 1) {
        const main = table.mainAt(slot, at);
        changes.push({ main, sub: table.subAt(slot, at), tombstone: table.tombstoneAt(slot, at), slot });
      }
      return true;
    });
    return changes.sort((left, right) => left.main - right.main || left.sub - right.sub);
  }

  /**
   * Whether compaction at `atMain` keeps the record of `slot` at (main, sub): it must be the newest there, and a
   * tombstone only counts when it is exactly there (etcd 3.4.34, 3.5.16, 3.6).
   */
  keptAt(slot: number, atMain: number, main: number, sub: number): boolean {
    const position = this.newestAt(slot, atMain, main, sub);
    return position !== -1 && (main === atMain || !this.table.tombstoneAt(slot, position));
  }

  /** The position of revision (main, sub) if it is the newest of the slot at `atMain`, else -1. */
  newestAt(slot: number, atMain: number, main: number, sub: number): number {
    const { table } = this;
    const position = table.positionAt(slot, atMain);
    if (position < 0 || table.mainAt(slot, position) !== main || table.subAt(slot, position) !== sub) return -1;
    return position;
  }

  /** Drops the `positions` oldest revisions of a key. A key without revisions is removed from the index. */
  dropOldest(slot: number, positions: number): void {
    this.table.dropOldest(slot, positions);
    if (this.table.count(slot) > 0) return;
    this.#tree.remove(slot);
    this.table.remove(slot);
  }

  /**
   * Drops the revisions of a key above `main`, the store's new revision. A key without revisions is removed from the
   * index. `createdMain` and `version` come from the key's record at `main`, and are 0 if the key does not exist there.
   */
  rollBack(slot: number, main: number, createdMain: number, version: number): void {
    const { table } = this;
    const liveChange = (version > 0 ? 1 : 0) - (table.live(slot) ? 1 : 0);
    table.rollBack(slot, table.positionAt(slot, main), createdMain, version);
    this.#tree.changed(slot, main, liveChange);
    if (table.count(slot) > 0) return;
    this.#tree.remove(slot);
    table.remove(slot);
  }

  /** Visits the keys of the range in order, also deleted ones that are not compacted, until `visit` returns false. */
  visitRange(from: Uint8Array, to: RangeEnd, visit: (slot: number) => boolean): void {
    if (to !== undefined) {
      this.#tree.visit(from, to, visit);
      return;
    }
    const slot = this.find(from);
    if (slot !== -1) visit(slot);
  }

  /** Visits every key in order. */
  visitAll(visit: (slot: number) => boolean): void {
    this.#tree.visit(EMPTY_BYTES, null, visit);
  }

  /** Returns the slots of up to `limit` keys in order, starting at the first key >= `key`. */
  slotsFrom(key: Uint8Array, limit: number): number[] {
    const slots: number[] = [];
    this.#tree.visit(key, null, slot => slots.push(slot) < limit);
    return slots;
  }

  /**
   * Returns the arrays of the index as snapshot parts. They continue to change; until `release`, `undoLog` records
   * their original contents. The parts in `rest` follow them and are immutable.
   */
  capture(): { parts: Part[]; rest: Iterable<Part>; undoLog: UndoLog } {
    assert(this.table.undoLog === undefined, 'only one index snapshot is in progress');
    const parts: Part[] = [];
    this.table.capture(parts);
    const rest = this.#tree.capture(parts);
    const undoLog = new UndoLog(parts);
    this.table.undoLog = undoLog;
    this.#tree.undoLog = undoLog;
    return { parts, rest, undoLog };
  }

  /** Stops saving changes. */
  release(): void {
    this.table.undoLog = undefined;
    this.#tree.undoLog = undefined;
  }

  /** Restores an empty index from what `capture` returned. */
  restore(parts: PartReader): void {
    assert(this.size === 0, 'only an empty index is restored');
    this.table.restore(parts);
    this.#tree.restore(parts);
  }

  /** Asserts the invariants of the whole index, for tests. */
  check(): void {
    this.#tree.check();
    let revisionCount = 0;
    this.visitAll(slot => {
      revisionCount += this.table.count(slot);
      assert(this.table.count(slot) > 0 && this.find(this.table.key(slot)) === slot, 'an indexed key can be found');
      return true;
    });
    assert(revisionCount === this.revisionCount, 'the table counts all revisions', { revisionCount });
  }

  #findOrAdd(key: Uint8Array): number {
    const found = this.table.find(key);
    if (found !== -1) return found;
    const slot = this.table.add(key);
    this.#tree.insert(slot, key);
    return slot;
  }
}
