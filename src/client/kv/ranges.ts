/**
 * Converts keys and ranges to their wire format: `key` and an exclusive `range_end`.
 *
 *   'a'                       the key a                    range_end is empty
 *   { prefix: 'a' }           all keys that start with a   range_end is the prefix with its last byte incremented
 *   { from: 'a', to: 'c' }    a <= key < c
 *   { from: 'a' }             all keys >= a                range_end is one zero byte
 */
import { cloneBytes, compareBytes, EMPTY_BYTES, isOpenEnded, utf8Encode } from '../../base/bytes.js';
import { prefixEnd } from '../../base/key-ranges.js';
import { optionRules } from '../../runtime/option-rules.js';
import { BYTES, type Bytes, isBytes, isRecord, mustBe, UNCHECKED } from '../../runtime/value-rules.js';
import { checkArgument, checkProperties, invalidArgument } from '../arguments.js';
import { checkText } from '../text.js';

export type { Bytes } from '../../runtime/value-rules.js';

/**
 * A key or a range of keys:
 *
 * - `'a'`: the key `a`
 * - `{ prefix: 'a' }`: all keys that start with `a`
 * - `{ from: 'a', to: 'c' }`: the keys from `a` up to, but not including, `c`
 * - `{ from: 'a' }`: all keys from `a` on
 */
export type Range = Bytes | { readonly prefix: Bytes } | { readonly from: Bytes; readonly to?: Bytes };

/** A key or range in its wire format. */
export interface Bounds {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

const ZERO = new Uint8Array(1);

const RANGE_PROPERTIES = optionRules({ prefix: UNCHECKED, from: UNCHECKED, to: UNCHECKED });

/** Converts an argument to bytes. Throws a TypeError if it is neither valid text nor a Uint8Array. */
export function toBytes(text: Bytes, argument: string): Uint8Array {
  if (typeof text === 'string') return utf8Encode(checkText(text, argument));
  return checkArgument(text, argument, BYTES);
}

/**
 * Returns the first key and the end of a range. An empty prefix or start becomes the lowest possible key, a zero byte.
 * Throws a TypeError for an invalid range.
 */
export function parseRange(range: Range, argument = 'range'): Bounds {
  if (isBytes(range)) return { key: toBytes(range, argument), rangeEnd: EMPTY_BYTES };
  if (!isRecord(range)) {
    throw invalidArgument(`${argument} ${mustBe('a key (a string or Uint8Array), { prefix } or { from, to }', range)}`);
  }
  checkProperties(range, argument, RANGE_PROPERTIES);
  if ('prefix' in range) {
    const { from, to } = range as { readonly from?: unknown; readonly to?: unknown };
    if (from !== undefined || to !== undefined) {
      throw invalidArgument(`${argument} cannot combine prefix with from or to; use { prefix } or { from, to }`);
    }
    const prefix = toBytes(range.prefix, `${argument}.prefix`);
    return { key: prefix.length === 0 ? ZERO : prefix, rangeEnd: prefixEnd(prefix) };
  }
  const from = toBytes(range.from, `${argument}.from`);
  const rangeEnd = range.to === undefined ? ZERO : toBytes(range.to, `${argument}.to`);
  return { key: from.length === 0 ? ZERO : from, rangeEnd };
}

/** Like `parseRange`. A watch of the empty key means the lowest possible key. */
export function parseWatchRange(range: Range): Bounds {
  const { key, rangeEnd } = parseRange(range);
  return { key: key.length === 0 ? ZERO : key, rangeEnd };
}

/** Returns an equal range that shares no memory with the caller's. Throws a TypeError for an invalid range. */
export function copyRange(range: Range): Range {
  const { key, rangeEnd } = parseRange(range);
  return rangeEnd.length === 0 ? cloneBytes(key) : { from: cloneBytes(key), to: cloneBytes(rangeEnd) };
}

export function containsKey({ key: first, rangeEnd }: Bounds, key: Uint8Array): boolean {
  const order = compareBytes(key, first);
  if (rangeEnd.length === 0) return order === 0;
  return order >= 0 && (isOpenEnded(rangeEnd) || compareBytes(key, rangeEnd) < 0);
}
