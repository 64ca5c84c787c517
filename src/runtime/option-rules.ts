/** Validates an object of options. Each caller throws its own class of error for the problem that is found. */
import { didYouMean } from '../base/nearest.js';
import type { Rule } from './value-rules.js';

/** The properties that an object may have, each with the rule for its value. */
export type OptionRules = ReadonlyMap<string, Rule>;

/** Returns the rules for `Options`. The compiler ensures that every property has one. */
export function optionRules<Options>(rules: { readonly [Name in keyof Required<Options>]: Rule }): OptionRules {
  return new Map(Object.entries<Rule>(rules));
}

/**
 * Describes the first property that is unknown or violates its rule, or returns undefined. A property that is undefined
 * counts as absent. `noun` is the word for a property, and `prefix` precedes its name.
 */
export function findProblem(object: object, rules: OptionRules, noun = 'option', prefix = ''): string | undefined {
  for (const name in object) {
    const value = (object as Readonly<Record<string, unknown>>)[name];
    if (value === undefined) continue;
    const rule = rules.get(name);
    if (rule === undefined) {
      const names = [...rules.keys()];
      return `unknown ${noun} ${prefix}${name}${didYouMean(name, names) || `; expected one of ${names.join(', ')}`}`;
    }
    const problem = rule(value);
    if (problem !== undefined) return `${prefix}${name} ${problem}`;
  }
  return undefined;
}
