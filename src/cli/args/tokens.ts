/**
 * Splits a command line into flags and words, as Go's flag libraries do. This module is pure.
 *
 *     --name=value   --name value   -n value   -nvalue   -n=value   -abc (three booleans)   -- (only words follow)
 *
 * A boolean takes its value only after `=`.
 */
import type { Flag, FlagTable } from './flag.js';

/** The differences between the programs that the commands imitate. */
export interface Dialect {
  /** As in Go's flag package, `-name` means `--name`, and short flags cannot be combined. */
  readonly hasSingleDashNames?: true;
  /** `--out --up` is an error, and does not name a directory. `--out=--up` still does. */
  readonly rejectsFlagAsValue?: true;
  /** `written` is the flag with its dashes. */
  unknownFlag(written: string, flags: FlagTable): Error;
  missingValue(name: string, flag: Flag): Error;
  /** `source` is `--name` or a variable. */
  invalidValue(source: string, flag: Flag, text: string): Error;
}

type Token =
  | { readonly type: 'flag'; readonly name: string; readonly flag: Flag; readonly text: string }
  | { readonly type: 'word' | 'dashes'; readonly text: string; readonly at: number };

/** Yields the tokens in order, so that the first error in the line is the one that is thrown. */
export function* tokenize(args: readonly string[], flags: FlagTable, dialect: Dialect): Generator<Token> {
  const findShort = (short: string) => Object.keys(flags).find(name => flags[name]?.short === short);
  let at = 0;
  const toFlag = (name: string, inlineText: string | undefined): Token => {
    const flag = flags[name] as Flag;
    if (inlineText !== undefined || flag.kind === 'boolean')
      return { type: 'flag', name, flag, text: inlineText ?? 'true' };
    const text = args[++at];
    if (text === undefined || (dialect.rejectsFlagAsValue && /^--./.test(text))) throw dialect.missingValue(name, flag);
    return { type: 'flag', name, flag, text };
  };
  for (let hasEnded = false; at < args.length; at++) {
    const argument = args[at] as string;
    if (hasEnded || argument === '-' || !argument.startsWith('-')) {
      yield { type: 'word', text: argument, at };
    } else if (argument === '--') {
      hasEnded = true;
      yield { type: 'dashes', text: argument, at };
    } else if (argument.startsWith('--') || dialect.hasSingleDashNames) {
      const [, dashes, given = '', inlineText] = /^(--?)(.[^=]*)(?:=(.*))?$/s.exec(argument) as RegExpExecArray;
      const name = Object.hasOwn(flags, given) ? given : dialect.hasSingleDashNames && findShort(given);
      if (name === undefined) throw dialect.unknownFlag(dashes + given, flags);
      yield toFlag(name, inlineText);
    } else {
      for (let rest = argument.slice(1); rest !== ''; ) {
        const [short = ''] = rest;
        const name = findShort(short);
        if (name === undefined) throw dialect.unknownFlag(`-${short}`, flags);
        rest = rest.slice(short.length);
        const hasValue = /^=./s.test(rest) || (rest !== '' && flags[name]?.kind !== 'boolean');
        yield toFlag(name, hasValue ? rest.replace(/^=(?=.)/s, '') : undefined);
        if (hasValue) break;
      }
    }
  }
}
