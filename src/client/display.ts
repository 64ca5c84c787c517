/**
 * How results look in logs and as JSON: text as text, other bytes readable, 64-bit ids as decimal text.
 *
 * What makes them so is hidden: results have the properties that their types name and no others, for spread, comparisons
 * and clones alike.
 *
 *     console.log(await client.get('a'))                  KeyValue { key: 'a', value: 'b', createRevision: 5, … }
 *     JSON.stringify(await client.get('a'))               {"key":"a","value":"b","createRevision":5,…,"lease":"0"}
 *     JSON.stringify(…)  of the bytes ff 00               {"base64":"/wA="}
 */
import { TextDecoder } from 'node:util';
import { isUint8Array } from 'node:util/types';
import { utf8Decode } from '../base/bytes.js';

/** Node's `util.inspect.custom`. */
export const inspectCustom: unique symbol = Symbol.for('nodejs.util.inspect.custom') as never;

type Inspect = (value: unknown, options: object) => string;

/** Not the global class, which jest-environment-jsdom lacks. */
const LENIENT_DECODER = new TextDecoder('utf-8', { ignoreBOM: true });

/** Decodes UTF-8. Invalid bytes become U+FFFD. */
export function decodeText(bytes: Uint8Array): string {
  return LENIENT_DECODER.decode(bytes);
}

/** What `console.log` shows of an object of a class: its name and these properties. */
export function inspected(name: string, shown: object, options: object, inspect: Inspect): string {
  return `${name} ${inspect(shown, options)}`;
}

/** Bytes as `console.log` shows them: text, or what Node shows of a Buffer. */
export function shownBytes(bytes: Uint8Array): string | Buffer {
  return utf8Decode(bytes) ?? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** A value, and everything in it, as JSON can say it. */
export function jsonOf(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (isUint8Array(value)) return utf8Decode(value) ?? { base64: Buffer.from(value).toString('base64') };
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(jsonOf);
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, jsonOf(part)]));
}

const hiddenToJson = {
  value(this: object): unknown {
    return jsonOf(this);
  },
  configurable: true,
  writable: true,
};

const hiddenInspect = {
  value(this: object, _depth: number, options: object, inspect: Inspect): string {
    const shown = (value: unknown): unknown => (isUint8Array(value) ? shownBytes(value) : value);
    const properties = Object.entries(this).map(([name, value]) => {
      return [name, Array.isArray(value) ? value.map(shown) : shown(value)];
    });
    return inspect(Object.fromEntries(properties), options);
  },
  configurable: true,
  writable: true,
};

const hiddenIterator = {
  value(this: { readonly kvs: Iterable<unknown> }): Iterator<unknown> {
    return this.kvs[Symbol.iterator]();
  },
  configurable: true,
  writable: true,
};

/** The same plain object or array, of which JSON can be made although it has 64-bit integers or bytes. */
export function withJson<Result extends object>(result: Result): Result {
  return Object.defineProperty(result, 'toJSON', hiddenToJson);
}

/** The same plain object, whose bytes `console.log` shows as text too. */
export function withText<Result extends object>(result: Result): Result {
  return Object.defineProperty(withJson(result), inspectCustom, hiddenInspect);
}

/** The same result, over whose `kvs` one can iterate. */
export function iterable<Result extends { readonly kvs: readonly unknown[] }>(
  result: Result,
): Result & Iterable<Result['kvs'][number]> {
  return Object.defineProperty(result, Symbol.iterator, hiddenIterator) as never;
}
