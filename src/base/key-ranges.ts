/**
 * The keys that a user may read, or write. They are merged from the permissions of its roles into disjoint intervals.
 *
 *   granted   [a────c)      [b──────f)   [k]   [k\0────m)     [x─────> unbounded
 *   merged    [a────────────────────f)   [k───────────m)     [x─────>
 *
 * A range is allowed if one interval contains all of it. As in etcd, adjacent permissions count as one, and permission
 * for one key does not include the keys after it. A check is one binary search and allocates nothing.
 */
import { compareBytes, EMPTY_BYTES, equalBytes, isOpenEnded, successorKey } from './bytes.js';

/** Keys as in a request: `rangeEnd` is empty for a single key, and one zero byte for no end. */
export interface KeySpan {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** The keys from `from` up to, but not including, `to`. Without `to` the range has no end. */
export interface BoundedRange {
  readonly from: Uint8Array;
  readonly to?: Uint8Array;
}

/** The lowest key, and the `rangeEnd` of a range without an end. */
const ZERO = new Uint8Array(1);

export const ALL_KEYS: KeySpan = { key: ZERO, rangeEnd: ZERO };

/** The end of an interval; null if it is unbounded. */
type End = Uint8Array | null;

interface Interval {
  readonly start: Uint8Array;
  readonly end: End;
}

/** Whether a permission may be granted for this range: it has a key and is not empty. */
export function isGrantable(key: Uint8Array, rangeEnd: Uint8Array): boolean {
  if (key.length === 0) return false;
  return rangeEnd.length === 0 || isOpenEnded(rangeEnd) || compareBytes(key, rangeEnd) < 0;
}

/** Returns the first key after all keys that start with `prefix`, or a zero byte (no upper bound) if there is none. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let last = prefix.length - 1; last >= 0; last--) {
    const byte = prefix[last] as number;
    if (byte === 0xff) continue;
    // Copy explicitly: `slice` on a Buffer would return a view of the caller's bytes.
    const end = Uint8Array.from(prefix.subarray(0, last + 1));
    end[last] = byte + 1;
    return end;
  }
  return ZERO;
}

/** Two ranges share a key if both contain the greater of their first keys. */
export function overlaps(left: KeySpan, right: KeySpan): boolean {
  const first = compareBytes(left.key, right.key) > 0 ? left.key : right.key;
  return endsAfter(left, first) && endsAfter(right, first);
}

/** Returns whether `outer` has every key of `inner`. */
export function covers(outer: KeySpan, inner: KeySpan): boolean {
  if (compareBytes(outer.key, inner.key) > 0) return false;
  if (inner.rangeEnd.length === 0 || isOpenEnded(outer.rangeEnd)) return endsAfter(outer, inner.key);
  return !isOpenEnded(inner.rangeEnd) && compareBytes(outer.rangeEnd, inner.rangeEnd) >= 0;
}

function endsAfter({ key, rangeEnd }: KeySpan, other: Uint8Array): boolean {
  if (rangeEnd.length === 0) return compareBytes(key, other) >= 0;
  return isOpenEnded(rangeEnd) || compareBytes(rangeEnd, other) > 0;
}

export class KeyRanges {
  readonly #starts: readonly Uint8Array[];
  readonly #ends: readonly End[];

  /** Merges permissions, ignoring those with an empty range. */
  constructor(granted: readonly KeySpan[]) {
    const merged = merge(granted.filter(({ key, rangeEnd }) => isGrantable(key, rangeEnd)).map(toInterval));
    this.#starts = merged.map(({ start }) => start);
    this.#ends = merged.map(({ end }) => end);
  }

  get coversAll(): boolean {
    return this.covers(ALL_KEYS.key, ALL_KEYS.rangeEnd);
  }

  /** The intervals, in ascending order. */
  get spans(): KeySpan[] {
    return this.#starts.map((key, at) => {
      const end = this.#ends[at] ?? ZERO;
      return { key, rangeEnd: equalBytes(end, successorKey(key)) ? EMPTY_BYTES : end };
    });
  }

  /** Yields the included parts of a {@link BoundedRange}, in ascending order. */
  *within(from: Uint8Array, to?: Uint8Array): Generator<BoundedRange> {
    for (let at = Math.max(0, this.#lastAtOrBelow(from)); at < this.#starts.length; at += 1) {
      const start = this.#starts[at] as Uint8Array;
      if (to !== undefined && compareBytes(start, to) >= 0) return;
      const first = compareBytes(start, from) > 0 ? start : from;
      const end = minEnd(this.#ends[at] as End, to ?? null);
      if (end === null) yield { from: first };
      else if (compareBytes(first, end) < 0) yield { from: first, to: end };
    }
  }

  /** Whether all of [key, rangeEnd) is included. A range_end that is empty or not above the key means the key alone. */
  covers(key: Uint8Array, rangeEnd: Uint8Array): boolean {
    const at = this.#lastAtOrBelow(key);
    if (at < 0) return false;
    const end = this.#ends[at] as End;
    if (end === null) return true;
    if (compareBytes(key, end) >= 0) return false;
    if (rangeEnd.length === 0) return true;
    return !isOpenEnded(rangeEnd) && compareBytes(rangeEnd, end) <= 0;
  }

  /** Returns the index of the last interval that begins at or before `key`, or -1. */
  #lastAtOrBelow(key: Uint8Array): number {
    let low = 0;
    let high = this.#starts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#starts[middle] as Uint8Array, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

function toInterval({ key, rangeEnd }: KeySpan): Interval {
  if (isOpenEnded(rangeEnd)) return { start: key, end: null };
  if (rangeEnd.length > 0) return { start: key, end: rangeEnd };
  return { start: key, end: successorKey(key) };
}

function merge(intervals: Interval[]): Interval[] {
  const sorted = intervals.sort((left, right) => compareBytes(left.start, right.start));
  const merged: Interval[] = [];
  for (const interval of sorted) {
    const last = merged.at(-1);
    if (last === undefined || (last.end !== null && compareBytes(last.end, interval.start) < 0)) merged.push(interval);
    else merged[merged.length - 1] = { start: last.start, end: maxEnd(last.end, interval.end) };
  }
  return merged;
}

function maxEnd(left: End, right: End): End {
  if (left === null || right === null) return null;
  return compareBytes(left, right) < 0 ? right : left;
}

function minEnd(left: End, right: End): End {
  return maxEnd(left, right) === left ? right : left;
}
