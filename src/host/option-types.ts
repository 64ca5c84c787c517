/** Checks the names and types of options at run time, for callers without a type checker. */
import { didYouMean } from '../base/nearest.js';
import { invalidOption } from './start-error.js';

const TYPES = {
  number: { expected: 'a number', accepts: (value: unknown) => typeof value === 'number' },
  string: { expected: 'a string', accepts: (value: unknown) => typeof value === 'string' },
  boolean: { expected: 'true or false', accepts: (value: unknown) => typeof value === 'boolean' },
  object: { expected: 'an object', accepts: isOptionsObject },
  numbers: { expected: 'an array of numbers', accepts: (value: unknown) => isArrayOf(value, 'number') },
  strings: { expected: 'an array of strings', accepts: (value: unknown) => isArrayOf(value, 'string') },
  objects: { expected: 'an array of objects', accepts: (value: unknown) => isArrayOf(value, 'object') },
} as const;

export type OptionType = keyof typeof TYPES;

/** The type of each option, or a list of alternative types. */
export type OptionTypes<Options = Record<string, unknown>> = {
  readonly [Name in keyof Required<Options>]: OptionType | readonly OptionType[];
};

/**
 * Throws StartError for an option that is unknown or has the wrong type. An option that is undefined counts as absent.
 * `prefix` precedes its name in the message.
 */
export function checkOptionTypes(options: object, types: OptionTypes, prefix = ''): void {
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue;
    if (!Object.hasOwn(types, name)) {
      const names = Object.keys(types);
      const hint = didYouMean(name, names) || `; there are ${names.join(', ')}`;
      throw invalidOption(`there is no option ${prefix}${name}${hint}`);
    }
    const allowed = [types[name] ?? []].flat().map(type => TYPES[type]);
    if (value === null || allowed.some(({ accepts }) => accepts(value))) continue;
    const expected = allowed.map(type => type.expected).join(' or ');
    throw invalidOption(`${prefix}${name} must be ${expected}, not ${describeValue(value)}`);
  }
}

/** Returns whether `value` is an object that can hold options: neither an array nor a promise. */
export function isOptionsObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isThenable(value);
}

/** Describes the type of an invalid value for a message. Strings are not quoted, because they may be secrets. */
export function describeValue(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  if (Array.isArray(value)) return 'an array';
  if (typeof value !== 'object') return `a ${typeof value}`;
  return isThenable(value) ? 'a promise; add the missing await' : 'an object';
}

/** `then` may also be one of the user's initial keys. */
function isThenable(value: object): boolean {
  return typeof Reflect.get(value, 'then') === 'function';
}

function isArrayOf(value: unknown, type: 'number' | 'string' | 'object'): boolean {
  return Array.isArray(value) && value.every(item => typeof item === type && item !== null);
}
