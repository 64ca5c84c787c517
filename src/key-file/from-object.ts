/** Converts an object from key to value, with the rules of a key file. */
import { utf8Encode } from '../base/bytes.js';
import { quoteKey } from '../base/escape.js';
import { type KeyFile, KeyFileBuilder } from './format/entries.js';

/** Stores strings and bytes as they are, and other values as JSON. Throws `KVORUM_INVALID_KEY_FILE`. */
export function toKeyFile(object: object, name: string): KeyFile {
  const file = new KeyFileBuilder(name);
  if (typeOf(object) !== 'Object') {
    file.fail(undefined, `expected a path or a plain object, got ${typeOf(object)}; for example { 'app/mode': 'dev' }`);
  }
  for (const [key, value] of Object.entries(object)) {
    const fail = (cause: string): never =>
      file.fail(
        undefined,
        `cannot store key ${quoteKey(utf8Encode(key))} (${cause}); pass a string, bytes or JSON data`,
      );
    file.add(key, typeof value === 'string' || typeOf(value) === 'Uint8Array' ? value : toJson(value, fail));
  }
  return file.finish();
}

/** Rejects the values that `JSON.stringify` would drop or turn into something else. */
function toJson(value: unknown, fail: (cause: string) => never): string {
  function check(this: Record<string, unknown>, field: string, converted: unknown): unknown {
    // A Buffer has `toJSON`. A field that is undefined counts as absent.
    const type = typeOf(typeOf(this[field]) === 'Uint8Array' ? this[field] : converted);
    const isAbsent = converted === undefined && field !== '' && !Array.isArray(this);
    if (isAbsent || Number.isFinite(converted) || /^(Object|Array|String|Boolean|Null)$/.test(type)) return converted;
    throw new TypeError(`JSON has no ${type === 'Number' ? converted : type}`);
  }
  try {
    return JSON.stringify(value, check);
  } catch (error) {
    return fail(String((error as Error)?.message).split('\n')[0] as string);
  }
}

/** Unlike `instanceof`, this works for values from a test runner's sandbox. */
function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}
