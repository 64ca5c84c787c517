/** The declaration of a flag, from which its parsing, its type and its help derive. */
import { formatDuration } from '../../base/duration.js';

/** The value of each kind of flag. */
export interface ValueByKind {
  text: string;
  /** Comma-separated items. */
  list: string[];
  boolean: boolean;
  integer: number;
  int64: bigint;
  /** An integer that may also have an exponent, as in `1e5`. */
  count: number;
  number: number;
  /** A number that may end with `%`. */
  percent: number;
  /** In milliseconds. */
  duration: number;
}

export type FlagKind = keyof ValueByKind;

export interface Flag {
  readonly kind: FlagKind;
  readonly short?: string;
  /** The flag may be repeated, and its value is an array. Of any other flag, the last occurrence counts. */
  readonly isRepeatable?: true;
  readonly default?: string | number | boolean;
  /** The inclusive bounds of a number or a duration. */
  readonly min?: number;
  readonly max?: number;
  readonly choices?: readonly string[];
  /** A word that the flag accepts in place of a number, and that is then its value. */
  readonly keyword?: string;
  /** The environment variable that applies if the flag is absent. */
  readonly variable?: string;
  /** As in etcd, it is an error to set both the flag and its variable. */
  readonly conflictsWithVariable?: true;

  /** The description, without the default. A flag without one is hidden: it is accepted for compatibility. */
  readonly help?: string;
  /** The name of the value in the help, if it does not follow from `kind`. */
  readonly placeholder?: string;
  /** Describes a default that the parser does not apply, because it depends on other things. */
  readonly defaultText?: string;
}

/** Flags by name, without dashes. */
export type FlagTable = Readonly<Record<string, Flag>>;

type ValueOf<F extends Flag> =
  | (F extends { choices: readonly (infer Choice)[] } ? Choice : ValueByKind[F['kind']])
  | (F extends { keyword: infer Keyword } ? Keyword : never);

/** A boolean, a repeatable flag and a flag with a default always have a value. */
type Parsed<F extends Flag, Value = ValueOf<F>> = F extends { isRepeatable: true }
  ? readonly Value[]
  : F extends { default: unknown } | { kind: 'boolean' }
    ? Value
    : Value | undefined;

/** The parsed flags of a table. */
export type FlagValues<Table extends FlagTable> = { readonly [Name in keyof Table]: Parsed<Table[Name]> };

/** Like {@link FlagValues}, for a function that may be given only some of them. */
export type SomeFlagValues<Table extends FlagTable> = {
  readonly [Name in keyof Table]?: FlagValues<Table>[Name] | undefined;
};

const PLACEHOLDERS: Readonly<Record<FlagKind, string>> = {
  text: 'FILE',
  list: 'LIST',
  boolean: '',
  integer: 'N',
  int64: 'N',
  count: 'N',
  percent: 'PERCENT',
  number: 'N',
  duration: 'TIME',
};

export function placeholderOf({ kind, placeholder }: Flag): string {
  return placeholder ?? PLACEHOLDERS[kind];
}

/** Returns the help text of a flag, followed by its default unless that is empty or false. */
export function describeFlag({ kind, help = '', default: value = '', defaultText }: Flag): string {
  const text = defaultText ?? (kind === 'duration' && value !== '' ? formatDuration(value as number) : String(value));
  return text === '' || text === 'false' ? help : `${help} (default ${text})`;
}

/** Returns the environment variable that etcd or etcdctl has for a flag: `data-dir` has ETCD_DATA_DIR. */
export function variableOf(name: string, prefix: 'ETCD' | 'ETCDCTL' = 'ETCD'): string {
  return `${prefix}_${name.toUpperCase().replaceAll('-', '_')}`;
}
