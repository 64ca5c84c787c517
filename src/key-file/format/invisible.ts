/**
 * The rules for characters that an editor does not show, as pasting and joining files leave them.
 *
 *     position                                                     unprintable (U+200B)   unusual space (U+00A0)
 *     in unquoted text: at either end, after a `:`, before a `#`   error                  error
 *     elsewhere in a key, or in the name of a field                error                  warning
 *     elsewhere in an unquoted value                               warning                stored
 *     at the start of a block                                      warning                warning
 *     elsewhere in a block, or in a quoted value                   stored                 stored
 *
 * Other blank characters, such as the Hangul filler U+3164, are stored, in a key or the name of a field with a warning.
 * Outside quotes, U+0085, U+2028, U+2029 and a byte order mark that does not start a line are errors.
 * A byte order mark at the start of a line is ignored, so that files can be joined with `cat`.
 *
 * An export of every release must pass without an error. Exports have unprintable characters only as escapes, and
 * unusual spaces only in quotes or blocks.
 */
import { escapeCodePoint } from '../../base/escape.js';
import type { KeyFileBuilder } from './entries.js';

/** Characters that have no width, that act on a terminal, or that YAML does not allow. */
export const UNPRINTABLE = /[\p{Cc}\p{Cf}\u2028\u2029\ufffe\uffff]/u;

/** Joiners, variation selectors and tags are part of the emoji or letter that they follow. */
const IN_GRAPHEME = /(?<=[^\0-\x7f\p{Z}])[\p{Join_Control}\u{e0020}-\u{e007f}\p{VS}]|\ufe0f\u20e3/u;
const BLANK = /[\p{Z}\p{Default_Ignorable_Code_Point}\u2800\ufffc]/u;

/** A character that looks like nothing or like a space, other than a space or a line feed. */
export const INVISIBLE = new RegExp(`(?![ \\n]|${IN_GRAPHEME.source})(?:${UNPRINTABLE.source}|${BLANK.source})`, 'u');

const NO_WIDTH = new RegExp(`(?![\\t\\n]|${IN_GRAPHEME.source})${UNPRINTABLE.source}`, 'u');
const SEPARATOR = `(?![ \\t\\n]|${IN_GRAPHEME.source})(?:${UNPRINTABLE.source}|\\p{Z})`;
const AT_START = new RegExp(`^${SEPARATOR}`, 'u');
/** The places in unquoted text at which a space, or no character, would have another meaning. */
const AT_SYNTAX = new RegExp(`${SEPARATOR}(?:(?<=(?:^ *[-?]?|:).)|(?=#|$))`, 'msu');
/** Other programs end a line at these characters, and an appended file begins with the last one. */
const LINE_BREAK = /[\u0085\u2028\u2029\ufeff]/;
const VISIBLE_ASCII = /^[ -~]*$/;

const NAMES: Readonly<Record<string, string>> = {
  '\t': 'tab',
  '\u00a0': 'no-break space',
  '\u00ad': 'soft hyphen',
  '\u200b': 'zero-width space',
  '\u2028': 'line separator',
  '\u202f': 'narrow no-break space',
  '\u3000': 'ideographic space',
  '\ufeff': 'byte order mark',
};

/** Returns the name of an invisible character for a message, such as `U+00A0 (no-break space)`. */
export function nameInvisible(character: string): string {
  const hex = (character.codePointAt(0) as number).toString(16).toUpperCase().padStart(4, '0');
  const name = NAMES[character] ?? (/\p{Cc}/u.test(character) ? 'control character' : 'invisible character');
  return `U+${hex} (${name})`;
}

/** Returns the cause and the remedy for an invisible character that is not allowed at its position. */
export function describeInvisible(character: string): string {
  const remedy = `delete it or type a space, or to keep it write ${escapeCodePoint(character)} in double quotes`;
  return `found ${nameInvisible(character)}; ${remedy}`;
}

/**
 * Checks a key or the name of a field, as the file has it: with its quotes and escapes. Fails for an unprintable
 * character, and warns about any other invisible one, which an earlier export may contain.
 */
export function checkKeyText(written: string, line: number, file: KeyFileBuilder): void {
  if (VISIBLE_ASCII.test(written)) return;
  const [rejected] = NO_WIDTH.exec(written) ?? [];
  if (rejected !== undefined) file.fail(line, describeInvisible(rejected));
  const [other] = INVISIBLE.exec(written) ?? [];
  if (other !== undefined) warnAboutCharacter('key', other, line, file);
}

/**
 * Warns about an unprintable character in an unquoted value, and about an invisible one that ends the indentation of a
 * block. Either may belong to the text, as a soft hyphen does.
 */
export function checkValueText(text: string, style: 'plain' | 'block', line: number, file: KeyFileBuilder): void {
  const [found] = (style === 'block' ? AT_START : NO_WIDTH).exec(text) ?? [];
  if (found !== undefined) warnAboutCharacter('value', found, line, file);
}

function warnAboutCharacter(part: 'key' | 'value', character: string, line: number, file: KeyFileBuilder): void {
  const remedy = `delete it, or confirm it by writing ${escapeCodePoint(character)} in double quotes`;
  file.warn(`invisible in ${part}`, `the ${part} at line ${line} contains ${nameInvisible(character)}; ${remedy}`);
}

/**
 * Finds an invisible character that would change the structure of a YAML text.
 *
 * @param lexeme - A token outside quotes.
 * @param isText - Whether the token is a comment or a block, in which only a line break has an effect.
 */
export function findMisplacedCharacter(lexeme: string, isText: boolean): RegExpExecArray | null {
  return LINE_BREAK.exec(lexeme) ?? (isText || VISIBLE_ASCII.test(lexeme) ? null : AT_SYNTAX.exec(lexeme));
}
