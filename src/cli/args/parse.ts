/**
 * The flag parser of every command.
 *
 *     arguments, variables --> the text of each flag that is set --toValues--> typed values, with defaults
 *
 * {@link parseArguments} returns both. `kvorum-etcd` collects the texts itself, also from a configuration file.
 */
import { didYouMean } from '../../base/nearest.js';
import { invalidOption } from '../../base/start-error.js';
import { type Flag, type FlagTable, type FlagValues, placeholderOf } from './flag.js';
import { type Dialect, tokenize } from './tokens.js';
import { describeValues, parseValue } from './values.js';

/** The unparsed values of the flags that are set, by name. */
export type FlagTexts = Map<string, string>;

interface ParseOptions {
  readonly dialect?: Dialect;
  readonly environment?: NodeJS.ProcessEnv;
  /** Whether the arguments after `--` are a command to run, and not words. */
  readonly runsCommand?: boolean;
}

interface Arguments<Table extends FlagTable> {
  readonly values: FlagValues<Table>;
  readonly texts: FlagTexts;
  /** The arguments that are not flags. */
  readonly words: string[];
  /** The arguments after `--`, with `runsCommand`. */
  readonly command: string[];
}

/** Joins the values of a repeatable flag. No argument can contain it. */
const VALUE_SEPARATOR = '\0';

/** With one of these, a command only prints a text, which an invalid variable must not prevent. */
const INFORMATIONAL_FLAGS = ['help', 'help-all', 'version'];

/** The syntax and the errors of the commands that imitate no other program. */
export const KVORUM_DIALECT: Dialect = {
  rejectsFlagAsValue: true,
  unknownFlag: (written, flags) => invalidOption(`unknown flag ${written}${suggestFlag(written, flags)}`),
  missingValue: (name, flag) => invalidOption(`--${name} needs a value: --${name} ${placeholderOf(flag)}`),
  invalidValue: (source, flag, text) =>
    invalidOption(`${source} must be ${describeValues(flag)}, got ${text || 'no value'}`),
};

/** Parses the arguments and the variables of a command. Throws the dialect's errors, by default StartError. */
export function parseArguments<Table extends FlagTable>(
  args: readonly string[],
  flags: Table,
  { dialect = KVORUM_DIALECT, environment = process.env, runsCommand = false }: ParseOptions = {},
): Arguments<Table> {
  const texts: FlagTexts = new Map();
  const words: string[] = [];
  let command: string[] = [];
  for (const token of tokenize(args, flags, dialect)) {
    if (token.type === 'flag') {
      const { name, flag, text } = token;
      if (text !== flag.keyword) requireValue(`--${name}`, flag, text, dialect);
      texts.set(name, flag.isRepeatable && texts.has(name) ? texts.get(name) + VALUE_SEPARATOR + text : text);
    } else if (token.type === 'word') {
      words.push(token.text);
    } else if (runsCommand) {
      command = args.slice(token.at + 1);
      break;
    }
  }
  if (!INFORMATIONAL_FLAGS.some(name => texts.has(name))) addVariables(texts, flags, environment, dialect);
  return { values: toValues(flags, texts), texts, words, command };
}

/** Converts the texts of the flags in `flags`, and applies their defaults. Throws StartError. */
export function toValues<Table extends FlagTable>(flags: Table, texts: FlagTexts): FlagValues<Table> {
  const entries = Object.entries(flags).map(([name, flag]) => {
    const text = texts.get(name);
    const parse = (each: string) => (each === flag.keyword ? each : requireValue(`--${name}`, flag, each));
    if (flag.isRepeatable) return [name, text?.split(VALUE_SEPARATOR).map(parse) ?? []];
    if (text !== undefined) return [name, parse(text)];
    return [name, flag.default ?? (flag.kind === 'boolean' ? false : undefined)];
  });
  return Object.fromEntries(entries);
}

/** Returns the value of one flag or variable. Throws the dialect's error if `text` is invalid. */
export function requireValue<F extends Flag>(source: string, flag: F, text: string, dialect = KVORUM_DIALECT) {
  const value = parseValue<F['kind']>(flag, text);
  if (value === undefined) throw dialect.invalidValue(source, flag, text);
  return value;
}

/**
 * Throws StartError for an argument or a variable that may not be UTF-8. Node.js has replaced such bytes with U+FFFD,
 * possibly already in `npx`, so that character cannot be told from them. The text may be a password, and is not shown.
 */
export function checkEncoding(source: string, text: string): void {
  if (!text.includes('\ufffd')) return;
  throw invalidOption(
    `${source} is not valid UTF-8, or contains U+FFFD; pass a binary value to put on standard input, and a binary ` +
      'key to txn with an escape such as "\\xff"',
  );
}

/** Returns an environment variable. As in etcd, an empty one counts as unset; Compose files often have them. */
export function readVariable(environment: NodeJS.ProcessEnv, variable: string): string | undefined {
  checkEncoding(variable, environment[variable] ?? '');
  return environment[variable] || undefined;
}

/** Returns `given` if it is one of the subcommands `names`. Otherwise throws StartError with a suggestion. */
export function oneOf<Name extends string>(command: string, names: readonly Name[], given: string | undefined): Name {
  const found = names.find(name => name === given);
  if (found !== undefined) return found;
  const all = `there are ${names.join(', ')}; see kvorum ${command} --help`;
  if (given === undefined) throw invalidOption(`${command} what? ${all}`);
  throw invalidOption(`unknown command ${command} ${given}${didYouMean(given, names) || `; ${all}`}`);
}

/** Returns a hint such as `; did you mean --out?`, or an empty string. */
export function suggestFlag(written: string, flags: FlagTable): string {
  const names = Object.keys(flags).map(name => `--${name}`);
  return written.startsWith('--') ? didYouMean(written, names) : '';
}

function addVariables(texts: FlagTexts, flags: FlagTable, environment: NodeJS.ProcessEnv, dialect: Dialect): void {
  for (const [name, flag] of Object.entries(flags)) {
    const { variable, conflictsWithVariable } = flag;
    const text = variable === undefined ? undefined : readVariable(environment, variable);
    if (variable === undefined || text === undefined) continue;
    if (!texts.has(name)) {
      requireValue(variable, flag, text, dialect);
      texts.set(name, text);
    } else if (conflictsWithVariable) {
      throw invalidOption(
        `conflicting environment variable is shadowed by corresponding command-line flag: unset ${variable} or drop --${name}`,
      );
    }
  }
}
