/**
 * Formats help texts for 80 columns: usage, description, examples, then groups of flags.
 *
 *     usage: kvorum put KEY [VALUE] [flags]
 *
 *       kvorum put greeting hello
 *
 *     Flags:
 *       --lease ID          attach the key to a lease
 *
 * The help is generated from the table that the command parses, so it cannot miss a flag.
 */
import type { Printer } from '../terminal/printer.js';
import { describeFlag, type FlagTable, placeholderOf } from './flag.js';

export interface HelpText {
  /** The usage lines, without the leading `kvorum`. */
  readonly usage: readonly string[];
  readonly about: string;
  /** Complete command lines. */
  readonly examples: readonly string[];
  /** The positional arguments, which precede the flags. */
  readonly arguments?: readonly Row[];
  readonly groups: Readonly<Record<string, FlagTable>>;
  /** Shown by --help-all only. */
  readonly rest?: Readonly<Record<string, FlagTable>>;
  /** Titled lists that follow the flags, such as those of subcommands. */
  readonly lists?: Readonly<Record<string, readonly Row[]>>;
}

/** A flag, command or example, and its description. */
export type Row = readonly [left: string, right: string];

const COLUMNS = 80;
const INDENT = 2;
/** Maximum offset of the right column. A longer left cell gets a separate line. */
const MAX_RIGHT_COLUMN = 30;

/** The help flags that every command accepts. */
export const helpFlags = {
  help: { kind: 'boolean', short: 'h', help: 'show this help' },
  'help-all': { kind: 'boolean', help: 'show all flags' },
} as const satisfies FlagTable;

/** Prints the text for --help or --help-all. Returns false if neither flag is set. */
export function printHelp(values: { help?: unknown; 'help-all'?: unknown }, text: HelpText, print: Printer): boolean {
  if (values['help-all'] === true) print.out(formatHelp({ ...text, groups: { ...text.groups, ...text.rest } }));
  else if (values.help === true) print.out(formatHelp(text));
  else return false;
  return true;
}

function formatHelp({ usage, about, examples, arguments: words, groups, lists = {} }: HelpText): string {
  const flags = Object.entries(groups).map(([title, table]): readonly [string, Row[]] => [title, toRows(table)]);
  return [
    ...usage.map((line, at) => `${at === 0 ? 'usage:' : '      '} kvorum ${line}`),
    '',
    ...wrapped(about, COLUMNS),
    ...(examples.length === 0 ? [] : ['', ...examples.map(example => `  ${example}`)]),
    ...sections(words === undefined ? flags : [['Arguments', words], ...flags]),
    ...sections(Object.entries(lists)),
    '',
  ].join('\n');
}

/** Formats titled groups of rows, aligned in the same two columns. */
export function sections(groups: readonly (readonly [title: string, rows: readonly Row[]])[]): string[] {
  const lengths = groups.flatMap(([, rows]) => rows.map(([left]) => left.length + 2 * INDENT));
  const at = Math.max(...lengths.filter(length => length <= MAX_RIGHT_COLUMN));
  return groups.flatMap(([title, rows]) => ['', `${title}:`, ...rows.flatMap(row => formatRow(row, at))]);
}

function formatRow([left, right]: Row, at: number): string[] {
  const start = `${' '.repeat(INDENT)}${left}`;
  const lines = wrapped(right, COLUMNS - at).map(line => `${' '.repeat(at)}${line}`);
  if (start.length > at - INDENT) return [start, ...lines];
  return [`${start.padEnd(at)}${lines[0]?.trimStart() ?? ''}`.trimEnd(), ...lines.slice(1)];
}

/** Returns a row for each flag that is not hidden. */
export function toRows(table: FlagTable): Row[] {
  return Object.entries(table).flatMap(([name, flag]) => {
    const left = `${flag.short === undefined ? '' : `-${flag.short}, `}--${name} ${placeholderOf(flag)}`.trimEnd();
    return flag.help === undefined ? [] : [[left, describeFlag(flag)] as const];
  });
}

/** Wraps `text` between words into lines of at most `width` columns. */
export function wrapped(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = '';
    }
    line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, line];
}
