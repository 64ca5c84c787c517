/**
 * Help texts, 80 columns wide: usage, what it does, examples, then flags in groups.
 *
 *     usage: kvorum put KEY [VALUE] [flags]
 *
 *       kvorum put greeting hello
 *
 *     Flags:
 *       --lease ID          attach the key to a lease
 *
 * The flags are the very table that the verb reads, so none is forgotten.
 */

/** A flag as `parseArgs` takes it, and what its help says. */
export interface Flag {
  readonly type: 'string' | 'boolean';
  readonly short?: string;
  /** The flag may be repeated. */
  readonly multiple?: boolean;
  readonly default?: string | boolean;
  /** What stands behind it: `FILE`. */
  readonly placeholder?: string;
  /** Undefined: it is taken from scripts that have it, and changes nothing. */
  readonly help?: string;
}

export type FlagTable = Readonly<Record<string, Flag>>;

export interface HelpText {
  /** Behind `kvorum`, a line each. */
  readonly usage: readonly string[];
  readonly about: string;
  /** Whole commands. */
  readonly examples: readonly string[];
  readonly groups: Readonly<Record<string, FlagTable>>;
  /** Shown by --help-all only. */
  readonly rest?: Readonly<Record<string, FlagTable>>;
}

/** A flag, a command or an example, and what it is. */
export type Row = readonly [left: string, right: string];

const columns = 80;
const indent = 2;
/** Where the right column begins, at most: what is longer stands on a line of its own. */
const rightColumnMax = 30;

/** For every verb. */
export const helpFlags = {
  help: { type: 'boolean', short: 'h', help: 'this text' },
  'help-all': { type: 'boolean', help: 'every flag' },
} as const satisfies FlagTable;

/** What is to be printed for --help or --help-all; undefined: neither was asked for. */
export function askedHelp(values: { help?: unknown; 'help-all'?: unknown }, text: HelpText): string | undefined {
  if (values['help-all'] === true) return helpOf({ ...text, groups: { ...text.groups, ...text.rest } });
  return values.help === true ? helpOf(text) : undefined;
}

function helpOf({ usage, about, examples, groups }: HelpText): string {
  const flags = Object.entries(groups).map(([title, table]): readonly [string, Row[]] => [title, rowsOf(table)]);
  return [
    ...usage.map((line, at) => `${at === 0 ? 'usage:' : '      '} kvorum ${line}`),
    '',
    ...wrapped(about, columns),
    '',
    ...examples.map(example => `  ${example}`),
    ...sections(flags),
    '',
  ].join('\n');
}

/** Titles with their rows below them, all in the same two columns. */
export function sections(groups: readonly (readonly [title: string, rows: readonly Row[]])[]): string[] {
  const lengths = groups.flatMap(([, rows]) => rows.map(([left]) => left.length + 2 * indent));
  const at = Math.max(...lengths.filter(length => length <= rightColumnMax));
  return groups.flatMap(([title, rows]) => ['', `${title}:`, ...rows.flatMap(row => linesOf(row, at))]);
}

function linesOf([left, right]: Row, at: number): string[] {
  const start = `${' '.repeat(indent)}${left}`;
  const lines = wrapped(right, columns - at).map(line => `${' '.repeat(at)}${line}`);
  if (start.length > at - indent) return [start, ...lines];
  return [`${start.padEnd(at)}${lines[0]?.trimStart() ?? ''}`.trimEnd(), ...lines.slice(1)];
}

function rowsOf(table: FlagTable): Row[] {
  return Object.entries(table).flatMap(([name, { short, placeholder = '', help }]) => {
    const left = `${short === undefined ? '' : `-${short}, `}--${name} ${placeholder}`.trimEnd();
    return help === undefined ? [] : [[left, help] as const];
  });
}

/** Lines of so many columns at most, broken between words. */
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
