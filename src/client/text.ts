/**
 * Converts keys and values to text and back without changing a byte. Invalid UTF-8 and lone surrogates are errors,
 * where Node.js would substitute U+FFFD.
 *
 * A result has its text as an own property, so that a spread and `structuredClone` copy it. For other bytes, the
 * property is a getter that throws. It is not enumerable, so the result can still be copied, compared and logged.
 */
import { Buffer, isUtf8 } from 'node:buffer';
import { KvorumError } from '../base/errors.js';
import { quoteKey } from '../base/escape.js';
import { invalidArgument } from './arguments.js';

/** Decodes any Uint8Array, and is faster than TextDecoder for short text. Invalid bytes become U+FFFD. */
const { utf8Slice } = Buffer.prototype as { utf8Slice(this: Uint8Array): string };

/** Up to this size, decoding costs less than defining a getter. Longer text uses no heap until it is read. */
const EAGER_BYTES_MAX = 1_024;

interface Pair {
  readonly keyBytes: Uint8Array;
  readonly valueBytes: Uint8Array;
}

// All results share these functions. With a closure for each, V8 would store their properties in dictionaries.
const GETTERS = {
  key(this: Pair): string {
    return decodeKey(this.keyBytes);
  },
  value(this: Pair): string {
    return decode(this.valueBytes) ?? failAsBinary(`the value of ${quoteKey(this.keyBytes)}`, 'valueBytes');
  },
};

/** Returns a key as text. Throws `KVORUM_INVALID_UTF8`. */
export function decodeKey(keyBytes: Uint8Array): string {
  return decode(keyBytes) ?? failAsBinary(`the key ${quoteKey(keyBytes)}`, 'keyBytes');
}

/** Defines `key` or `value` of a result. `bytes` must be its property `keyBytes` or `valueBytes`. */
export function defineText(result: object, name: keyof typeof GETTERS, bytes: Uint8Array): void {
  const isLong = bytes.length > EAGER_BYTES_MAX;
  const text = isLong ? undefined : decode(bytes);
  if (text === undefined)
    Object.defineProperty(result, name, { get: GETTERS[name], enumerable: isLong && isUtf8(bytes) });
  // `result[name]` would be a slow lookup for every pair.
  else if (name === 'key') (result as { key: string }).key = text;
  else (result as { value: string }).value = text;
}

/** Adds `keys` to a result with a list of keys, and returns it. */
export function withKeys<Result extends { readonly keyBytes: readonly Uint8Array[] }>(
  result: Result,
): Result & { readonly keys: readonly string[] } {
  const get = (): string[] => result.keyBytes.map(decodeKey);
  if (result.keyBytes.every(key => isUtf8(key))) return Object.assign(result, { keys: get() });
  return Object.defineProperty(result, 'keys', { get }) as never;
}

/** Returns a string that is to be sent. Throws a TypeError if it has no UTF-8 encoding. */
export function checkText(text: string, argument: string): string {
  if (text.isWellFormed()) return text;
  throw invalidArgument(`${argument} has a lone surrogate, which UTF-8 cannot encode; call toWellFormed() on it`);
}

function decode(bytes: Uint8Array): string | undefined {
  const text = utf8Slice.call(bytes);
  return text.includes('\ufffd') && !isUtf8(bytes) ? undefined : text;
}

function failAsBinary(subject: string, property: keyof Pair): never {
  throw new KvorumError('KVORUM_INVALID_UTF8', `${subject} is not valid UTF-8; use ${property} instead of the text`);
}
