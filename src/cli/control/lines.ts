/**
 * The lines of `txn` and `watch -i`, which are split and unquoted as etcdctl does it. Keys and values are bytes, so
 * every string here has one character per byte (latin1).
 */
import { utf8Decode } from '../../base/bytes.js';
import { escapeBytes, unquote } from '../../base/escape.js';
import type { InputLimit } from '../../runtime/bounded-input.js';
import { readInputLine } from '../terminal/input.js';
import { ControlError, ExitCode } from './errors.js';

/** The characters that Go regards as white space. */
const SPACES =
  '\t\n\v\f\r \x85\xa0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u2028\u2029\u202f\u205f\u3000';
export const SPACE = `(?:${[...SPACES].map(character => Buffer.from(character).toString('latin1')).join('|')})`;
export const DOUBLE_QUOTED = String.raw`"[^"\\]*(?:\\[^][^"\\]*)*"`;

const WORDS_MAX = 10_000;

const SURROUNDING_SPACE = new RegExp(`^${SPACE}+|(?<!${SPACE})${SPACE}+$`, 'g');
/** A quote is special only at the start of a word, and only ASCII white space ends a word. */
const WORD = new RegExp(String.raw`${DOUBLE_QUOTED}|'[^']*'|[^'"\t\n\f\r ][^\t\n\f\r ]*`, 'g');

/** Returns the next line without the white space around it. Returns undefined if the input ends before a newline. */
export async function readLine(limit?: InputLimit): Promise<string | undefined> {
  const line = (await readInputLine(limit)).toString('latin1');
  return line.endsWith('\n') ? line.replace(SURROUNDING_SPACE, '') : undefined;
}

/** Splits a line into words. Go's escapes apply within double quotes, and none within single ones. Throws ControlError. */
export function splitWords(line: string): string[] {
  const words: string[] = [];
  for (const [word] of line.matchAll(WORD)) {
    if (words.push(/^["']/.test(word) ? unquoteWord(word) : word) <= WORDS_MAX) continue;
    throw new ControlError(ExitCode.InvalidInput, 'stdin: a line is limited to 10,000 words; put a value in quotes');
  }
  return words;
}

/** Removes the quotes of a word in double quotes, single quotes or backquotes. Throws ControlError. */
export function unquoteWord(word: string): string {
  if (!word.startsWith('"')) return word.slice(1, -1);
  const bytes = unquote(decodeWord(word));
  if (bytes !== undefined) return Buffer.from(bytes).toString('latin1');
  throw new ControlError(ExitCode.InvalidInput, `invalid syntax: ${toText(word)} has an escape that Go does not have`);
}

export function toBytes(word: string): Buffer {
  return Buffer.from(word, 'latin1');
}

/** Returns a word as text. Throws ControlError for bytes that are not UTF-8, which etcdctl replaces with U+FFFD. */
export function decodeWord(word: string): string {
  const text = utf8Decode(toBytes(word));
  if (text !== undefined) return text;
  const problem = `${escapeBytes(toBytes(word))} is not valid UTF-8`;
  throw new ControlError(
    ExitCode.InvalidInput,
    `${problem}; in double quotes, write a byte as an escape such as \\xff`,
  );
}

/** Converts a word or a line for a message. */
export function toText(word: string): string {
  return toBytes(word).toString();
}
