/**
 * Formats results for logs and JSON: valid UTF-8 as text, other bytes as hex or base64, 64-bit ids as decimal strings.
 *
 * The formatting hooks are non-enumerable, so spreading, comparing or cloning a result sees only the properties that
 * its type declares.
 *
 *     console.log(await client.get('a'))                  KeyValue { key: 'a', value: 'b', createRevision: 5, … }
 *     JSON.stringify(await client.get('a'))               {"key":"a","value":"b","createRevision":5,…,"lease":"0"}
 *     JSON.stringify(…)  of the bytes ff 00               {"base64":"/wA="}
 */
import { isUint8Array } from 'node:util/types';
import { utf8Decode } from '../base/bytes.js';

/** Node's `util.inspect.custom`. */
export const INSPECT_CUSTOM: unique symbol = Symbol.for('nodejs.util.inspect.custom') as never;

type Inspect = (value: unknown, options: object) => string;

/** Formats a class instance for `console.log` as its name followed by the properties of `shown`. */
export function formatInstance(name: string, shown: object, options: object, inspect: Inspect): string {
  return `${name} ${inspect(shown, options)}`;
}

/** Returns bytes in a form for `console.log`: a string if they are valid UTF-8, otherwise a Buffer. */
export function displayBytes(bytes: Uint8Array): string | Buffer {
  return utf8Decode(bytes) ?? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

function toJsonValue(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (isUint8Array(value)) return utf8Decode(value) ?? { base64: Buffer.from(value).toString('base64') };
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(toJsonValue);
  return 'toJSON' in value ? value : toJsonObject(value);
}

/** Converts the properties of an object into values that `JSON.stringify` accepts. */
export function toJsonObject(value: object): object {
  return Object.fromEntries(Object.entries(value).map(([name, part]) => [name, toJsonValue(part)]));
}

const TO_JSON_DESCRIPTOR = {
  value(this: object): unknown {
    return Array.isArray(this) ? toJsonValue(this) : toJsonObject(this);
  },
  configurable: true,
  writable: true,
};

const INSPECT_DESCRIPTOR = {
  value(this: object, _depth: number, options: object, inspect: Inspect): string {
    const shown = (value: unknown): unknown => (isUint8Array(value) ? displayBytes(value) : value);
    const properties = Object.entries(this).map(([name, value]) => {
      return [name, Array.isArray(value) ? value.map(shown) : shown(value)];
    });
    return inspect(Object.fromEntries(properties), options);
  },
  configurable: true,
  writable: true,
};

const ITERATOR_DESCRIPTOR = {
  value(this: { readonly kvs: Iterable<unknown> }): Iterator<unknown> {
    return this.kvs[Symbol.iterator]();
  },
  configurable: true,
  writable: true,
};

/** Adds a `toJSON` method that handles bigints and bytes to a plain object or array, and returns it. */
export function withJson<Result extends object>(result: Result): Result {
  return Object.defineProperty(result, 'toJSON', TO_JSON_DESCRIPTOR);
}

/** Like `withJson`, and also makes `console.log` show the object's bytes as text. */
export function withText<Result extends object>(result: Result): Result {
  return Object.defineProperty(withJson(result), INSPECT_CUSTOM, INSPECT_DESCRIPTOR);
}

/** Makes a result iterable over its `kvs`, and returns it. */
export function withIterator<Result extends { readonly kvs: readonly unknown[] }>(
  result: Result,
): Result & Iterable<Result['kvs'][number]> {
  return Object.defineProperty(result, Symbol.iterator, ITERATOR_DESCRIPTOR) as never;
}
