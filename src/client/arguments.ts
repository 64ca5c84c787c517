/**
 * Validates arguments and options at run time. Every failure is a TypeError with a code.
 *
 *     put('port', 8080)             value must be a string or Uint8Array, not a number; convert it with String()
 *     put('a', 'b', { leese })      unknown option leese; did you mean lease?
 */
import { argumentError } from '../base/errors.js';
import { findProblem, type OptionRules, optionRules } from '../runtime/option-rules.js';
import { isRecord, mustBe, type Rule, SIGNAL, TIMEOUT, UNCHECKED } from '../runtime/value-rules.js';
import type { CallOptions } from './channel.js';

/** The options of every call, to be spread into `optionRules`. */
export const CALL_RULES = { signal: SIGNAL, timeoutMs: TIMEOUT } as const;
export const CALL_OPTIONS = optionRules<CallOptions>(CALL_RULES);

export function invalidArgument(message: string): TypeError {
  return argumentError('KVORUM_INVALID_ARGUMENT', message);
}

export function invalidOption(message: string): TypeError {
  return argumentError('KVORUM_INVALID_OPTION', message);
}

/** Returns `value`, or throws if it violates `rule`. */
export function checkArgument<Value>(value: Value, name: string, rule: Rule): Value {
  const problem = rule(value);
  if (problem !== undefined) throw invalidArgument(`${name} ${problem}`);
  return value;
}

/** Throws for an unknown option or an invalid value. An option that is undefined counts as absent. */
export function checkOptions(options: object | undefined, rules: OptionRules, noun = 'option'): void {
  if (options === undefined) return;
  if (!isRecord(options))
    throw invalidOption(`${noun}s ${mustBe('an object', options, suggestOption(options, rules))}`);
  const problem = findProblem(options, rules, noun);
  if (problem === undefined) return;
  // `put(key, value, lease)` and `get(key, signal)` pass an option in place of the options.
  const suggestion = suggestOption(options, rules);
  throw invalidOption(suggestion === '' ? problem : `${noun}s ${mustBe('a plain object', options, suggestion)}`);
}

/** Throws unless the argument `name` is an object whose properties follow `rules`. */
export function checkProperties(value: unknown, name: string, rules: OptionRules): void {
  if (!isRecord(value)) throw invalidArgument(`${name} ${mustBe('an object', value)}`);
  const problem = findProblem(value, rules, `${name} property`);
  if (problem !== undefined) throw invalidArgument(problem);
}

/** Runs `work`, and prefixes the message of a TypeError with the path of the invalid part, such as `success[0]`. */
export function within(path: string, work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    const isOption = 'code' in error && error.code === 'KVORUM_INVALID_OPTION';
    throw (isOption ? invalidOption : invalidArgument)(`${path}: ${error.message}`);
  }
}

/** Names the first option for which `value` would be valid, or returns an empty string. */
function suggestOption(value: unknown, rules: OptionRules): string {
  if (value === null) return '';
  const [name] = [...rules].find(([, rule]) => rule !== UNCHECKED && rule(value) === undefined) ?? [];
  if (name === undefined) return '';
  return `did you mean { ${name}: ${typeof value === 'number' || typeof value === 'boolean' ? value : '...'} }?`;
}
