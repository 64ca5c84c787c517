/** The form of a declaration in schema.ts. */
import type { Rule } from '../../runtime/value-rules.js';

/** How a flag's text is parsed. `duration` has Go's syntax and yields milliseconds; `list` is comma-separated. */
export type ValueKind = 'text' | 'number' | 'duration' | 'boolean' | 'list';

export interface OptionSpec<Value = unknown> {
  readonly kind: ValueKind;
  /** The rule for the option's JavaScript type, if that does not follow from `kind`. */
  readonly rule?: Rule;
  /** One line for `--help` and the reference page, without the default. */
  readonly help: string;

  /** The flag, without dashes. It also determines the environment variable. */
  readonly flag?: string;
  /** The name of the flag's value in `--help`, if it does not follow from `kind`. */
  readonly placeholder?: string;
  /** The flag has no environment variable. */
  readonly noVariable?: true;
  /** The flag appears in `--help`, not only in `--help-all`. */
  readonly common?: true;
  /** The name in `--feature-gates` that sets the option. */
  readonly gate?: string;

  readonly default?: Value;
  /** The default of the commands, if it differs from the library's. */
  readonly commandDefault?: Value;
  /** Describes a default that is not a constant, or replaces a constant that would explain nothing. */
  readonly defaultText?: string;
  /** As in etcd, 0 selects the default, although it is below `min`. */
  readonly zeroMeansDefault?: true;
  /** `member`: the value is passed to the members, in the field of `MemberSettings` that has the same name. */
  readonly scope?: 'member';

  /** The inclusive lower bound. A number is only validated if it has one, and must then be an integer. */
  readonly min?: number;
  readonly max?: number;
  /** The number need not be an integer. */
  readonly fractional?: true;
  readonly choices?: readonly Value[];
  /** Formats the error for an invalid value, if it must be etcd's text. */
  readonly etcdError?: (name: string, value: unknown) => string;
}

/** The kinds that fit a TypeScript type. Any other type must have a `rule`. */
type KindFor<Value> = [Value] extends [number]
  ? { readonly kind: 'number' | 'duration' }
  : [Value] extends [boolean]
    ? { readonly kind: 'boolean' }
    : [Value] extends [string]
      ? { readonly kind: 'text' }
      : [Value] extends [readonly string[]]
        ? { readonly kind: 'list' }
        : { readonly rule: Rule };

/** One declaration for each property of `Options`. A missing, extra or mistyped one is a compile error. */
export type Schema<Options> = {
  readonly [Name in keyof Options]-?: OptionSpec<Required<Options>[Name]> & KindFor<Required<Options>[Name]>;
};
