/**
 * A slice of the key space's history, in memory. Each event is encoded once, however many watchers receive it.
 *
 *   position 0, 1, 2, ...   revision, whether it is a deletion, stored record      ascending by (main, sub)
 *
 * Holds either the watched changes of one turn, or the complete revisions of a store scan.
 */
import { compareByteString } from '../../base/byte-string.js';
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
  /** The keys, and the positions sorted by key. Both are built on the first range query. */
  #keys: Uint8Array[] = [];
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
    if (this.#byKey.length !== this.length) this.#sortByKey();
    found.length = 0;
    for (let at = this.#lowerBound(from); at < this.#byKey.length; at += 1) {
      const position = this.#byKey[at]!;
      if (to !== null && compareByteString(to, this.#keys[position]!) <= 0) break;
      if (position >= start) found.push(position);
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

  #sortByKey(): void {
    const keys = this.#records.map(recordKey);
    this.#keys = keys;
    this.#byKey = keys.map((_key, at) => at).sort((left, right) => compareBytes(keys[left]!, keys[right]!));
  }

  /** Returns the position in #byKey of the first key that is not less than `from`. */
  #lowerBound(from: string): number {
    let low = 0;
    let high = this.#byKey.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareByteString(from, this.#keys[this.#byKey[middle]!]!) > 0) low = middle + 1;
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
