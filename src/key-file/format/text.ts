/** Decodes the bytes of a key file to text, and base64 within that text to bytes. */

import { detectUtf16 } from '../../base/byte-order-mark.js';
import { utf8Decode } from '../../base/bytes.js';
import { invalidKeyFile } from './entries.js';

/** Marks base64 in a key file: as a tag in YAML, and at the start of a string in JSON. */
export const BINARY_MARK = '!!binary ';

/** Neither YAML nor JSON allows these characters unescaped. */
const CONTROL = /[^\t\n\x20-\uffff]/;

/** Decodes UTF-8 or UTF-16, without the byte order mark and with `\n` for every line end. */
export function decodeText(bytes: Uint8Array, name: string): string {
  const encoding = detectEncoding(bytes);
  const decoded = encoding === 'utf-8' ? utf8Decode(bytes) : decodeStrictly(bytes, encoding);
  const text = (decoded ?? new TextDecoder(encoding).decode(bytes)).replace(/^\ufeff+/, '').replace(/\r\n?/g, '\n');
  const lineAt = (offset: number): number => createLineFinder(text)(offset);
  if (decoded === undefined) {
    throw invalidKeyFile(
      name,
      lineAt(text.indexOf('\ufffd')),
      `invalid ${encoding.toUpperCase()}; save the file as UTF-8`,
    );
  }
  const control = text.search(CONTROL);
  if (control >= 0) {
    const written = `\\u${text.charCodeAt(control).toString(16).padStart(4, '0')}`;
    const remedy = `save the file as UTF-8 text, or write ${written} in double quotes`;
    throw invalidKeyFile(name, lineAt(control), `invalid control character; ${remedy}`);
  }
  return text;
}

/** As in YAML's specification: by the byte order mark, or else by the zero byte of a first character in ASCII. */
function detectEncoding(bytes: Uint8Array): string {
  const marked = detectUtf16(bytes);
  if (marked !== undefined) return marked;
  if (bytes[1] === 0) return 'utf-16le';
  return bytes[0] === 0 ? 'utf-16be' : 'utf-8';
}

function decodeStrictly(bytes: Uint8Array, encoding: string): string | undefined {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Returns a function from an offset to its line. Its cost is the distance from the offset of its previous call. */
export function createLineFinder(text: string): (offset: number) => number {
  let [at, line] = [0, 1];
  return offset => {
    for (; at < offset; at++) if (text.charCodeAt(at) === 0x0a) line++;
    for (; at > offset; at--) if (text.charCodeAt(at - 1) === 0x0a) line--;
    return line;
  };
}

/** Decodes base64, which may contain white space. Returns undefined if it is invalid. */
export function parseBase64(base64: string): Uint8Array | undefined {
  try {
    const letters = atob(base64);
    const bytes = new Uint8Array(letters.length);
    for (let at = 0; at < bytes.length; at++) bytes[at] = letters.charCodeAt(at);
    return bytes;
  } catch {
    return undefined;
  }
}
