/** Escapes users' text and bytes for display, in the notation of Go's quoted strings, which etcdctl uses. */
import { utf8Decode, utf8Encode, utf8EncodeInto } from './bytes.js';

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
/** For each byte, the character that follows the backslash in {@link ESCAPES}, or 0. */
const ESCAPE_LETTERS = new Uint8Array(256);
for (const [character, written] of ESCAPES) ESCAPE_LETTERS[character.charCodeAt(0)] = written.charCodeAt(1);
const BACKSLASH = 0x5c;
const LETTER_X = 0x78;
const HEX_DIGITS = '0123456789abcdef';
const HEX_ESCAPE_BYTES = 4;

const scratch = new Uint8Array(8192);

/** Quotes `bytes` like Go's `%q`. Unprintable characters are escaped, and invalid UTF-8 is escaped byte by byte. */
export function quote(bytes: Uint8Array): string {
  const target = reserveEscapes(bytes);
  let length = 0;
  for (let at = 0; at < bytes.length; ) {
    const byte = bytes[at] as number;
    const code = byte < 0x80 ? byte : readCodePoint(bytes, at);
    if (code < 0x80) {
      const letter = ESCAPE_LETTERS[byte] as number;
      if (letter !== 0) target[length++] = BACKSLASH;
      if (letter !== 0 || (byte >= 0x20 && byte < 0x7f)) target[length++] = letter || byte;
      else length = writeHexEscape(target, length, byte);
      at++;
      continue;
    }
    const character = String.fromCodePoint(code);
    const end = at + (code < 0x800 ? 2 : code < 0x1_0000 ? 3 : 4);
    if (PRINTABLE.test(character)) while (at < end) target[length++] = bytes[at++] as number;
    else length += utf8EncodeInto(escapeCodePoint(character), target, length);
    at = end;
  }
  return `"${utf8Decode(target, 0, length)}"`;
}

/** Returns every byte as an escape such as `\x66`. */
export function escapeAllBytes(bytes: Uint8Array): string {
  const target = reserveEscapes(bytes);
  for (let at = 0; at < bytes.length; at++) writeHexEscape(target, HEX_ESCAPE_BYTES * at, bytes[at] as number);
  return utf8Decode(target, 0, HEX_ESCAPE_BYTES * bytes.length) as string;
}

/** Quotes a key for a message, and shortens a long one. */
export function quoteKey(key: Uint8Array): string {
  return quote(key.subarray(0, QUOTED_KEY_BYTES_MAX)) + (key.length > QUOTED_KEY_BYTES_MAX ? '...' : '');
}

/** Returns memory for the escaped form of `bytes`. No escape takes more for one byte than the hexadecimal one. */
function reserveEscapes({ length }: Uint8Array): Uint8Array {
  return HEX_ESCAPE_BYTES * length <= scratch.length ? scratch : new Uint8Array(HEX_ESCAPE_BYTES * length);
}

/** Writes an escape such as `\xff` at `at`, and returns its end. */
function writeHexEscape(target: Uint8Array, at: number, byte: number): number {
  target[at] = BACKSLASH;
  target[at + 1] = LETTER_X;
  target[at + 2] = HEX_DIGITS.charCodeAt(byte >> 4);
  target[at + 3] = HEX_DIGITS.charCodeAt(byte & 0xf);
  return at + HEX_ESCAPE_BYTES;
}

/**
 * Returns the code point of the multi-byte UTF-8 sequence at `at`, or -1 if it is invalid or truncated. A decoder would
 * throw for most bytes of a binary value, which is slow.
 */
function readCodePoint(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  const length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || at + length > bytes.length) return -1;
  let code = first & (0x7f >> length);
  for (let next = at + 1; next < at + length; next++) {
    const byte = bytes[next] as number;
    if (byte >> 6 !== 0b10) return -1;
    code = (code << 6) | (byte & 0x3f);
  }
  const isOverlong = length > 2 && code < (length === 3 ? 0x800 : 0x1_0000);
  return isOverlong || (code >= 0xd800 && code <= 0xdfff) || code > 0x10_ffff ? -1 : code;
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
