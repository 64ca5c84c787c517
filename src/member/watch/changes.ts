/**
 * A slice of the key space's history, in memory. Each event is encoded once, however many watchers receive it.
 *
 *   position 0, 1, 2, ...   revision, whether it is a deletion, stored record      ascending by (main, sub)
 *
 * Holds either the watched changes of one turn, or the complete revisions of a store scan.
 */
import { fromByteString, toByteString } from '../../base/byte-string.js';
import { compareBytes } from '../../base/bytes.js';
import { beginDeleteEvent, beginPutEvent, finishEvent } from '../../wire/watch.js';
import type { Mvcc } from '../mvcc/mvcc.js';
import { recordKey } from '../mvcc/record.js';

export class Changes {
  readonly mains: number[] = [];
  readonly tombstones: boolean[] = [];
  readonly #records: Uint8Array[] = [];
  #plain: (Uint8Array | undefined)[] = [];
  #withPrevious: (Uint8Array | undefined)[] = [];
  #wasQueried = false;
  /**
   * The keys as byte strings, which compare faster than arrays, and the positions sorted by key. Both are built on the
   * second range query.
   */
  #keys: string[] = [];
  #byKey: number[] = [];

  get length(): number {
    return this.mains.length;
  }

  /** Appends a change. Retains `record` without copying it. */
  push(main: number, tombstone: boolean, record: Uint8Array): void {
    this.mains.push(main);
    this.tombstones.push(tombstone);
    this.#records.push(record);
  }

  clear(): void {
    if (this.mains.length === 0) return;
    this.mains.length = 0;
    this.tombstones.length = 0;
    this.#records.length = 0;
    this.#plain = [];
    this.#withPrevious = [];
    this.#wasQueried = false;
    this.#keys = [];
    this.#byKey = [];
  }

  /** Returns the position of the first change at revision `main` or later. */
  positionOf(main: number): number {
    let low = 0;
    let high = this.mains.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.mains[middle]! < main) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Fills `found` with the positions, `start` or later, of all changes with a key in [from, to), in ascending order.
   * The bounds are byte strings.
   */
  select(from: string, to: string | null, start: number, found: number[]): void {
    found.length = 0;
    if (!this.#wasQueried) {
      // A watcher often catches up alone, and a sort pays off only for several queries.
      this.#wasQueried = true;
      this.#filter(fromByteString(from), to === null ? null : fromByteString(to), start, found);
      return;
    }
    if (this.#byKey.length !== this.length) this.#sortByKey();
    const end = to === null ? this.length : this.#lowerBound(to);
    for (let at = this.#lowerBound(from); at < end; at += 1) {
      if (this.#byKey[at]! >= start) found.push(this.#byKey[at]!);
    }
    found.sort((left, right) => left - right);
  }

  /** Returns the encoded event. With `prevKv` it includes the previous value, if there is one. */
  event(at: number, prevKv: boolean, mvcc: Mvcc): Uint8Array {
    const events = prevKv ? this.#withPrevious : this.#plain;
    let event = events[at];
    if (event === undefined) {
      const record = this.#records[at]!;
      event = encodeEvent(mvcc, recordKey(record), this.mains[at]!, this.tombstones[at]!, record, prevKv);
      events[at] = event;
    }
    return event;
  }

  #filter(from: Uint8Array, to: Uint8Array | null, start: number, found: number[]): void {
    for (let at = start; at < this.length; at += 1) {
      const key = recordKey(this.#records[at]!);
      if (compareBytes(from, key) <= 0 && (to === null || compareBytes(key, to) < 0)) found.push(at);
    }
  }

  #sortByKey(): void {
    const keys = this.#records.map(record => toByteString(recordKey(record)));
    this.#keys = keys;
    this.#byKey = keys.map((_key, at) => at);
    this.#byKey.sort((left, right) => (keys[left]! < keys[right]! ? -1 : keys[left] === keys[right] ? 0 : 1));
  }

  /** Returns the position in #byKey of the first key that is not less than `from`. */
  #lowerBound(from: string): number {
    let low = 0;
    let high = this.#byKey.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#keys[this.#byKey[middle]!]! < from) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/**
 * Encodes the event of one change. `record` may be a view of the store: it is copied before the store is used again.
 */
export function encodeEvent(
  mvcc: Mvcc,
  key: Uint8Array,
  main: number,
  tombstone: boolean,
  record: Uint8Array,
  prevKv: boolean,
): Uint8Array {
  if (tombstone) beginDeleteEvent(key, main);
  else beginPutEvent(record);
  return finishEvent(prevKv ? recordBefore(mvcc, key, main) : undefined);
}

/**
 * Returns a view of the key's record at revision main - 1, or undefined if the key did not exist then or that revision
 * is compacted.
 */
function recordBefore(
  { index, compactRevision, storage }: Mvcc,
  key: Uint8Array,
  main: number,
): Uint8Array | undefined {
  if (main - 1 < compactRevision) return undefined;
  const slot = index.find(key);
  if (slot === -1) return undefined;
  const { table } = index;
  const position = table.positionAt(slot, main - 1);
  if (position < 0 || table.tombstoneAt(slot, position)) return undefined;
  return storage.getRecord(table.mainAt(slot, position), table.subAt(slot, position));
}
