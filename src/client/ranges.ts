/**
 * Keys and ranges as users write them, and as requests carry them: `key` and an exclusive `range_end`.
 *
 *   'a'                       the key a                  range_end empty
 *   { prefix: 'a' }           every key that begins so   range_end = the prefix with its last byte raised
 *   { from: 'a', to: 'c' }    a <= key < c
 *   { from: 'a' }             every key >= a             range_end = one zero byte
 */
import { EMPTY_BYTES, utf8Encode } from '../base/bytes.js';
import { checkArgument, checkProperties, invalidArgument, isRecord, optionRules } from './arguments.js';
import { BYTES, type Bytes, isBytes, mustBe, UNCHECKED } from './rules.js';

export type { Bytes } from './rules.js';

export type Range = Bytes | { readonly prefix: Bytes } | { readonly from: Bytes; readonly to?: Bytes };

const ZERO = new Uint8Array(1);

const RANGE_PROPERTIES = optionRules({ prefix: UNCHECKED, from: UNCHECKED, to: UNCHECKED });

/** The bytes of an argument; throws TypeError when it is neither text nor bytes. */
export function toBytes(text: Bytes, argument: string): Uint8Array {
  if (typeof text === 'string') return utf8Encode(text);
  return checkArgument(text, argument, BYTES);
}

/**
 * The first key of a range and its end. An empty prefix or start is the first possible key, a zero byte. Throws TypeError
 * for what is no range.
 */
export function boundsOf(
  range: Range,
  argument = 'range',
): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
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

/** The first key behind all that begin with `prefix`; a zero byte, "to the end", when there is none. */
function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let last = prefix.length - 1; last >= 0; last--) {
    const byte = prefix[last] as number;
    if (byte === 0xff) continue;
    // A copy: the slice of a Buffer would be the caller's own bytes.
    const end = Uint8Array.from(prefix.subarray(0, last + 1));
    end[last] = byte + 1;
    return end;
  }
  return ZERO;
}
