/** Escapes users' text and bytes for display, in the notation of Go's quoted strings, which etcdctl uses. */
import { bytesToHex, utf8Decode, utf8Encode, utf8EncodeInto } from './bytes.js';

const ESCAPES = new Map([
  ['\x07', '\\a'],
  ['\b', '\\b'],
  ['\f', '\\f'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
  ['\v', '\\v'],
  ['\\', '\\\\'],
  ['"', '\\"'],
]);
const UNESCAPES = new Map([...ESCAPES].map(([character, written]) => [written, character]));
const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;
const QUOTED_KEY_BYTES_MAX = 100;

/** Quotes `bytes` like Go's `%q`. Unprintable characters are escaped, and invalid UTF-8 is escaped byte by byte. */
export function quote(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; ) {
    const length = characterLength(bytes, at);
    const character = length === 0 ? undefined : utf8Decode(bytes, at, at + length);
    if (character === undefined) text += `\\x${bytesToHex(bytes.subarray(at, at + 1))}`;
    else text += ESCAPES.get(character) ?? (PRINTABLE.test(character) ? character : escapeCharacter(character));
    at += character === undefined ? 1 : length;
  }
  return `"${text}"`;
}

/** Quotes a key for a message, and shortens a long one. */
export function quoteKey(key: Uint8Array): string {
  return quote(key.subarray(0, QUOTED_KEY_BYTES_MAX)) + (key.length > QUOTED_KEY_BYTES_MAX ? '...' : '');
}

/** Returns the length of the UTF-8 sequence at `at` from its first byte, or 0 if it is invalid or truncated. */
function characterLength(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  if (first < 0x80) return 1;
  const length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc2 ? 2 : 0;
  return at + length <= bytes.length ? length : 0;
}

function escapeCharacter(character: string): string {
  const code = character.codePointAt(0) as number;
  return code < 0x80 ? `\\x${code.toString(16).padStart(2, '0')}` : escapeCodePoint(character);
}

/** Returns a character as `\u` with four digits, or beyond U+FFFF as `\U` with eight, which JSON lacks. */
export function escapeCodePoint(character: string): string {
  const code = character.codePointAt(0) as number;
  return code < 0x1_0000 ? `\\u${code.toString(16).padStart(4, '0')}` : `\\U${code.toString(16).padStart(8, '0')}`;
}

/** An escape of a Go string, a run of plain text, or else a character that is out of place. */
const QUOTED_PART = /\\x([\da-fA-F]{2})|\\([0-3][0-7]{2})|\\u([\da-fA-F]{4})|\\U([\da-fA-F]{8})|(\\.)|([^\\"]+)|./gs;

/** Decodes a Go quoted string. Returns undefined if `text` is not one. */
export function unquote(text: string): Uint8Array | undefined {
  if (text.length < 2 || !text.startsWith('"') || !text.endsWith('"')) return undefined;
  const bytes = new Uint8Array(3 * text.length);
  let length = 0;
  for (const [, byte, octal, short, long, written, plain] of text.slice(1, -1).matchAll(QUOTED_PART)) {
    const code = Number.parseInt(short ?? long ?? '', 16);
    const isCodePoint = code < 0xd800 || (code > 0xdfff && code <= 0x10_ffff);
    const characters = isCodePoint ? String.fromCodePoint(code) : (plain ?? UNESCAPES.get(written ?? ''));
    if (byte !== undefined) bytes[length++] = Number.parseInt(byte, 16);
    else if (octal !== undefined) bytes[length++] = Number.parseInt(octal, 8);
    else if (characters !== undefined) length += utf8EncodeInto(characters, bytes, length);
    else return undefined;
  }
  return bytes.slice(0, length);
}

/** Control characters, line separators, and the characters that reverse the direction of text. */
const CONTROL = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/** Replaces control characters with escapes such as `\x1b`. The result is one line. */
export function escapeLine(text: string): string {
  return text.replace(CONTROL, character => quote(utf8Encode(character)).slice(1, -1));
}

/** Escapes the control characters that `JSON.stringify` leaves in one line of JSON. Its value does not change. */
export function escapeJson(json: string): string {
  return json.replace(CONTROL, escapeCodePoint);
}

/** Returns bytes as one line: as text if they are UTF-8, and otherwise with `\xff` for each invalid byte. */
export function escapeBytes(bytes: Uint8Array): string {
  if (isShortPrintableAscii(bytes)) return Reflect.apply(String.fromCharCode, undefined, bytes);
  const text = utf8Decode(bytes);
  return text === undefined ? quote(bytes).slice(1, -1) : escapeLine(text);
}

/** Most keys are, and a trace converts one for each request. */
function isShortPrintableAscii(bytes: Uint8Array): boolean {
  if (bytes.length > 256) return false;
  for (let at = 0; at < bytes.length; at++)
    if ((bytes[at] as number) < 0x20 || (bytes[at] as number) > 0x7e) return false;
  return true;
}

/** Returns `word` quoted, if a POSIX shell would otherwise split or expand it. */
export function posixQuote(word: string): string {
  return /^[\w%+,./:@-][\w%+,./:=@-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
