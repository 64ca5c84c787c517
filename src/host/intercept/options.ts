/** Validates the options of rules and traces. Pure. Every check throws StartError. */
import { escapeLine } from '../../base/escape.js';
import { didYouMean } from '../../base/nearest.js';
import { invalidOption } from '../../base/start-error.js';
import { TIMER_MS_MAX } from '../../runtime/clock.js';
import { type OptionRules, optionRules } from '../../runtime/option-rules.js';
import { anyOf, BOOLEAN, BYTES, NUMBER, OBJECT, STRING, STRINGS } from '../../runtime/value-rules.js';
import { checkOptionsArgument } from '../arguments.js';
import { ERROR_BITS, ERRORS_AFTER, KEY_METHODS, METHOD_ERRORS, SERVER_STREAMS } from './failures.js';
import type {
  InjectedError,
  RequestMatcher,
  RequestMethod,
  ResolvedRuleOptions,
  RuleOptions,
  TraceOptions,
} from './types.js';

/** The values of `method`. */
export const REQUEST_METHODS = Object.keys(METHOD_ERRORS) as readonly RequestMethod[];
/** The values of `error`. */
export const INJECTED_ERRORS = Object.keys(ERROR_BITS) as readonly InjectedError[];

const MATCHER_RULES = {
  method: anyOf('a method or an array of methods', STRING, STRINGS),
  key: BYTES,
  prefix: BYTES,
  proxy: anyOf('a proxy or its name', STRING, OBJECT),
} as const;

const RULE_OPTIONS = optionRules<RuleOptions>({
  ...MATCHER_RULES,
  skip: NUMBER,
  times: NUMBER,
  error: STRING,
  delayMs: NUMBER,
  hold: BOOLEAN,
  when: STRING,
});

const TRACE_OPTIONS = optionRules<TraceOptions>({
  ...MATCHER_RULES,
  watchEvents: BOOLEAN,
  keepAlives: BOOLEAN,
  failuresOnly: BOOLEAN,
  limit: NUMBER,
});

/** Returns the options of a rule with their defaults. Rejects a rule that could never fire. */
export function resolveRuleOptions(options: RuleOptions): ResolvedRuleOptions {
  const methods = checkMatcher("inject({ method: 'Put', error: 'timeout' })", options, RULE_OPTIONS);
  const { skip = 0, times = 1, when = 'before', error, delayMs, hold = false } = options;
  checkInteger('skip', skip, 0);
  if (times !== Number.POSITIVE_INFINITY) checkInteger('times', times, 1, ', or Infinity');
  checkChoice('when', when, ['before', 'after']);
  if (delayMs !== undefined && !(delayMs >= 0 && delayMs <= TIMER_MS_MAX)) {
    throw invalidOption(`delayMs must be from 0 to ${TIMER_MS_MAX}, not ${delayMs}; for no limit, use hold: true`);
  }
  if (error === undefined && delayMs === undefined && !hold) {
    throw invalidOption('the rule has no effect; set error, delayMs or hold');
  }
  if (hold && delayMs !== undefined) throw invalidOption('a rule cannot have both hold and delayMs; remove one');
  const stream = when === 'after' ? methods.find(method => SERVER_STREAMS.has(method)) : undefined;
  if (stream !== undefined) throw invalidOption(`${stream} has no single response to act on; use when: 'before'`);
  if (error !== undefined) checkError(error, when, methods);
  const { proxy, ...rest } = options;
  const name = proxyName(proxy);
  return Object.freeze({ ...rest, ...(name !== undefined && { proxy: name }), skip, times, when });
}

export function checkTraceOptions(options: TraceOptions): void {
  checkMatcher("trace({ prefix: 'jobs/' })", options, TRACE_OPTIONS);
  if (options.limit !== undefined) checkInteger('limit', options.limit, 1);
}

export function proxyName(proxy: RequestMatcher['proxy']): string | undefined {
  return typeof proxy === 'object' ? proxy.name : proxy;
}

/** Checks the types of all options and the values of the matchers. Returns the methods that are named. */
function checkMatcher(example: string, options: RequestMatcher, rules: OptionRules): readonly RequestMethod[] {
  checkOptionsArgument(example, options, rules);
  const { method, key, prefix, proxy } = options;
  if (key?.length === 0) throw invalidOption("key cannot be empty; for every key, use prefix: ''");
  if (key !== undefined && prefix !== undefined) throw invalidOption('key and prefix cannot be combined; remove one');
  if (typeof proxy === 'object' && typeof proxy.name !== 'string') {
    throw invalidOption('proxy must be a result of cluster.proxy() or its name, not another object');
  }
  const methods = [method ?? []].flat();
  if (method !== undefined && methods.length === 0) {
    throw invalidOption('method cannot be an empty list; for every method, leave it out');
  }
  for (const each of methods) {
    checkChoice('method', each, REQUEST_METHODS);
    if ((key ?? prefix) === undefined || KEY_METHODS.has(each)) continue;
    throw invalidOption(`${each} requests have no keys; remove ${key === undefined ? 'prefix' : 'key'}`);
  }
  return methods;
}

function checkError(error: InjectedError, when: 'before' | 'after', methods: readonly RequestMethod[]): void {
  checkChoice('error', error, INJECTED_ERRORS);
  for (const method of methods) {
    const possible = INJECTED_ERRORS.filter(each => (METHOD_ERRORS[method] & ERROR_BITS[each]) !== 0);
    if (possible.includes(error)) continue;
    throw invalidOption(`etcd never fails ${method} with ${error}; use one of ${possible.join(', ')}`);
  }
  if (when === 'after' && !ERRORS_AFTER.includes(error)) {
    const remedy = `use when: 'before', or one of ${ERRORS_AFTER.join(', ')}`;
    throw invalidOption(`etcd never fails a request with ${error} after executing it; ${remedy}`);
  }
}

function checkChoice(name: string, value: string, choices: readonly string[]): void {
  if (choices.includes(value)) return;
  const hint = didYouMean(value, choices) || `; use one of ${choices.join(', ')}`;
  throw invalidOption(`unknown value '${escapeLine(value)}' of ${name}${hint}`);
}

function checkInteger(name: string, value: number, min: number, alternative = ''): void {
  if (Number.isSafeInteger(value) && value >= min) return;
  throw invalidOption(`${name} must be an integer of ${min} or more${alternative}, not ${value}`);
}
