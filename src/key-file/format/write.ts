/**
 * Writes key files. Each entry has its own lines, so that a changed key changes only those. The text has no control
 * character other than tabs and line feeds, and no white space at the end of a line.
 */
import { utf8Decode } from '../../base/bytes.js';
import { encodeBase64 } from '../../base/json-bytes.js';
import type { KeyEntry } from './entries.js';
import { BINARY_MARK } from './text.js';

/** The syntax of a key file. */
export type KeyFileFormat = 'yaml' | 'json';

/** Characters that are invisible, that act on a terminal, or that YAML does not allow. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\u2028\u2029\ufffe\uffff]/gu;
/** Text that needs no quotes, unless NEEDS_QUOTES or OTHER_TYPE matches. */
const PLAIN_START = /^[\p{L}\p{N}/_$(]/u;
const NEEDS_QUOTES = /: | #|[:\s]$|[^\S ]/;
/** Text that other YAML parsers would read as a number, date, boolean or null, and write back differently. */
const OTHER_TYPE =
  /^(y|n|yes|no|on|off|true|false|null|0[xo][\da-f_]+|\d[\d_:]*(\.[\d_]*)?(e[+-]?\d+)?|\d{4}-\d\d?-\d.*)$/i;
const CANONICAL = /^(true|false|0|-?[1-9]\d{0,14})$/;
/** Text that a literal block would not keep, or an editor would change. */
const UNFIT_FOR_BLOCK = /^\s|[^\S\n](\n|$)|\n\n$/;
/** YAML allows 1,024 characters before the colon of an implicit key. */
const IMPLICIT_KEY_LENGTH_MAX = 1_000;
/** Longer text is written as base64 if its escapes would double its size. */
const ESCAPED_LENGTH_MAX = 1_024;

/** Returns the text of a key file with `entries`, in their order. */
export function formatKeyFile(entries: readonly KeyEntry[], format: KeyFileFormat): string {
  if (entries.length === 0) return '{}\n';
  if (format === 'yaml') return entries.map(formatYamlEntry).join('');
  return `{\n${entries.map(({ key, value }) => `  ${formatJsonString(key)}: ${formatJsonString(value)}`).join(',\n')}\n}\n`;
}

function formatJsonString(bytes: Uint8Array): string {
  const text = utf8Decode(bytes);
  const quoted = text === undefined || text.startsWith(BINARY_MARK) ? undefined : doubleQuote(text);
  return quoted ?? `"${BINARY_MARK}${encodeBase64(bytes)}"`;
}

function formatYamlEntry({ key, value }: KeyEntry): string {
  const name = formatYamlScalar(key, utf8Decode(key));
  const text = utf8Decode(value);
  const written = text !== undefined && fitsBlock(text) ? formatBlock(text) : formatYamlScalar(value, text);
  return name.length > IMPLICIT_KEY_LENGTH_MAX ? `? ${name}\n: ${written}\n` : `${name}: ${written}\n`;
}

function formatYamlScalar(bytes: Uint8Array, text: string | undefined): string {
  if (text === undefined || text.search(UNPRINTABLE) >= 0) {
    return (text && doubleQuote(text)) ?? BINARY_MARK + encodeBase64(bytes);
  }
  const isPlain =
    CANONICAL.test(text) || (PLAIN_START.test(text) && !NEEDS_QUOTES.test(text) && !OTHER_TYPE.test(text));
  return isPlain ? text : `'${text.replaceAll("'", "''")}'`;
}

function fitsBlock(text: string): boolean {
  return text.includes('\n') && !UNFIT_FOR_BLOCK.test(text) && text.replace(/[\n\t]/g, '').search(UNPRINTABLE) < 0;
}

function formatBlock(text: string): string {
  const [header, body] = text.endsWith('\n') ? ['|', text.slice(0, -1)] : ['|-', text];
  return `${header}\n${body.replace(/^(?=.)/gm, '  ')}`;
}

/** Returns a string that is valid in both JSON and YAML, or undefined if base64 is the better form. */
function doubleQuote(text: string): string | undefined {
  const escapeUnit = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const quoted = JSON.stringify(text).replace(UNPRINTABLE, character => character.replace(/./gs, escapeUnit));
  return quoted.length > Math.max(ESCAPED_LENGTH_MAX, 2 * text.length) ? undefined : quoted;
}
