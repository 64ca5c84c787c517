/**
 * The keys that a user may read, or write. They are merged from the permissions of its roles into disjoint intervals.
 *
 *   granted   [a────c)      [b──────f)   [k]   [k\0────m)     [x─────> unbounded
 *   merged    [a────────────────────f)   [k───────────m)     [x─────>
 *
 * A range is allowed if one interval contains all of it. As in etcd, adjacent permissions count as one, and permission
 * for one key does not include the keys after it. A check is one binary search and allocates nothing.
 */
import { compareBytes, equalBytes, isOpenEnded, successorKey } from '../../base/bytes.js';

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

export class KeyRanges {
  readonly #starts: readonly Uint8Array[];
  readonly #ends: readonly End[];

  /** Merges permissions, ignoring those with an empty range. */
  constructor(granted: readonly { readonly key: Uint8Array; readonly range_end: Uint8Array }[]) {
    const merged = merge(granted.filter(({ key, range_end: end }) => isGrantable(key, end)).map(toInterval));
    this.#starts = merged.map(({ start }) => start);
    this.#ends = merged.map(({ end }) => end);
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

function toInterval({
  key,
  range_end: rangeEnd,
}: {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}): Interval {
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

/** Whether two permissions have exactly the same range, so that one replaces the other. */
export function isSameRange(
  left: { readonly key: Uint8Array; readonly range_end: Uint8Array },
  right: { readonly key: Uint8Array; readonly range_end: Uint8Array },
): boolean {
  return equalBytes(left.key, right.key) && equalBytes(left.range_end, right.range_end);
}
