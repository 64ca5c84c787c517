/** Decodes the bytes of a key file to text, and base64 within that text to bytes. */
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import { decodeText } from '../../base/text-encoding.js';
import { invalidKeyFile } from './entries.js';
import { describeInvisible } from './invisible.js';

/** Marks base64 in a key file: as a tag in YAML, and at the start of a string in JSON. */
export const BINARY_MARK = '!!binary ';

/** Neither YAML nor JSON allows these characters unescaped. */
const CONTROL = /[^\t\n\x20-\uffff]/;
/** A line end other than `\n`, or one before the byte order mark of a file that was appended. */
const OTHER_LINE_END = /\r\n?\ufeff*|\n\ufeff+/g;
const SLICE_END = /(?<!\r)\n|[^\n\ufeff]/g;
const SLICE_LENGTH = 1024 * 1024;

/** Decodes UTF-8 or UTF-16, without byte order marks and with `\n` for every line end. */
export function decodeKeyFile(bytes: Uint8Array, name: string): string {
  // YAML allows UTF-16 without a byte order mark (section 5.2), if its first character is in ASCII.
  const unmarked = bytes[0] === 0 ? 'utf-16be' : bytes[1] === 0 ? 'utf-16le' : 'utf-8';
  let text: string;
  try {
    text = normalizeLines(decodeText(bytes, name, unmarked)).join('');
  } catch {
    const encoding = getBOMEncoding(bytes) ?? unmarked;
    // The replacement character shows the line of the first invalid byte.
    text = normalizeLines(new TextDecoder(encoding).decode(bytes)).join('');
    const problem = `invalid ${encoding.toUpperCase()}; save the file as UTF-8`;
    throw invalidKeyFile(name, createLineFinder(text)(text.indexOf('\ufffd')), problem);
  }
  const control = text.search(CONTROL);
  if (control >= 0) {
    // Other encodings and binary files have zero bytes.
    const problem =
      text[control] === '\0'
        ? 'found a zero byte; save the file as UTF-8 text'
        : describeInvisible(text.charAt(control));
    throw invalidKeyFile(name, createLineFinder(text)(control), problem);
  }
  return text;
}

/** Returns the text in slices, because the matches in a whole file would not fit in memory. */
function normalizeLines(text: string): string[] {
  const slices: string[] = [];
  for (let start = Math.max(0, text.search(/[^\ufeff]/)); start < text.length; ) {
    SLICE_END.lastIndex = start + SLICE_LENGTH;
    const end = SLICE_END.exec(text)?.index ?? text.length;
    slices.push(text.slice(start, end).split(OTHER_LINE_END).join('\n'));
    start = end;
  }
  return slices;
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
    // `Buffer.from` alone would skip invalid characters.
    return Buffer.from(atob(base64), 'latin1');
  } catch {
    return undefined;
  }
}
