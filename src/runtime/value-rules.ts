/**
 * Rules for the values of arguments and options. A rule returns undefined for a valid value, and otherwise the rest of
 * a sentence that begins with the value's name:
 *
 *     NON_NEGATIVE_INTEGER(5n)      'must be a non-negative integer, not a bigint; convert it with Number()'
 *
 * Messages show the type of a value but not its content, which may be a secret. Numbers and keywords are shown.
 */
import { isAnyArrayBuffer, isMap, isSet, isUint8Array } from 'node:util/types';
import { didYouMean } from '../base/nearest.js';

/** A key or value. A string is encoded as UTF-8. */
export type Bytes = string | Uint8Array;

/** Returns the reason why a value is invalid, or undefined if it is valid. */
export type Rule = (value: unknown) => string | undefined;

const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;

export function isBytes(value: unknown): value is Bytes {
  // `instanceof` is faster; `isUint8Array` also recognizes arrays of another realm.
  return typeof value === 'string' || value instanceof Uint8Array || isUint8Array(value);
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}

/** Returns true for a promise of any realm or library. */
export function isThenable(value: unknown): boolean {
  return isObject(value) && typeof value.then === 'function';
}

/** Returns false for promises and collections too, which would pass for an object without properties. */
export function isRecord(value: unknown): value is object {
  if (!isObject(value)) return false;
  if (value.constructor === Object) return true;
  return !(isThenable(value) || Array.isArray(value) || isBytes(value) || isMap(value) || isSet(value));
}

/** Accepts every value, for a property that is validated where it is encoded. */
export const UNCHECKED: Rule = () => undefined;

export const BYTES: Rule = value =>
  isBytes(value) ? undefined : mustBe('a string or Uint8Array', value, bytesAdvice(value));

export const STRING: Rule = value =>
  typeof value === 'string' ? undefined : mustBe('a string', value, isNumeric(value) ? 'convert it with String()' : '');

export const BOOLEAN: Rule = value => (typeof value === 'boolean' ? undefined : mustBe('true or false', value));

export const STRINGS = arrayOf('strings', STRING);

export const ARRAY: Rule = value =>
  Array.isArray(value) ? undefined : mustBe('an array', value, value == null ? '' : 'wrap it in [ ]');

export const NUMBER = numberRule('a number', () => true);

export const FUNCTION: Rule = value => (typeof value === 'function' ? undefined : mustBe('a function', value));

export const OBJECT: Rule = value => (isRecord(value) ? undefined : mustBe('an object', value));

/** The operand of a comparison. Infinity is encoded as the largest int64. */
export const INTEGER = numberRule('an integer', value => Math.floor(value) === value);

export const NON_NEGATIVE_INTEGER = numberRule(
  'a non-negative integer',
  value => Number.isInteger(value) && value >= 0,
);

/** A limit or a maximum, for which 0 and Infinity mean none. */
export const UPPER_BOUND = numberRule('a non-negative integer', value => Math.floor(value) === value && value >= 0);

/** A timeout. A negative one has already expired, as `deadline - now` may have; Infinity never expires. */
export const TIMEOUT = numberRule('a number of milliseconds', value => !Number.isNaN(value));

export const DURATION = numberRule('a non-negative number of milliseconds', value => value >= 0);

/** Does not use `instanceof`, because jsdom, happy-dom and Node each have their own class. */
export const SIGNAL: Rule = value => {
  if (isSignal(value)) return undefined;
  return mustBe('an AbortSignal', value, isObject(value) && isSignal(value.signal) ? 'pass its signal property' : '');
};

/** A lease or member id. */
export const ID: Rule = value => {
  if (typeof value === 'bigint') {
    return value >= INT64_MIN && value <= UINT64_MAX ? undefined : `must fit in 64 bits, but is ${value}`;
  }
  return mustBe('a bigint', value, idAdvice(value));
};

/** A lease or its id. */
export const LEASE: Rule = value => {
  const id = isObject(value) ? value.id : value;
  return typeof id === 'bigint' ? ID(id) : mustBe('a lease or its id (a bigint)', value, idAdvice(value));
};

/** Returns a rule that accepts only the given keywords. */
export function oneOf(keywords: readonly string[]): Rule {
  const expected = `one of ${keywords.join(', ')}`;
  return value => {
    if (typeof value !== 'string') return mustBe(expected, value);
    return keywords.includes(value) ? undefined : `must be ${expected}, not "${value}"${didYouMean(value, keywords)}`;
  };
}

/** Returns a rule that accepts what one of `rules` accepts. `expected` describes them all. */
export function anyOf(expected: string, ...rules: readonly Rule[]): Rule {
  return value => (rules.some(rule => rule(value) === undefined) ? undefined : mustBe(expected, value));
}

/** Returns a rule for an array whose items follow `rule`. `items` is their plural, such as `strings`. */
export function arrayOf(items: string, rule: Rule): Rule {
  return value => {
    if (!Array.isArray(value)) return mustBe(`an array of ${items}`, value);
    const at = value.findIndex(item => rule(item) !== undefined);
    return at < 0 ? undefined : `must be an array of ${items}, but item ${at} is ${describeType(value[at])}`;
  };
}

/** Returns a rule that also accepts null, for an option that treats null as absent. */
export function orNull(rule: Rule): Rule {
  return value => (value === null ? undefined : rule(value));
}

/** Describes a value of the wrong type. For a promise, the advice is always to await it. */
export function mustBe(expected: string, actual: unknown, advice = ''): string {
  if (isThenable(actual)) return `must be ${expected}, not a Promise; add the missing await`;
  return `must be ${expected}, not ${describeType(actual)}${advice === '' ? '' : `; ${advice}`}`;
}

function numberRule(expected: string, isValid: (value: number) => boolean): Rule {
  return value => {
    if (typeof value === 'number') return isValid(value) ? undefined : `must be ${expected}, not ${value}`;
    const isConvertible = typeof value === 'bigint' || (typeof value === 'string' && /^\d+$/.test(value));
    return mustBe(expected, value, isConvertible ? 'convert it with Number()' : '');
  };
}

function isSignal(value: unknown): boolean {
  return isObject(value) && typeof value.aborted === 'boolean' && typeof value.addEventListener === 'function';
}

function isNumeric(value: unknown): boolean {
  return typeof value === 'number' || typeof value === 'bigint';
}

/** Returns the type of a value with its article, such as `an array`. */
export function describeType(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  if (Array.isArray(value)) return 'an array';
  const name = typeof value === 'object' ? value.constructor?.name || 'Object' : typeof value;
  if (name === 'Object') return 'an object';
  return `${/^([aeio]|u(?!int|rl))/i.test(name) ? 'an' : 'a'} ${name}`;
}

function bytesAdvice(value: unknown): string {
  if (isNumeric(value) || typeof value === 'boolean') return 'convert it with String()';
  if (isAnyArrayBuffer(value) || ArrayBuffer.isView(value)) return 'wrap its bytes in a Uint8Array';
  if (!isObject(value)) return '';
  return 'keyBytes' in value ? 'pass its key or value property' : 'serialize it with JSON.stringify()';
}

function idAdvice(value: unknown): string {
  if (isObject(value)) return typeof value.id === 'bigint' ? 'pass its id property' : '';
  if (typeof value === 'number') return 'ids have 64 bits, which a number cannot hold';
  return typeof value === 'string' && /^\d+$/.test(value) ? 'convert it with BigInt()' : '';
}
