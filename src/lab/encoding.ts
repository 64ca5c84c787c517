/** Encodes and decodes the keys and values of the lab API. */
import { equalBytes, isOpenEnded } from '../base/bytes.js';
import { encodeField } from '../base/json-bytes.js';
import type { KeySpan } from '../base/key-ranges.js';
import { parseRange } from '../client/kv/ranges.js';
import { LabError } from './error.js';
import type { KeyRange } from './responses.js';

export { encodeField };

/** Encodes a range as a key, a prefix, or a start and an end. */
export function encodeRange({ key, rangeEnd }: KeySpan): KeyRange {
  if (rangeEnd.length === 0) return encodeField('key', key);
  // The empty prefix starts at the lowest possible key.
  const prefix = key.length === 1 && key[0] === 0 ? key.subarray(1) : key;
  if (equalBytes(parseRange({ prefix }).rangeEnd, rangeEnd)) return encodeField('prefix', prefix);
  return { ...encodeField('from', key), ...(isOpenEnded(rangeEnd) ? {} : encodeField('to', rangeEnd)) };
}

/** Decodes a parameter from its text or base64 form; undefined if both are absent. Throws LabError if it is invalid. */
export function decodeField(name: string, text: string | undefined, base64: string | undefined): Buffer | undefined {
  if (text?.isWellFormed() === false)
    throw new LabError(400, name, `${name} has a lone surrogate; send bytes in ${name}64`);
  if (base64 === undefined) return text === undefined ? undefined : Buffer.from(text);
  if (/^[A-Za-z0-9+/]*={0,2}$/.test(base64)) return Buffer.from(base64, 'base64');
  throw new LabError(400, `${name}64`, `${name}64 must be base64, got ${base64}`);
}
