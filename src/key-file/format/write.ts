/**
 * Writes key files. Each entry has its own lines, so that a changed key changes only those. The text has no control
 * character other than tabs and line feeds, and no white space at the end of a line.
 */

import { utf8Decode } from '../../base/bytes.js';
import { escapeCodePoint } from '../../base/escape.js';
import { encodeBase64 } from '../../base/json-bytes.js';
import type { KeyEntry } from './entries.js';
import { INVISIBLE, UNPRINTABLE } from './invisible.js';
import { BINARY_MARK } from './text.js';
import { estimateLexemeBytes, SCALAR_BYTES_MAX } from './yaml-memory.js';

/** The syntax of a key file. */
export type KeyFileFormat = 'yaml' | 'json';

/** The characters that a key or a value has only as escapes. An import warns about invisible characters in a key. */
const KEY_ESCAPES = new RegExp(`(?:${UNPRINTABLE.source}|${INVISIBLE.source})\\p{VS}*`, 'gu');
const VALUE_ESCAPES = new RegExp(UNPRINTABLE, 'gu');
/** Text that needs no quotes, unless NEEDS_QUOTES or OTHER_TYPE matches. */
const PLAIN_START = /^[\p{L}\p{N}/_$(]/u;
const NEEDS_QUOTES = /: | #|[:\s]$|[^\S ]/;
/** Text that other YAML parsers would read as a number, date, boolean or null, and write back differently. */
const OTHER_TYPE =
  /^(y|n|yes|no|on|off|true|false|null|0_*[box][\da-f_+-]+|\d[\d_:]*(\.[\d_]*)?(e[\d_+-]+)?|\d{4}-\d\d?-\d.*)$/i;
/** Values that other parsers write back unchanged. As keys they need quotes: in Python, `1` equals `true`. */
const CANONICAL = /^(true|false|0|-?[1-9]\d{0,14})$/;
/** Text that a literal block would not keep, or an editor would change. */
const UNFIT_FOR_BLOCK = /^\s|[^\S\n](\n|$)|\n\n$/;
/** YAML allows 1,024 characters before the colon of an implicit key, which libyaml counts in bytes. */
const IMPLICIT_KEY_BYTES_MAX = 1_000;
/** Longer text is written as base64 if its escapes would double its size. */
const ESCAPED_LENGTH_MAX = 1_024;

/** Returns the text of a key file with `entries`, in their order. */
export function formatKeyFile(entries: readonly KeyEntry[], format: KeyFileFormat): string {
  if (entries.length === 0) return '{}\n';
  if (format === 'yaml') return entries.map(formatYamlEntry).join('');
  return `{\n${entries.map(formatJsonEntry).join(',\n')}\n}\n`;
}

function formatJsonEntry({ key, value }: KeyEntry): string {
  return `  ${formatJsonString(key, KEY_ESCAPES)}: ${formatJsonString(value, VALUE_ESCAPES)}`;
}

function formatJsonString(bytes: Uint8Array, escaped: RegExp): string {
  const text = utf8Decode(bytes);
  const quoted = text === undefined || text.startsWith(BINARY_MARK) ? undefined : doubleQuote(text, escaped, 'json');
  return quoted ?? `"${BINARY_MARK}${encodeBase64(bytes)}"`;
}

function formatYamlEntry({ key, value }: KeyEntry): string {
  const name = formatYamlBytes(key, text => formatYamlLine(text, KEY_ESCAPES));
  const written = formatYamlBytes(value, formatYamlValue);
  const isLong = Buffer.byteLength(name) > IMPLICIT_KEY_BYTES_MAX;
  return isLong ? `? ${name}\n: ${written}\n` : `${name}: ${written}\n`;
}

/** Writes bytes as text if `format` can and an import has the memory to parse the result, and otherwise as base64. */
function formatYamlBytes(bytes: Uint8Array, format: (text: string) => string | undefined): string {
  const text = utf8Decode(bytes);
  const written = text === undefined ? undefined : format(text);
  const isUsable = written !== undefined && estimateLexemeBytes(written) <= SCALAR_BYTES_MAX;
  return isUsable ? written : BINARY_MARK + encodeBase64(bytes);
}

function formatYamlValue(text: string): string | undefined {
  if (CANONICAL.test(text)) return text;
  return fitsBlock(text) ? formatBlock(text) : formatYamlLine(text, VALUE_ESCAPES);
}

function formatYamlLine(text: string, escaped: RegExp): string | undefined {
  if (text.search(escaped) >= 0) return doubleQuote(text, escaped, 'yaml');
  const isPlain = PLAIN_START.test(text) && !NEEDS_QUOTES.test(text) && !OTHER_TYPE.test(text);
  return isPlain ? text : singleQuote(text);
}

/** Returns a line of printable text in YAML's single quotes. */
export function singleQuote(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

function fitsBlock(text: string): boolean {
  return text.includes('\n') && !UNFIT_FOR_BLOCK.test(text) && text.replace(/[\n\t]/g, '').search(UNPRINTABLE) < 0;
}

function formatBlock(text: string): string {
  const [header, body] = text.endsWith('\n') ? ['|', text.slice(0, -1)] : ['|-', text];
  return `${header}\n${body.replace(/^(?=.)/gm, '  ')}`;
}

/** Returns text in double quotes, or undefined if base64 is the better form. */
function doubleQuote(text: string, escaped: RegExp, format: KeyFileFormat): string | undefined {
  // JSON escapes each half of a surrogate pair. Other YAML parsers reject or misread that.
  const unit = format === 'json' ? /./gs : /./gsu;
  const quoted = JSON.stringify(text).replace(escaped, found => found.replace(unit, escapeCodePoint));
  return quoted.length > Math.max(ESCAPED_LENGTH_MAX, 2 * text.length) ? undefined : quoted;
}
