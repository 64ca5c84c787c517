/** Describes the text at a syntax error. It often is in another format, or came along with a pasted file. */
import { INVISIBLE, nameInvisible } from './invisible.js';

/** The part of a message that says what was found, and the remedy if that alone suggests one. */
interface Description {
  readonly found: string;
  readonly remedy?: string;
}

/** The remedy for a file of the wrong shape. */
export const MAPPING_REMEDY = 'write one `key: value` on each line, or {"key": "value"} in JSON';

const SHOWN_LENGTH = 20;
const INSPECTED_LENGTH = 200;
const FORMATS: readonly (Description & { readonly pattern: RegExp })[] = [
  { pattern: /^(```|~~~)/, found: 'a Markdown fence', remedy: 'remove both fence lines, and the text outside them' },
  { pattern: /^([<=>])\1{6}/, found: 'a merge conflict marker', remedy: 'resolve the conflict' },
  { pattern: /^<[?!a-z]/i, found: 'XML or HTML', remedy: 'if you downloaded the file, check its URL' },
  { pattern: /^\[[a-z][\w. -]*\]$/i, found: 'a list, or a section of INI or TOML', remedy: MAPPING_REMEDY },
  { pattern: /^(export )?[\w./-]+ ?=/, found: 'a line of the form key=value', remedy: MAPPING_REMEDY },
];

/** Describes the rest of the line from `offset`. */
export function describeText(text: string, offset: number): Description {
  const [rest = ''] = /^.[^\n]*/su.exec(text.slice(offset, offset + INSPECTED_LENGTH)) ?? [];
  const invisible = INVISIBLE.exec(rest);
  if (invisible?.index === 0 && invisible[0] !== '\t') {
    return { found: nameInvisible(invisible[0]), remedy: 'delete it or type a space' };
  }
  const isLineStart = /(^|\n) *$/.test(text.slice(Math.max(0, offset - INSPECTED_LENGTH), offset));
  const format = isLineStart ? FORMATS.find(({ pattern }) => pattern.test(rest)) : undefined;
  return format ?? { found: `'${[...rest].slice(0, SHOWN_LENGTH).join('')}'` };
}
